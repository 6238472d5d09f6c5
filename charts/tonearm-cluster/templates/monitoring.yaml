{{- define "tonearm-cluster.monitoringMetadata" }}
{{- $own := dict "app.kubernetes.io/name" .root.Chart.Name "app.kubernetes.io/instance" .root.Release.Name "app.kubernetes.io/managed-by" .root.Release.Service -}}
metadata:
  name: {{ .name }}
  namespace: {{ .root.Release.Namespace }}
  labels:
    {{- toYaml (merge $own (default dict .labels)) | nindent 4 }}
{{- end }}
{{- $cluster := default .Release.Name .Values.name }}
{{- $job := printf "%s/%s" .Release.Namespace $cluster }}
{{- /* `helm upgrade --reuse-values` from an earlier chart has no `monitoring`. */}}
{{- $monitoring := default dict .Values.monitoring }}
{{- if dig "podMonitor" "enabled" false $monitoring }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
{{ include "tonearm-cluster.monitoringMetadata" (dict "root" . "name" $cluster "labels" $monitoring.podMonitor.labels) }}
spec:
  selector:
    matchLabels:
      tonearm.dev/cluster: {{ $cluster | quote }}
      app.kubernetes.io/component: instance
  podMetricsEndpoints:
    - port: http
      path: /metrics
      interval: {{ default "15s" $monitoring.podMonitor.interval }}
      relabelings:
        - action: replace
          targetLabel: job
          replacement: {{ $job | quote }}
{{- end }}
{{- if dig "alerts" "enabled" false $monitoring }}
{{- $alerts := $monitoring.alerts }}
{{- $text := .Files.Get "files/alerts.yaml" | replace "job=\"tonearm\"" (printf "job=%q" $job) }}
{{- $rules := list }}
{{- $names := list }}
{{- range (first (fromYaml $text).groups).rules }}
{{- $names = append $names .alert }}
{{- if $alerts.runbookUrl }}
{{- $_ := set .annotations "runbook_url" (printf "%s#%s" $alerts.runbookUrl (lower .alert)) }}
{{- end }}
{{- if $alerts.keepFiringFor }}
{{- $_ := set . "keep_firing_for" $alerts.keepFiringFor }}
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
{{ include "tonearm-cluster.monitoringMetadata" (dict "root" . "name" $cluster "labels" $alerts.labels) }}
spec:
  groups:
    - name: tonearm
      rules:
        {{- toYaml $rules | nindent 8 }}
{{- end }}
{{- if dig "dashboard" "enabled" false $monitoring }}
---
apiVersion: v1
kind: ConfigMap
{{ include "tonearm-cluster.monitoringMetadata" (dict "root" . "name" (printf "%s-dashboard" $cluster) "labels" $monitoring.dashboard.labels) }}
data:
  tonearm.json: |
    {{- .Files.Get "files/dashboard.json" | trim | nindent 4 }}
{{- end }}
