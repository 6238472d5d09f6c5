import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { findOtherOwner } from '@tonearm/runtime/internal';
import type { InstanceStatus } from '@tonearm/runtime/internal/contract';
import { editStatus, settle, settledWorld, silence } from '../../testing/snapshots.ts';
import { planCluster } from '../plan-cluster.ts';
import { copyGroups, findReplaceable } from '../repair/copies.ts';
import { type ClusterSnapshot, statusOf } from '../snapshot.ts';
import { readTopology } from '../topology.ts';
import { setMisplacedAside } from './misplaced-volumes.ts';

const [LEADER, FOLLOWER] = ['employees-storage-1-0', 'employees-storage-1-1'];
const [OTHER_LEADER, OTHER_FOLLOWER] = ['employees-storage-2-0', 'employees-storage-2-1'];
const healthy = settledWorld().snapshot();

function statusAt(pod: string, seen = healthy): InstanceStatus {
  return statusOf(seen.instances.find(({ podName }) => podName === pod)!)!;
}

/** The pods report the statuses of the members whose volumes they have. */
function mount(sources: Readonly<Record<string, string>>, seen = healthy): ClusterSnapshot {
  const { instances } = Object.entries(sources).reduce(
    (before, [pod, source]) =>
      editStatus(before, pod, ({ name, uri }) => ({ ...statusAt(source, seen), name, uri })),
    seen,
  );
  return { ...seen, instances: setMisplacedAside(instances, seen.config) };
}

function complaints(seen: ClusterSnapshot): readonly string[] {
  return planCluster(seen)
    .trace.filter(({ verdict }) => verdict === 'complain')
    .map(({ reason, message }) => `${reason}: ${message}`);
}

describe('volumes in the wrong pods', () => {
  it('reports a clone of the leader, and replaces it only on request', () => {
    const seen = mount({ [FOLLOWER]: LEADER });
    assert.deepEqual(complaints(seen), [
      `WrongVolume: Pod ${FOLLOWER} has a copy of the volume of ${LEADER}. To give ${FOLLOWER} a new volume, run kubectl tonearm replace ${FOLLOWER}.`,
    ]);
    const copy = copyGroups(seen)
      .flat()
      .find(({ name }) => name === FOLLOWER);
    assert.deepEqual([copy?.responds, copy?.obstacle?.kind], [true, 'doubt']);
  });

  it('names a PersistentVolume only if there is one', () => {
    const swapped = mount({ [FOLLOWER]: OTHER_FOLLOWER, [OTHER_FOLLOWER]: FOLLOWER });
    const claims = swapped.claims.map((one) => ({
      ...one,
      spec: { ...one.spec, volumeName: 'pv' },
    }));
    const said = (reclaim: 'absent' | 'deleted'): string => {
      const volumes = new Map(claims.map(({ metadata }) => [metadata.name, { reclaim }]));
      return complaints({ ...swapped, claims, volumes }).join();
    };
    assert.match(said('deleted'), /has the volume of \S+ \(PersistentVolume pv\)\./);
    assert.doesNotMatch(said('absent'), /PersistentVolume/);
  });

  it('replaces neither half of a swap between two sets while one of them has no leader', () => {
    const swap = { [FOLLOWER]: OTHER_FOLLOWER, [OTHER_FOLLOWER]: FOLLOWER };
    const replaceable = (seen: ClusterSnapshot): readonly string[] =>
      Object.keys(swap).filter((pod) => findReplaceable(mount(swap, seen), pod));
    assert.deepEqual(replaceable(healthy), [FOLLOWER, OTHER_FOLLOWER]);
    assert.deepEqual(replaceable(silence(healthy, OTHER_LEADER)), []);
  });

  it('advises not to wait for the first half of a swap without a state provider', () => {
    const swap = { [FOLLOWER]: OTHER_FOLLOWER, [OTHER_FOLLOWER]: FOLLOWER };
    const world = settledWorld();
    world.editSpec((spec) => ({ ...spec, failover: { ...spec.failover, mode: 'Eventual' } }));
    settle(world);
    assert.match(complaints(mount(swap)).join(), /replace \S+\.$/);
    assert.match(complaints(mount(swap, world.snapshot())).join(), /replace \S+ --no-wait\.$/);
  });

  it('leaves an expelled UUID alone, and lets the address decide about a renamed alias', () => {
    const { uuid, uri } = statusAt(LEADER);
    const topology = readTopology(healthy.config);
    const server = topology.servers[uuid];
    assert.ok(typeof server === 'object');
    const ownerWith = (entry: typeof server | 'expelled', pod: string): string | undefined =>
      findOtherOwner(
        { ...topology, servers: { [uuid]: entry } },
        { uuid, name: pod, uri: pod === LEADER ? uri : 'elsewhere:1' },
      );
    const renamed = { ...server, alias: 'primary' };
    assert.deepEqual(
      [ownerWith('expelled', FOLLOWER), ownerWith(renamed, LEADER), ownerWith(renamed, FOLLOWER)],
      [undefined, undefined, 'primary'],
    );
  });
});
