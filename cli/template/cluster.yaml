# The cluster on Kubernetes, and under `tonearm up`.
apiVersion: tonearm.dev/v1alpha1
kind: Cluster
metadata:
  name: "{{ .ClusterName }}"
spec:
  # `tonearm deploy` replaces this with the image that it builds. `tonearm up` runs this folder instead.
  image: localhost/{{ .ClusterName }}:0.1.0
  repair:
    # When a volume runs short, the old copies that repairs have left on it are deleted if they hold nothing unique.
    pruneAside: true
  replicaSets:
    - name: router
      count: 1
      # One router serves while a rolling update restarts the other.
      initialReplicas: 2
      roles: [failover-coordinator, app.roles.api]
    - name: storage
      count: 2
      # Every row has this many copies.
      replicas: 2
      roles: [app.roles.storage]
      weight: 1
      volume:
        size: 1Gi
