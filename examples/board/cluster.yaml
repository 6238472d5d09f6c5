# One router, and two storage replica sets with two copies of their rows each.
apiVersion: tonearm.dev/v1alpha1
kind: Cluster
metadata:
  name: board
spec:
  image: localhost/tonearm/board:dev
  failover:
    mode: Stateful
  replicaSets:
    - name: router
      count: 1
      initialReplicas: 1
      roles: [failover-coordinator, app.roles.web]
    - name: storage
      count: 2
      initialReplicas: 2
      roles: [app.roles.boards, app.roles.logins]
      weight: 1
      volume:
        size: 1Gi
