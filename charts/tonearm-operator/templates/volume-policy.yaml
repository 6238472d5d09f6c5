{{- if and .Values.rbac.create (include "operator.repairsVolumes" .) (ne (toString .Values.rbac.admissionPolicy) "false") }}
{{- $name := printf "%s-%s-volumes" (include "operator.fullname" .) .Release.Namespace }}
# The right to patch PersistentVolumes would also let the operator bind another namespace's volume, or have it erased.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: ["*"]
        operations: [UPDATE]
        resources: [persistentvolumes]
  matchConditions:
    - name: by-the-operator
      expression: {{ printf "request.userInfo.username == 'system:serviceaccount:%s:%s'" .Release.Namespace (include "operator.serviceAccountName" .) | quote }}
  validations:
    - expression: >-
        object.spec.persistentVolumeReclaimPolicy == 'Retain'
        {{- range list "accessModes" "capacity" "claimRef" "mountOptions" "nodeAffinity" "storageClassName" "volumeAttributesClassName" }} &&
        dyn(object.spec).?{{ . }} == dyn(oldObject.spec).?{{ . }}
        {{- end }}
        {{- range list "annotations" "finalizers" "labels" "ownerReferences" }} &&
        dyn(object.metadata).?{{ . }} == dyn(oldObject.metadata).?{{ . }}
        {{- end }}
      message: the operator may only set a PersistentVolume to Retain
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
{{- end }}
