{{/* What the operator may do in the namespaces of clusters only. It reads these by name, and never lists them. */}}
{{- define "operator.secretRules" -}}
- apiGroups: [""]
  resources: [configmaps]
  verbs: [get]
- apiGroups: [""]
  resources: [secrets]
  verbs: [get, create, patch]
- apiGroups: [cert-manager.io]
  resources: [certificates]
  verbs: [get, create, patch]
{{- end }}

{{/* What the operator may do in every namespace that it watches. */}}
{{- define "operator.rules" -}}
- apiGroups: [tonearm.dev]
  resources: [clusters]
  verbs: [get, list, watch]
- apiGroups: [tonearm.dev]
  resources: [replicasets]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [tonearm.dev]
  resources: [replicasets/scale]
  verbs: [get, patch]
- apiGroups: [tonearm.dev]
  resources: [clusters/status, replicasets/status]
  verbs: [get, patch]
- apiGroups: [tonearm.dev]
  resources: [backups]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [tonearm.dev]
  resources: [scheduledbackups]
  verbs: [get, list, watch]
- apiGroups: [tonearm.dev]
  resources: [backups/status, scheduledbackups/status]
  verbs: [get, patch]
# Some clusters require this permission to set owner references that block deletion.
- apiGroups: [tonearm.dev]
  resources: [clusters/finalizers, replicasets/finalizers]
  verbs: [update]
- apiGroups: [apps]
  resources: [statefulsets]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [""]
  resources: [services]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [policy]
  resources: [poddisruptionbudgets]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [""]
  resources: [pods]
  verbs: [get, list, watch, patch, delete]
- apiGroups: [""]
  resources: [pods/eviction]
  verbs: [create]
- apiGroups: [""]
  resources: [persistentvolumeclaims]
  verbs: [get, list, watch, patch, delete]
- apiGroups: [networking.k8s.io]
  resources: [networkpolicies]
  verbs: [get, create, patch, delete]
# Only a StatefulSet's events say why Kubernetes rejects one of its pods.
- apiGroups: [events.k8s.io]
  resources: [events]
  verbs: [list, create, patch]
{{- end }}

{{/* Not empty if the operator may read nodes and retain PersistentVolumes. helm upgrade --reuse-values omits the value. */}}
{{- define "operator.repairsVolumes" -}}
{{- $value := toString .Values.rbac.volumeRepair }}
{{- if or (eq $value "true") (and (ne $value "false") (not .Values.watchNamespaces)) }}true{{ end }}
{{- end }}
