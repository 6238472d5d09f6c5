# The employees application sized for production. On three or more nodes it survives the loss of any one of them:
# etcd has three members, there are two routers (each a failover coordinator), and every row has two copies.
apiVersion: tonearm.dev/v1alpha1
kind: Cluster
metadata:
  name: employees
spec:
  image: localhost/tonearm/employees:dev
  bucketCount: 3000
  failover:
    mode: Stateful
    stateProvider:
      etcd:
        managed:
          replicas: 3
          resources:
            requests: { cpu: 100m, memory: 256Mi }
            limits: { memory: 1Gi }
  repair:
    # When a volume runs short, the old copies that repairs have left on it are deleted if they hold nothing unique.
    pruneAside: true
  config:
    app.roles.storage:
      maxSalary: 500000
  replicaSets:
    - name: router
      count: 1
      initialReplicas: 2
      roles: [failover-coordinator, app.roles.api]
      resources:
        requests: { cpu: 100m, memory: 512Mi }
        limits: { memory: 512Mi }
    - name: storage
      count: 2
      replicas: 2
      roles: [app.roles.storage]
      # The memory for rows follows the limit. There is no CPU limit, because throttling delays lease renewals.
      resources:
        requests: { cpu: 100m, memory: 1Gi }
        limits: { memory: 1Gi }
      volume:
        size: 5Gi
