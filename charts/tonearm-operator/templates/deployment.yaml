{{- $openshift := .Capabilities.APIVersions.Has "security.openshift.io/v1" }}
{{- if kindIs "bool" .Values.openshift }}
{{- $openshift = .Values.openshift }}
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "operator.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicaCount }}
  selector:
    matchLabels:
      {{- include "operator.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "operator.labels" . | nindent 8 }}
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- /* The Cluster Autoscaler never removes a node whose pods have an emptyDir that this annotation does not list. */}}
      {{- $evictable := dict "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes" "tmp" }}
      annotations:
        {{- toYaml (mergeOverwrite $evictable (default dict .Values.podAnnotations)) | nindent 8 }}
    spec:
      serviceAccountName: {{ include "operator.serviceAccountName" . }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        {{- if not $openshift }}
        runAsUser: 65532
        runAsGroup: 65532
        {{- end }}
        seccompProfile: { type: RuntimeDefault }
      # The operator needs this time to finish its current work and release its lease.
      terminationGracePeriodSeconds: 30
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      containers:
        - name: operator
          image: {{ include "operator.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          {{- with .Values.extraArgs }}
          args:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          env:
            - name: TONEARM_NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            - name: TONEARM_POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: TONEARM_POD_UID
              valueFrom: { fieldRef: { fieldPath: metadata.uid } }
            - name: TONEARM_WATCH_NAMESPACES
              value: {{ join "," .Values.watchNamespaces | quote }}
            - name: TONEARM_LEASE_NAME
              value: {{ include "operator.fullname" . }}
            - name: TONEARM_KEYS_SECRET_NAME
              value: {{ include "operator.fullname" . }}-keys
            {{- if and .Values.rbac.create (not .Values.watchNamespaces) }}
            - name: TONEARM_SECRETS_ROLE
              value: {{ include "operator.secretsRole" . }}
            - name: TONEARM_SERVICE_ACCOUNT
              value: {{ include "operator.serviceAccountName" . }}
            {{- end }}
            - name: TONEARM_DEFAULT_STATE_PROVIDER
              value: {{ .Values.defaultStateProvider }}
            - name: TONEARM_ETCD_IMAGE
              value: {{ .Values.etcd.image | quote }}
            - name: TONEARM_STATEBOARD_URL
              value: {{ .Values.stateboard.url | quote }}
            - name: TONEARM_NODE_ZONES
              value: {{ .Values.nodeZones | quote }}
            - name: TONEARM_OPENSHIFT
              value: {{ $openshift | quote }}
            - name: TONEARM_LOG_LEVEL
              value: {{ .Values.logLevel }}
            - name: TONEARM_WORKERS
              value: {{ .Values.workers | quote }}
            - name: TONEARM_REQUESTS_PER_SECOND
              value: {{ .Values.requestsPerSecond | quote }}
            - name: TONEARM_HTTP_PORT
              value: "8080"
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - name: http
              containerPort: 8080
          livenessProbe:
            httpGet: { path: /health/live, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
          readinessProbe:
            httpGet: { path: /health/ready, port: http }
            periodSeconds: 5
            timeoutSeconds: 5
          {{- with .Values.resources }}
          resources:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - name: tmp
              mountPath: /tmp
      volumes:
        - name: tmp
          emptyDir: {}
      {{- with .Values.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- else }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    {{- include "operator.selector" . | nindent 20 }}
      {{- end }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- toYaml . | nindent 8 }}
      {{- end }}
