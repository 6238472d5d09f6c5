/** The issues of slow disks, and of leaders that cannot do their job. They have no figures, so that conditions stay stable. */
import type { Issue } from '../../contract/instance-status.ts';
import { PAUSED, type Trouble } from './fitness.ts';

export const TROUBLES: Readonly<Record<Trouble, string>> = {
  'hung-disk': 'its disk does not respond',
  'slow-disk': 'its disk is slow',
  'cut-off': 'most routers cannot reach it',
  damaged: 'its copy is damaged',
};

export function diskIssues(disk: { isHung: boolean; slowMs: number }): readonly Issue[] {
  const topic = 'disk-latency';
  if (disk.isHung) {
    const message = 'The disk does not respond. Check the volume and its node.';
    return [{ level: 'critical', topic, message }];
  }
  const message =
    'The disk is slow; see the metric tonearm_disk_latency_seconds. Check the volume, its I/O limits and its node.';
  return disk.slowMs > 0 ? [{ level: 'warning', topic, message }] : [];
}

export function stuckLeaderIssue(replicaSet: string, why: string, obstacle: string): Issue {
  const advice =
    obstacle === PAUSED
      ? ` To move leadership, run "tonearm failover promote --replica-set ${replicaSet}".`
      : '';
  const message = `The leader of ${replicaSet} should give way, because ${why}, but ${obstacle}.${advice}`;
  return { level: 'critical', topic: 'leader-unfit', message };
}

export function unreachableLeaderIssue(replicaSet: string, leader: string): Issue {
  const message = `This router cannot reach ${leader}, the leader of ${replicaSet}, although other instances can. Check the network between them.`;
  return { level: 'critical', topic: 'leader-unreachable', message };
}
