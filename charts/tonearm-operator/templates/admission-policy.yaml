{{- /* "ne false" because helm upgrade --reuse-values omits values that the earlier chart lacked. */}}
{{- if and .Values.rbac.create (not .Values.watchNamespaces) (ne (toString .Values.rbac.admissionPolicy) "false") }}
{{- $name := printf "%s-%s" (include "operator.fullname" .) .Release.Namespace }}
{{- $account := include "operator.serviceAccountName" . }}
{{- $isOperator := printf "request.userInfo.username == 'system:serviceaccount:%s:%s'" .Release.Namespace $account }}
# RBAC cannot say "only where there is a Cluster". This does, for the RoleBindings that open Secrets to the operator.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}-bindings
  labels:
    {{- include "operator.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  paramKind: { apiVersion: tonearm.dev/v1alpha1, kind: Cluster }
  matchConstraints:
    # A policy that lacks its parameter or its CRD denies before matchConditions apply, so it must match nobody else's objects.
    objectSelector:
      matchLabels:
        tonearm.dev/secret-access: operator
    resourceRules:
      - apiGroups: [rbac.authorization.k8s.io]
        apiVersions: ["*"]
        operations: [CREATE]
        resources: [rolebindings]
  validations:
    - expression: params.metadata.namespace == request.namespace
      message: the operator may use Secrets only in a namespace that has a Cluster
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}-bindings
  labels:
    {{- include "operator.labels" . | nindent 4 }}
spec:
  policyName: {{ $name }}-bindings
  paramRef: { selector: {}, parameterNotFoundAction: Deny }
  validationActions: [Deny]
---
# Closes the ways around the first policy: another RoleBinding, and a pod that mounts a Secret.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}-writes
  labels:
    {{- include "operator.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: ["", apps, batch, rbac.authorization.k8s.io]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [pods, statefulsets, jobs, rolebindings]
  matchConditions:
    - name: by-the-operator
      expression: {{ $isOperator | quote }}
  validations:
    - expression: >-
        request.resource.resource != 'rolebindings' || (
          object.metadata.?labels[?'tonearm.dev/secret-access'].orValue('') == 'operator' &&
          dyn(object).roleRef.name == '{{ include "operator.secretsRole" . }}' &&
          dyn(object).subjects.all(s, s.kind == 'ServiceAccount' && s.name == '{{ $account }}' && s.namespace == '{{ .Release.Namespace }}'))
      message: the operator may bind only its own role for Secrets, and only to itself
      reason: Forbidden
    - expression: >-
        request.resource.resource == 'rolebindings' ||
        authorizer.group('').resource('secrets').namespace(request.namespace).check('get').allowed()
      message: the operator may run pods only in a namespace that has a Cluster
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}-writes
  labels:
    {{- include "operator.labels" . | nindent 4 }}
spec:
  policyName: {{ $name }}-writes
  validationActions: [Deny]
---
# RBAC cannot say "only its own objects" either. Updates are covered too, because a patch could make an object its own.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}-ownership
  labels:
    {{- include "operator.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: ["", apps, policy, networking.k8s.io, tonearm.dev]
        apiVersions: ["*"]
        operations: [UPDATE, DELETE]
        resources: [pods, persistentvolumeclaims, services, statefulsets, poddisruptionbudgets, networkpolicies, replicasets, backups]
      - apiGroups: [""]
        apiVersions: ["*"]
        operations: [CREATE]
        resources: [pods/eviction]
  matchConditions:
    - name: by-the-operator
      expression: {{ $isOperator | quote }}
  variables:
    {{- range $variable, $object := dict "wasOwn" "oldObject" "isOwn" "object" }}
    - name: {{ $variable }}
      expression: >-
        {{ $object }}.metadata.?labels[?'app.kubernetes.io/managed-by'].orValue('') == 'tonearm-operator' ||
        {{ $object }}.metadata.?ownerReferences.orValue([]).exists(o, o.apiVersion.startsWith('tonearm.dev/') && o.?controller.orValue(false))
    {{- end }}
  validations:
    - expression: request.operation != 'DELETE' || variables.wasOwn
      message: the operator may delete only its own objects
      reason: Forbidden
    # A ReplicaSet that a user has written gets a finalizer and a size from the operator.
    - expression: >-
        request.operation != 'UPDATE' || variables.wasOwn ||
        (request.resource.group == 'tonearm.dev' && !variables.isOwn)
      message: the operator may change only its own objects
      reason: Forbidden
    # An eviction names a pod, and does not show its labels.
    - expression: >-
        request.operation != 'CREATE' ||
        authorizer.group('').resource('secrets').namespace(request.namespace).check('get').allowed()
      message: the operator may evict pods only in a namespace that has a Cluster
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}-ownership
  labels:
    {{- include "operator.labels" . | nindent 4 }}
spec:
  policyName: {{ $name }}-ownership
  validationActions: [Deny]
{{- end }}
