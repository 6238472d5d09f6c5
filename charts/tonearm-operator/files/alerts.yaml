# Prometheus alerting rules for the operator and all its clusters. The chart replaces the job name and the location of the runbooks.
# The rules drop the labels of the operator's pod and the reason, so that a change of either does not restart their wait.
groups:
  - name: tonearm-operator
    rules:
      - alert: TonearmOperatorDown
        expr: absent(tonearm_operator_leader{job="tonearm-operator"} == 1)
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'No Tonearm operator is active, so conditions are stale and repairs wait.'
          runbook_url: docs/guides/alerts.md#tonearmoperatordown
      - alert: TonearmReconcileFailing
        expr: |-
          sum by (namespace, cluster, controller) (rate(tonearm_operator_reconcile_errors_total{job="tonearm-operator"}[5m]))
          / sum by (namespace, cluster, controller) (rate(tonearm_operator_reconciles_total{job="tonearm-operator"}[5m])) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'The operator keeps failing to reconcile {{ $labels.namespace }}/{{ $labels.cluster }}.'
          runbook_url: docs/guides/alerts.md#tonearmreconcilefailing
      - alert: TonearmClusterStalled
        expr: |-
          max by (namespace, cluster) (
            max_over_time(tonearm_cluster_condition{job="tonearm-operator", type="Stalled", status="True"}[2m]))
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'Cluster {{ $labels.namespace }}/{{ $labels.cluster }} is stalled, and needs a person.'
          runbook_url: docs/guides/alerts.md#tonearmclusterstalled
      - alert: TonearmSinglePointOfFailure
        # A rolling update leaves a replica set without a spare for a while. A hibernated cluster has no pods on purpose.
        expr: |-
          max by (namespace, cluster) (
            max_over_time(tonearm_cluster_condition{job="tonearm-operator", type="SinglePointOfFailure", status="True"}[2m]))
          unless on (namespace, cluster)
            max_over_time(tonearm_cluster_condition{job="tonearm-operator", type="Hibernated", status="True"}[2m])
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: 'Cluster {{ $labels.namespace }}/{{ $labels.cluster }} would not survive the loss of one pod or node.'
          runbook_url: docs/guides/alerts.md#tonearmsinglepointoffailure
