{{- $cluster := default .Release.Name .Values.name }}
{{- $templates := dict }}
{{- range .Values.spec.replicaSets }}
{{- $_ := set $templates .name . }}
{{- end }}
{{- range $name, $autoscaler := .Values.horizontalPodAutoscalers }}
{{- if not (hasKey $templates $name) }}
{{- fail (printf "horizontalPodAutoscalers.%s: spec.replicaSets has no template of this name" $name) }}
{{- end }}
{{- $template := get $templates $name }}
{{- if hasKey $template "replicas" }}
{{- fail (printf "horizontalPodAutoscalers.%s: the template enforces replicas; use initialReplicas instead" $name) }}
{{- end }}
{{- range $index := until (int (dig "count" 1 $template)) }}
{{- $replicaSet := printf "%s-%s-%d" $cluster $name (add1 $index) }}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: {{ $replicaSet }}
  namespace: {{ $.Release.Namespace }}
  labels:
    app.kubernetes.io/name: {{ $.Chart.Name }}
    app.kubernetes.io/instance: {{ $.Release.Name }}
    app.kubernetes.io/managed-by: {{ $.Release.Service }}
spec:
  scaleTargetRef:
    apiVersion: tonearm.dev/v1alpha1
    kind: ReplicaSet
    name: {{ $replicaSet }}
  {{- toYaml (merge (deepCopy $autoscaler) (dict "minReplicas" (min 2 $autoscaler.maxReplicas))) | nindent 2 }}
{{- end }}
{{- end }}
