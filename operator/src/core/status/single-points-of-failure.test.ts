import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { raise } from '@tonearm/runtime/internal';
import { LABELS } from '../../api/names.ts';
import { buildCluster } from '../../testing/cluster-objects.ts';
import {
  editSetSpec,
  editStatus,
  removePod,
  settledWorld,
  silence,
} from '../../testing/snapshots.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { singlePointOfFailure } from './single-points-of-failure.ts';

const world = settledWorld();
world.scale('employees-router-1', 2);
for (let round = 0; round < 5; round++) world.reconcile();

/**
 * Returns a snapshot with two routers, two storage replica sets of two instances, and three etcd members. Pods with the
 * same ordinal share a node, unless `moved` assigns a pod to another node.
 */
function layout(
  moved: Readonly<Record<string, string>> = {},
  failover: object = {},
): ClusterSnapshot {
  const snapshot = world.snapshot();
  const etcd = snapshot.pods.slice(0, 3).map((pod, ordinal) => ({
    ...pod,
    metadata: { name: `employees-etcd-${ordinal}`, labels: { [LABELS.component]: 'etcd' } },
  }));
  const pods = [...snapshot.pods, ...etcd].map((pod) => {
    const { name } = pod.metadata;
    return { ...pod, spec: { ...pod.spec, nodeName: moved[name] ?? `n${name.slice(-1)}` } };
  });
  const stateProvider = { etcd: { managed: { replicas: 3 } } };
  return { ...snapshot, pods, cluster: buildCluster({ failover: { stateProvider, ...failover } }) };
}

describe('singlePointOfFailure', () => {
  const cases: readonly (readonly [ClusterSnapshot, RegExp])[] = [
    [layout(), /^False Redundant/],
    [{ ...layout(), roles: undefined }, /^Unknown RolesUnknown/],
    [layout({}, { stateProvider: { etcd: { managed: {} } } }), /^True SingleEtcdMember/],
    [layout({ 'employees-etcd-2': 'n0' }), /^True SingleNode Node n0 runs so many etcd members/],
    [layout({ 'employees-router-1-1': 'n0' }), /^True SingleNode Node n0 runs every router/],
    [
      layout({ 'employees-storage-2-0': 'n1' }),
      /^True SingleNode Node n1 runs every member of employees-storage-2\.$/,
    ],
    [
      editSetSpec(layout(), 'employees-router-1', { replicas: 1 }),
      /^True SingleRouter .* one failover coordinator/,
    ],
    [
      editSetSpec(layout(), 'employees-storage-1', { replicas: 1 }),
      /^True SingleStorageMember .* employees-storage-1: set spec.replicaSets\[1\].replicas to 2 in place/,
    ],
    [
      removePod(layout(), 'employees-storage-1-1'),
      /^True SingleStorageMember employees-storage-1 has 1 of its 2 members in sync/,
    ],
    [
      removePod(removePod(layout(), 'employees-storage-1-0'), 'employees-storage-1-1'),
      /^True SingleStorageMember employees-storage-1 has 0 of its 2 members in sync/,
    ],
    [
      editStatus(layout(), 'employees-storage-1-1', (status) => ({
        ...status,
        issues: [
          raise('warning', 'provider-unreadable', 'The appointments cannot be read.', {
            cause: 'EAI_AGAIN',
          }),
        ],
      })),
      /^True SingleStorageMember .* employees-storage-1-1 cannot read the state provider/,
    ],
    [silence(layout(), 'employees-storage-2-1'), /^True SingleStorageMember employees-storage-2 /],
    [
      editStatus(layout(), 'employees-storage-1-0', (status) => ({
        ...status,
        replicaSet: { ...status.replicaSet!, inSync: [status.uuid] },
      })),
      /^True SingleStorageMember employees-storage-1 has 1 /,
    ],
    [removePod(layout(), 'employees-router-1-1'), /^True SingleRouter .* 1 of its 2 routers ready/],
    [removePod(layout(), 'employees-etcd-2'), /^True NoSpareVoter etcd has 2 of its 3/],
    [layout({}, { mode: 'Disabled' }), /^True FailoverDisabled/],
    [layout({}, { mode: 'disabled' }), /^True FailoverDisabled/],
    [layout({}, { mode: 'raft' }), /^True NoSpareVoter/],
    [layout({}, { mode: 'Raft' }), /^True NoSpareVoter/],
  ];
  for (const [snapshot, expected] of cases) {
    it(`reports ${expected.source}`, () => {
      const { status, reason, message } = singlePointOfFailure(snapshot);
      assert.match(`${status} ${reason} ${message}`, expected);
    });
  }
});
