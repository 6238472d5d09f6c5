# Scales the routers of cluster.production.yaml by CPU use. Requires metrics-server.
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: employees-router-1
spec:
  scaleTargetRef:
    apiVersion: tonearm.dev/v1alpha1
    kind: ReplicaSet
    name: employees-router-1
  minReplicas: 2
  maxReplicas: 6
  metrics:
    - type: ContainerResource
      containerResource:
        name: cpu
        container: instance
        target: { type: AverageValue, averageValue: 600m }
