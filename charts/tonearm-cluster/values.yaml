# The name of the Cluster. Default: the name of the release. It may have at most 40 characters, and at most 47 together
# with the name of any template.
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
    # How long every alert outlasts its cause, such as 1m. This needs Prometheus 2.42 or newer.
    keepFiringFor: ""
    # Where your team reads docs/guides/alerts.md. Each alert links to its section there.
    runbookUrl: docs/guides/alerts.md
    labels: {}
  # A ConfigMap for Grafana's dashboard sidecar. One dashboard shows every cluster, so enable it in one release.
  dashboard:
    enabled: false
    labels: { grafana_dashboard: "1" }

# Everything below is the spec of the Cluster, field by field (kubectl explain tcl.spec). Omitted fields get the
# operator's defaults.
spec:
  image: localhost/tonearm/employees:dev
  # How a change to the image or other pod settings is rolled out.
  # rollout:
  #   paused: false
  #   mode: Unsupervised # Supervised waits before each storage leader
  #   canary: employees-storage-1 # updated first; the others wait for an approval
  #   maxConcurrentReplicaSets: 1 # each of them is still updated one pod at a time
  #   autoRollback: false
  #   progressDeadlineSeconds: 600
  # Node selectors, tolerations, sidecars and other pod settings. Templates and the managed etcd also have a podTemplate.
  # podTemplate:
  #   spec:
  #     nodeSelector: { pool: database }
  # Labels and annotations for everything that the operator creates, including pods and PVCs.
  # inheritedMetadata:
  #   labels: { team: payments }
  # For production:
  # failover:
  #   stateProvider:
  #     etcd:
  #       managed: { replicas: 3, volume: { storageClassName: fast } }
  # Choose one place to scale. `initialReplicas` applies only when a replica set is created; afterwards `kubectl scale` or
  # an autoscaler controls it. With `replicas` this chart controls it, and the operator reverts any other scaling.
  # Storages should have `replicas`, so that the number of copies is in Git.
  replicaSets:
    - name: router
      count: 1
      initialReplicas: 2
      roles: [failover-coordinator, app.roles.api]
      # service: { type: LoadBalancer }
      # resources: { requests: { cpu: 500m, memory: 512Mi }, limits: { memory: 512Mi } }
    - name: storage
      count: 2
      replicas: 2
      roles: [app.roles.storage]
      volume: { size: 1Gi }
      # autoscaling: { maxCount: 8, memoryThresholdPercent: 70 }
