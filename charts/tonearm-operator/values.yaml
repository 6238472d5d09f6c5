image:
  repository: localhost/tonearm/operator
  tag: dev
  # An image digest (sha256:…), which takes precedence over the tag.
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Only the replica that holds the lease is active. The others are standbys.
replicaCount: 1

# The namespaces to watch for clusters. Each gets a Role, and no cluster-wide rights are needed.
# Default: all namespaces, which needs a ClusterRole.
watchNamespaces: []

# The state provider for a Cluster that does not specify one: managed-etcd or stateboard.
defaultStateProvider: managed-etcd
etcd:
  # The image of the managed etcd, which the operator runs for a cluster.
  image: quay.io/coreos/etcd:v3.6.16
stateboard:
  # The URL at which instances reach the stateboard, with http:// and a port. Required if it is the default provider.
  url: ""

# Fill in the zones of instances from their nodes (label topology.kubernetes.io/zone), for preferredZone and
# spreadLeaders of a Cluster. This needs a ClusterRole that may get nodes, even if watchNamespaces is set.
# With watchNamespaces, this ClusterRole is also what lets the operator move leaders off cordoned nodes.
nodeZones: false

# On OpenShift, pods must not set a user or group ID. auto detects OpenShift; set true when rendering without a cluster.
openshift: auto

logLevel: info
# The number of clusters that are reconciled at the same time.
workers: 4
# The maximum rate of requests to the API server.
requestsPerSecond: 50

serviceAccount:
  create: true
  # Default: the name of the release.
  name: ""
  annotations: {}
rbac:
  create: true
  # Without watchNamespaces: admission policies that confine the operator's Secrets and pods to namespaces with a Cluster,
  # and let it change and delete only its own objects.
  # With volumeRepair: one that lets it change nothing in a PersistentVolume but set it to Retain.
  admissionPolicy: true
  # A ClusterRole to read nodes and to set PersistentVolumes to Retain, with which the operator replaces the local volumes
  # of deleted Nodes, and those that no longer match a Cluster's spec.
  # auto grants it unless watchNamespaces is set. Without it, a condition prints the command instead.
  volumeRepair: auto
  # ClusterRoles that add Tonearm's resources to Kubernetes' roles admin, edit and view. auto creates them unless
  # watchNamespaces is set.
  aggregatedRoles: auto

# The PodMonitor and the alerts need the CRDs of the Prometheus Operator. `labels` are for its selectors.
monitoring:
  podMonitor:
    enabled: false
    interval: 30s
    labels: {}
  # Alerts for the operator itself, and for the conditions of all its clusters.
  alerts:
    enabled: false
    # Names of alerts to leave out.
    disabled: []
    # Where your team reads docs/guides/alerts.md. Each alert links to its section there.
    runbookUrl: docs/guides/alerts.md
    labels: {}

crds:
  # Install and upgrade the CustomResourceDefinitions with this chart.
  enabled: true

resources:
  requests: { cpu: 50m, memory: 128Mi }
  limits: { memory: 256Mi }

podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
affinity: {}
topologySpreadConstraints: []
priorityClassName: ""
extraEnv: []
extraArgs: []

nameOverride: ""
fullnameOverride: ""
