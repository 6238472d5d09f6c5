import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { settledWorld } from '../testing/snapshots.ts';
import { OperatorMetrics } from './operator-metrics.ts';

describe("the operator's metrics", () => {
  it('have the conditions and the failed reconciles of each Cluster, for as long as it exists', async () => {
    const clusters = [settledWorld().cluster];
    const metrics = new OperatorMetrics(() => clusters);
    metrics.count('cluster', 'data/employees', 'done');
    metrics.count('cluster', 'data/employees', 'failed');
    const lines = (await metrics.render()).text.split('\n');
    const of = 'namespace="data",cluster="employees"';
    for (const line of [
      `tonearm_cluster_condition{${of},type="Ready",status="True",reason="Serving"} 1`,
      `tonearm_operator_reconciles_total{${of},controller="cluster"} 2`,
      `tonearm_operator_reconcile_errors_total{${of},controller="cluster"} 1`,
      `tonearm_operator_reconcile_errors_total{${of},controller="backup"} 0`,
      'tonearm_operator_leader 0',
    ])
      assert.ok(lines.includes(line), line);
    clusters.pop();
    assert.doesNotMatch((await metrics.render()).text, /employees/);
  });
});
