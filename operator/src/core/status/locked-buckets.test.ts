import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { raise } from '@tonearm/runtime/internal';
import { BACKUP_SECTION, type Issue } from '@tonearm/runtime/internal/contract';
import type { Backup } from '../../api/v1alpha1/backup.ts';
import { buildCluster } from '../../testing/cluster-objects.ts';
import { editStatus, planLasting, settledWorld, silence } from '../../testing/snapshots.ts';
import { obstacleOf } from '../backup/backup-status.ts';
import { type ClusterPlan, planCluster } from '../plan-cluster.ts';
import type { ClusterSnapshot } from '../snapshot.ts';

const LEADER = 'employees-storage-1-0';
const LOCKED = 'Buckets stay locked: bucket 24. Run "tonearm intent list".';
const PRINTED = `Instance ${LEADER}: Buckets stay locked: bucket 24. Run "kubectl tonearm intent list -n data --cluster employees".`;
const ORPHANED = raise('critical', 'intent-orphaned', LOCKED);
const WAITING = raise('warning', 'intent-waiting', LOCKED);
const settled = settledWorld().snapshot();

function raising(...issues: Issue[]): ClusterSnapshot {
  return editStatus(settled, LEADER, (status) => ({ ...status, issues }));
}

function says({ status = settled.cluster.status }: ClusterPlan, wanted: string): string {
  const found = status?.conditions?.find(({ type }) => type === wanted);
  return `${found?.status} ${found?.reason}: ${found?.message}`;
}

describe('locked buckets', () => {
  it('make the cluster not ready, and degraded, as soon as they need a person', () => {
    for (const issue of [ORPHANED, raise('critical', 'intent-failed', LOCKED)]) {
      const plan = planCluster(raising(issue));
      assert.equal(says(plan, 'Ready'), `False BucketsLocked: ${PRINTED}`);
      assert.equal(says(plan, 'Degraded'), `True BucketsLocked: ${PRINTED}`);
    }
  });

  it('are listed before the loss that has caused them', () => {
    const loss = raise('critical', 'forced-promotion', 'Run "tonearm failover dismiss-loss a".');
    const degraded = says(planLasting(raising(loss, ORPHANED)), 'Degraded');
    assert.match(degraded, /^True BucketsLocked: [^.]*bucket 24\..*dismiss-loss/);
  });

  it('are reported if they wait for a home that serves, and not beside an outage', () => {
    const plan = planLasting(raising(WAITING));
    assert.equal(says(plan, 'Ready'), `False BucketsLocked: ${PRINTED}`);
    assert.equal(says(plan, 'Degraded'), `True BucketsLocked: ${PRINTED}`);
    const homes = settled.instances.filter(({ replicaSet }) => replicaSet.endsWith('storage-2'));
    const outage = planLasting(
      homes.reduce((all, { podName }) => silence(all, podName), raising(WAITING)),
    );
    assert.doesNotMatch(says(outage, 'Ready') + says(outage, 'Degraded'), /locked/i);
  });

  it('do not follow from an orphaned decision', () => {
    const plan = planLasting(raising(raise('critical', 'decision-orphaned', 'Steps may be lost.')));
    assert.match(says(plan, 'Ready'), /^True Serving/);
    assert.match(says(plan, 'Degraded'), /^True CriticalIssue/);
  });

  it('do not delay a backup', () => {
    const cluster = {
      ...buildCluster({ backup: { destination: { directory: '/backups' } } }),
      status: { ...planCluster(raising(ORPHANED)).status, managedSections: [BACKUP_SECTION] },
    };
    const backup = { spec: { clusterName: 'employees' } } as Backup;
    assert.equal(obstacleOf(backup, cluster, []), undefined);
  });
});
