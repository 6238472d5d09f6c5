{{- /* Earlier charts left the size of their default storage to kubectl scale. An upgrade must not take those copies away. */ -}}
{{- $default := dict "name" "storage" "count" 2 "replicas" 2 "roles" (list "app.roles.storage") "volume" (dict "size" "1Gi") -}}
{{- $annotations := deepCopy (default dict .Values.annotations) -}}
{{- range .Values.spec.replicaSets -}}
{{- if eq (toJson .) (toJson $default) -}}
{{- $annotations = merge $annotations (dict "tonearm.dev/default-replicas" .name) -}}
{{- end -}}
{{- end -}}
apiVersion: tonearm.dev/v1alpha1
kind: Cluster
metadata:
  name: {{ default .Release.Name .Values.name }}
  namespace: {{ .Release.Namespace }}
  labels:
    app.kubernetes.io/name: {{ .Chart.Name }}
    app.kubernetes.io/instance: {{ .Release.Name }}
    app.kubernetes.io/managed-by: {{ .Release.Service }}
    helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | quote }}
  {{- with $annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- toYaml .Values.spec | nindent 2 }}
