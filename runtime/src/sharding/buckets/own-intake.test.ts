import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { REPLICAS_LABEL } from '../../contract/capacity/bucket-intake.ts';
import { type Server, topologySchema } from '../../contract/cluster-config.ts';
import type { GossipEntry } from '../../membership/membership.ts';
import type { Intake } from '../core/intake.ts';
import { OwnIntake } from './own-intake.ts';

const uuidOf = (index: number): string => `00000000-0000-4000-8000-00000000000${index}`;

/** Observes a replica set whose leader, the first member, has a limit of 100. No follower is in sync. */
function observe(...members: (Partial<Server> & { limit?: string })[]): Intake {
  const servers = members.map(({ limit: _, ...more }, index) => {
    const uri = `host:${index + 1}`;
    const server = { uri, http_uri: uri, alias: `s-${index}`, replicaset_uuid: uuidOf(9), ...more };
    return [uuidOf(index), server] as const;
  });
  const topology = topologySchema.parse({ servers: Object.fromEntries(servers) });
  const entries = members.map(
    ({ limit }, index) =>
      ({
        uri: `host:${index + 1}`,
        payload: limit ? { memtx: limit, vol: limit } : {},
      }) as GossipEntry,
  );
  return new OwnIntake({
    name: 's-0',
    replicaSetUuid: uuidOf(9),
    memoryBytes: 100,
    membership: { entries: () => entries, setPayload: () => undefined, onChange: () => () => 0 },
    topology: () => topology,
    figures: () => ({ memoryLiveBytes: 10, memoryUsedBytes: 12, followers: [] }),
    shardedShare: () => 1,
    volume: () => ({
      liveBytes: 30,
      shardedBytes: 30,
      used: 20,
      limit: 2 ** 30,
      totalBytes: 2 ** 30,
    }),
  }).observe();
}

describe('OwnIntake', () => {
  it('needs two copies, unless the set has one enabled member and declares no more', () => {
    const needed = (...members: Parameters<typeof observe>): number =>
      observe(...members).copiesNeeded;
    assert.equal(needed({}), 1);
    assert.equal(needed({}, { disabled: true }), 1);
    assert.equal(needed({}, { replicaset_uuid: uuidOf(8) }), 1);
    assert.equal(needed({ labels: { [REPLICAS_LABEL]: 'many' } }), 1);
    assert.equal(needed({ labels: { [REPLICAS_LABEL]: '3' } }), 2);
    assert.equal(needed({}, {}, {}), 2);
  });

  it('finds the smallest limit among the enabled members that advertise one', () => {
    const { memory, disk } = observe({}, {}, { limit: '60' }, { limit: '40', disabled: true });
    assert.deepEqual(memory?.smallest, { name: 's-2', limitBytes: 60 });
    assert.deepEqual(disk?.smallest, { name: 's-2', limitBytes: 60 * 2 ** 20 });
  });
});
