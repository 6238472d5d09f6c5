image:
  repository: localhost/tonearm/operator
  tag: dev
  # Wins over the tag: sha256:…
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# More than one stand by: only the holder of the lease works.
replicaCount: 1

# Namespaces with clusters. Empty: all, which needs a ClusterRole; else a Role in each, and nothing cluster-wide.
watchNamespaces: []

# What a Cluster gets that names no state provider: managed-etcd or stateboard.
defaultStateProvider: managed-etcd
etcd:
  # Of the etcd that the operator runs for a cluster.
  image: quay.io/coreos/etcd:v3.6.16
stateboard:
  # As instances reach it, with http:// and port. Needed when it is the default.
  url: ""

# Fill in the zones of instances from their nodes (label topology.kubernetes.io/zone), for preferredZone and
# spreadLeaders of a Cluster. Needs a ClusterRole that may get nodes, also where namespaces are named above.
# With watchNamespaces, this ClusterRole is also what lets the operator move leaders off cordoned nodes.
nodeZones: false

# On OpenShift, pods name no user or group ID. auto detects it; set true when rendering without a cluster.
openshift: auto

logLevel: info
# Clusters and replica sets worked on at the same time.
workers: 4
# The most requests to the API server in a second.
requestsPerSecond: 50

serviceAccount:
  create: true
  # Empty: the name of the release.
  name: ""
  annotations: {}
rbac:
  create: true
  # Without watchNamespaces: admission policies that confine the operator's Secrets and pods to namespaces with a Cluster.
  admissionPolicy: true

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
