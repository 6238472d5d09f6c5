# Empty: the name of the release. At most 40 characters; with the name of a template at most 47.
name: ""
annotations: {}

# HorizontalPodAutoscalers for routers, by template name; one is created for each ReplicaSet of the template. Each
# takes minReplicas (default 2), maxReplicas, metrics (default 80% of the CPU request) and behavior. For example:
#   router: { maxReplicas: 6 }
horizontalPodAutoscalers: {}

# The PodMonitor and the alerts need the CRDs of the Prometheus Operator. `labels` are for its selectors.
monitoring:
  podMonitor:
    enabled: false
    interval: 15s
    labels: {}
  alerts:
    enabled: false
    # Names of alerts to leave out.
    disabled: []
    # Where your team reads docs/guides/alerts.md. Each alert links to its section there.
    runbookUrl: docs/guides/alerts.md
    labels: {}
  # A ConfigMap for Grafana's dashboard sidecar. One dashboard shows every cluster, so enable it in one release.
  dashboard:
    enabled: false
    labels: { grafana_dashboard: "1" }

# Everything below is the spec of the Cluster, field by field (kubectl explain tcl.spec). What is left out gets the
# default of the operator.
spec:
  image: localhost/tonearm/employees:dev
  # How a change to the image or other pod settings is rolled out.
  # rollout:
  #   paused: false
  #   mode: Unsupervised # Supervised waits before each storage leader
  #   canary: employees-storage-1 # updated first; the others wait for an approval
  #   autoRollback: false
  #   progressDeadlineSeconds: 600
  # Node selectors, tolerations, sidecars and other pod settings. A template and managed etcd take one too.
  # podTemplate:
  #   spec:
  #     nodeSelector: { pool: database }
  # For production:
  # failover:
  #   stateProvider:
  #     etcd:
  #       managed: { replicas: 3, volume: { storageClassName: fast } }
  # Choose one place to scale. `initialReplicas` counts only when a replica set is made; then `kubectl scale` or an
  # autoscaler decides. With `replicas` this chart decides, and every other scale is set back.
  replicaSets:
    - name: router
      count: 1
      initialReplicas: 2
      roles: [failover-coordinator, app.roles.api]
      # service: { type: LoadBalancer }
      # resources: { requests: { cpu: 500m, memory: 512Mi }, limits: { memory: 512Mi } }
    - name: storage
      count: 2
      initialReplicas: 2
      roles: [app.roles.storage]
      volume: { size: 1Gi }
      # autoscaling: { maxCount: 8, memoryThresholdPercent: 70 }
