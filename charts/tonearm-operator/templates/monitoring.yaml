{{- define "operator.monitoringMetadata" -}}
metadata:
  name: {{ include "operator.fullname" .root }}
  namespace: {{ .root.Release.Namespace }}
  labels:
    {{- toYaml (merge (include "operator.labels" .root | fromYaml) (default dict .labels)) | nindent 4 }}
{{- end }}
{{- $job := printf "%s/%s" .Release.Namespace (include "operator.fullname" .) }}
{{- /* `helm upgrade --reuse-values` from an earlier chart has no `monitoring`. */}}
{{- $monitoring := default dict .Values.monitoring }}
{{- if dig "podMonitor" "enabled" false $monitoring }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
{{ include "operator.monitoringMetadata" (dict "root" . "labels" $monitoring.podMonitor.labels) }}
spec:
  selector:
    matchLabels:
      {{- include "operator.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - port: http
      path: /metrics
      interval: {{ default "30s" $monitoring.podMonitor.interval }}
      # The label namespace is that of a Cluster, and not the operator's.
      honorLabels: true
      relabelings:
        - action: replace
          targetLabel: job
          replacement: {{ $job | quote }}
{{- end }}
{{- if dig "alerts" "enabled" false $monitoring }}
{{- $alerts := $monitoring.alerts }}
{{- $text := .Files.Get "files/alerts.yaml" | replace "job=\"tonearm-operator\"" (printf "job=%q" $job) }}
{{- $rules := list }}
{{- $names := list }}
{{- range (first (fromYaml $text).groups).rules }}
{{- $names = append $names .alert }}
{{- if $alerts.runbookUrl }}
{{- $_ := set .annotations "runbook_url" (printf "%s#%s" $alerts.runbookUrl (lower .alert)) }}
{{- end }}
{{- if not (has .alert (default list $alerts.disabled)) }}
{{- $rules = append $rules . }}
{{- end }}
{{- end }}
{{- range $alerts.disabled }}
{{- if not (has . $names) }}
{{- fail (printf "monitoring.alerts.disabled: there is no alert %q" .) }}
{{- end }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
{{ include "operator.monitoringMetadata" (dict "root" . "labels" $alerts.labels) }}
spec:
  groups:
    - name: tonearm-operator
      rules:
        {{- toYaml $rules | nindent 8 }}
{{- end }}
