import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { topologySchema } from '../../../contract/cluster-config.ts';
import type { InstanceStatus } from '../../../contract/instance-status.ts';
import type { SetRestoreRecord } from '../../../contract/recovery/replica-set-restore.ts';
import { findRestore, replaceMembers, requireLost, type SurveyedSet } from './lost-sets.ts';

const uuidOf = (last: number): string => `00000000-0000-4000-8000-00000000000${last}`;
const [CLUSTER, SET, A, B, NEW_A, NEW_B] = [
  uuidOf(0),
  uuidOf(1),
  uuidOf(2),
  uuidOf(3),
  uuidOf(4),
  uuidOf(5),
];

const topology = topologySchema.parse({
  servers: {
    [A]: { alias: 'a', uri: 'a:1', http_uri: 'a:2', replicaset_uuid: SET, disabled: true },
    [B]: { alias: 'b', uri: 'b:1', http_uri: 'b:2', replicaset_uuid: SET, zone: 'east' },
  },
  replicasets: { [SET]: { alias: 'set', weight: 2, failover_priority: [B, A] } },
});

function blank(uuid: string, more: Partial<InstanceStatus> = {}): InstanceStatus {
  const config = { version: 0, checksum: '' };
  const status = { uuid, uri: 'new:1', clusterUuid: CLUSTER, replicaSetUuid: null, config };
  return { ...status, state: 'Unconfigured', ...more } as InstanceStatus;
}

function running(uuid: string): InstanceStatus {
  return blank(uuid, { state: 'RolesConfigured', config: { version: 3, checksum: 'x' } });
}

function surveyed(...statuses: readonly (InstanceStatus | undefined)[]): SurveyedSet {
  const members = Object.entries(topology.servers).flatMap(([uuid, server], at) =>
    server === 'expelled' ? [] : { uuid, server, status: statuses[at] },
  );
  return { ...topology.replicasets[SET]!, uuid: SET, isStorage: true, members };
}

it('counts a blank pod that was started with an earlier UUID of its replica set', () => {
  const earlier = blank(NEW_A, { replicaSetUuid: B, replicaSetName: 'set' });
  assert.equal(requireLost(surveyed(earlier, blank(NEW_B)), CLUSTER).members.length, 2);
});

describe('a replica set is not lost', () => {
  const cases: readonly [string, InstanceStatus | undefined, RegExp][] = [
    ['has its data', running(A), /a still has its data/],
    ['cannot boot', { ...running(A), state: 'BootError' }, /a still has its data/],
    ['is unresponsive, even if it is disabled', undefined, /a does not respond at a:2/],
    ['has another configured instance at its address', running(NEW_A), /is not blank/],
    ['has been started for another cluster', blank(NEW_A, { clusterUuid: SET }), /another cluster/],
    ['has been started for another set', blank(NEW_A, { replicaSetUuid: B }), /or replica set/],
  ];
  for (const [what, status, message] of cases) {
    it(`if one member ${what}`, () => {
      assert.throws(() => requireLost(surveyed(status, blank(NEW_B)), CLUSTER), message);
    });
  }
});

it('blank instances take the names, settings and priorities of the lost members', () => {
  const lost = requireLost(surveyed(blank(NEW_A), blank(NEW_B)), CLUSTER);
  const { servers, replicasets } = replaceMembers(topology, [lost]);
  const common = {
    uri: 'new:1',
    replicaset_uuid: SET,
    disabled: false,
    electable: true,
    labels: {},
  };
  assert.deepEqual(servers, {
    ...{ [A]: 'expelled', [B]: 'expelled' },
    [NEW_A]: { ...common, alias: 'a', http_uri: 'a:2' },
    [NEW_B]: { ...common, alias: 'b', http_uri: 'b:2', zone: 'east' },
  });
  assert.deepEqual(replicasets, {
    [SET]: { ...topology.replicasets[SET], failover_priority: [NEW_B, NEW_A] },
  });
});

it('a member that has never synced does not block the restore, and is expelled by it', () => {
  const replicaSet = { position: { term: 0, sequence: 0 }, writable: false };
  const empty = (uuid: string) => ({ ...running(uuid), replicaSet }) as InstanceStatus;
  const lost = requireLost(surveyed(blank(NEW_A), empty(B)), CLUSTER);
  const { servers, replicasets } = replaceMembers(topology, [lost]);
  assert.deepEqual([servers[A], servers[B]], ['expelled', 'expelled']);
  assert.deepEqual(replicasets[SET]?.failover_priority, [NEW_A]);
  assert.throws(() => requireLost(surveyed(empty(A), empty(B)), CLUSTER), /it is not lost/);
  const recovering = { ...empty(B), state: 'RecoveringSnapshot' } as const;
  assert.throws(() => requireLost(surveyed(blank(NEW_A), recovering), CLUSTER), /b still has/);
});

it('a restore that is being followed is still reported after another member has joined', () => {
  const record = { uuid: SET, id: 'first', instances: [A] } as SetRestoreRecord;
  assert.equal(findRestore(surveyed(running(A), running(B)), [record], 'first'), record);
  assert.equal(findRestore(surveyed(running(A), running(B)), [record], undefined), undefined);
});

it('an earlier restore is not reported for a set that may have been lost again', () => {
  const record = { uuid: SET, id: 'first', instances: [A, B] } as SetRestoreRecord;
  assert.equal(findRestore(surveyed(running(A), running(B)), [record], undefined), record);
  assert.equal(findRestore(surveyed(running(A), undefined), [record], 'first'), record);
  assert.equal(findRestore(surveyed(undefined, undefined), [record], undefined), undefined);
  assert.equal(findRestore(surveyed(blank(NEW_A), blank(NEW_B)), [record], 'first'), undefined);
});
