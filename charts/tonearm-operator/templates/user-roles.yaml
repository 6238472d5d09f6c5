{{- /* helm upgrade --reuse-values omits the value, which then counts as auto. */}}
{{- $value := toString .Values.rbac.aggregatedRoles }}
{{- if and .Values.rbac.create (or (eq $value "true") (and (ne $value "false") (not .Values.watchNamespaces))) }}
{{- $name := printf "%s-%s" (include "operator.fullname" .) .Release.Namespace }}
# Kubernetes adds these rules to its roles view, edit and admin. Only the operator may write a status.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}-view
  labels:
    {{- include "operator.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-view: "true"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups: [tonearm.dev]
    resources: [clusters, replicasets, backups, scheduledbackups]
    verbs: [get, list, watch]
  - apiGroups: [tonearm.dev]
    resources: [clusters/status, replicasets/status, replicasets/scale, backups/status, scheduledbackups/status]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}-edit
  labels:
    {{- include "operator.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups: [tonearm.dev]
    resources: [clusters, replicasets, backups, scheduledbackups]
    verbs: [create, update, patch, delete, deletecollection]
  - apiGroups: [tonearm.dev]
    resources: [replicasets/scale]
    verbs: [update, patch]
{{- end }}
