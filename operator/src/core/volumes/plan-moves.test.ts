import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SeededRandom } from '@tonearm/runtime/testing';
import { buildCluster } from '../../testing/cluster-objects.ts';
import { VolumeWorld } from '../../testing/volume-world.ts';
import { configuredEtcdSize } from '../failover/state-provider.ts';

const SET = 'employees-storage-1';
const OPT_IN = { replaceVolumes: true };

interface Manifest {
  readonly replicas?: number;
  readonly etcd?: number;
  readonly volume?: object;
  readonly pool?: string;
  readonly spec?: object;
  readonly template?: object;
}

/** The storage and the managed etcd, if there is one, get the same volume and the same pool. */
function clusterOf({ replicas = 2, etcd, volume, pool = 'old', spec, template }: Manifest) {
  const fields = {
    volume: { size: '4Gi', ...volume },
    podTemplate: { spec: { nodeSelector: { pool } } },
  };
  return buildCluster({
    replicaSets: [
      { name: 'router', replicas: 1, roles: ['app.roles.api', 'failover-coordinator'] },
      { name: 'storage', replicas, roles: ['app.roles.storage'], ...fields, ...template },
    ],
    ...(etcd && {
      failover: { stateProvider: { etcd: { managed: { replicas: etcd, ...fields } } } },
    }),
    ...spec,
  });
}

class Scene {
  readonly world: VolumeWorld;
  #manifest: Manifest;
  #least = { copies: 0, voters: 0 };

  constructor(manifest: Manifest = {}) {
    this.#manifest = manifest;
    this.world = new VolumeWorld(clusterOf(manifest));
    this.run();
    this.#least = { copies: manifest.replicas ?? 2, voters: Math.min(manifest.etcd ?? 0, 4) };
  }

  edit(changes: Manifest): this {
    this.#manifest = { ...this.#manifest, ...changes };
    this.world.editSpec(() => clusterOf(this.#manifest).spec);
    return this;
  }

  /** The operator is killed after `writes` writes. */
  step(writes?: number): boolean {
    const { world } = this;
    const { actions, status } = world.reconcile(writes);
    const copies = world
      .joined()
      .filter((pod) => pod.startsWith(SET) && world.disks.get(pod)?.version);
    assert.ok(copies.length >= this.#least.copies, `only ${copies.join()} have the rows`);
    const voters = world.members.filter(({ isLearner }) => !isLearner);
    assert.ok(voters.length >= this.#least.voters, `etcd has ${voters.length} voters`);
    assert.doesNotMatch(this.condition('Degraded'), /etcd-[34] has lost its data/);
    return actions.length === 0 && status === undefined;
  }

  run(): this {
    for (let round = 0, quiet = 0; quiet < 6; round++) {
      if (round > 400) assert.fail(JSON.stringify(this.world.plan().trace));
      quiet = this.step() ? quiet + 1 : 0;
    }
    return this;
  }

  condition(type: string): string {
    const found = this.world.cluster.status?.conditions?.find((one) => one.type === type);
    return `${found?.reason}: ${found?.message}`;
  }

  /** Describes each volume by its class, its size and its pool. */
  volumes(): readonly string[] {
    return this.world.snapshot().claims.map(({ metadata, spec }) => {
      const { pool } = this.world.volumes.get(metadata.uid!)!;
      return `${spec.storageClassName} ${spec.resources?.requests?.['storage']} ${pool}`;
    });
  }

  assertDone(count: number, volume: string): void {
    assert.match(this.condition('UpToDate'), /^Realised/);
    assert.deepEqual(this.volumes(), Array(count).fill(volume));
    assert.equal(this.world.cluster.status?.volumeMoves, undefined);
    assert.ok(this.world.foundings <= 1, 'etcd has lost its data');
  }
}

describe('volumes that no longer match the spec', () => {
  const FAST = { volume: { storageClassName: 'fast' } };

  for (const [edit, cause, moved] of [
    [FAST, /has storage class standard instead of fast/, 'fast 4Gi old'],
    [{ volume: { size: '2Gi' } }, /has 4Gi instead of 2Gi/, 'standard 2Gi old'],
    [{ pool: 'new' }, /is in another pool/, 'standard 4Gi new'],
  ] as const) {
    it(`wait for the opt-in, and then become ${moved}, the leader last`, () => {
      const scene = new Scene({ etcd: 3 });
      const { world } = scene;
      const pods = () => [
        [...world.etcdPods.values()].map(({ uid }) => uid),
        world.joined(),
        world.changes,
      ];
      const [before, old] = [pods(), [...world.volumes.values()]];
      scene.edit(edit).run();
      assert.match(scene.condition('Stalled'), /^VolumeMustMove: .*spec\.rollout\.replaceVolumes/);
      assert.match(scene.condition('Stalled'), cause);
      assert.deepEqual(pods(), before);
      for (const { spec } of [
        world.statefulSets.get(SET)!,
        world.statefulSets.get('employees-etcd')!,
      ])
        assert.deepEqual(spec.template.spec.nodeSelector, { pool: 'old' });
      scene
        .edit({ spec: { rollout: OPT_IN } })
        .run()
        .assertDone(5, moved);
      const order = ['storage-1-1', 'storage-1-0', 'storage-1-2', 'etcd-2', 'etcd-1', 'etcd-0'];
      assert.deepEqual(world.replaced, order);
      assert.deepEqual(
        old.map(({ reclaim }) => reclaim),
        Array(5).fill('retained'),
      );
    });
  }

  it('are replaced for a single copy and a single etcd member, which the instances can do without', () => {
    const scene = new Scene({ replicas: 1, etcd: 1, spec: { rollout: OPT_IN } });
    scene.edit({ ...FAST, pool: 'new' });
    for (let left = 200; left > 0 && !scene.world.replaced.includes('etcd-0'); left--) scene.step();
    assert.equal(configuredEtcdSize(scene.world.snapshot()), 3);
    scene.run().assertDone(2, 'fast 4Gi new');
    assert.equal(configuredEtcdSize(scene.world.snapshot()), 1);
  });

  it('are replaced in an etcd that has no room for a sixth member', () => {
    const scene = new Scene({ replicas: 1, etcd: 5, spec: { rollout: OPT_IN } });
    scene.edit(FAST).run().assertDone(6, 'fast 4Gi old');
  });

  for (const [mode, replicas] of [
    ['Raft', 3],
    ['Raft', 1],
    ['Eventual', 2],
    ['Disabled', 2],
  ] as const)
    it(`are replaced in mode ${mode} with ${replicas} members`, () => {
      const spec = { rollout: OPT_IN, failover: { mode, disableRaftOnSmallClusters: false } };
      const scene = new Scene({ replicas, spec, template: { failoverPriority: [0] } });
      scene.edit(FAST).run().assertDone(replicas, 'fast 4Gi old');
    });

  it('stay after a change of the default class, or when the spec names or drops their own', () => {
    const scene = new Scene({ etcd: 1, spec: { rollout: OPT_IN } });
    scene.world.defaultClass = 'fast';
    for (const volume of [{}, { storageClassName: 'standard' }, {}])
      scene.edit({ volume }).run().assertDone(3, 'standard 4Gi old');
  });

  it('stay after automatic growth, but not after an edit that lowers the size', () => {
    const sized = (size: string) => ({ volume: { size, maxSize: '64Gi' } });
    const scene = new Scene({ ...sized('4Gi'), spec: { rollout: OPT_IN } });
    scene.world.pvcs.resize(`data-${SET}-0`, '9Gi');
    scene.run().assertDone(2, 'standard 9Gi old');
    scene.edit(sized('6Gi')).run().assertDone(2, 'standard 9Gi old');
    scene.edit(sized('5Gi')).run().assertDone(2, 'standard 5Gi old');
  });

  it('keep their size, also for new members, if the rows do not fit, and move to the advised one', () => {
    const scene = new Scene({ spec: { rollout: OPT_IN } });
    scene.world.neededBytes = 2 ** 30;
    scene.edit({ volume: { size: '1Gi' }, replicas: 3 }).run();
    assert.match(scene.condition('SpecValid'), /^VolumeShrinkUnsupported: .* at least 1500Mi/);
    assert.deepEqual(scene.volumes(), Array(3).fill('standard 4Gi old'));
    scene
      .edit({ volume: { size: '1500Mi' } })
      .run()
      .assertDone(3, 'standard 1500Mi old');
  });

  it('stay if the operator may not retain them', () => {
    const scene = new Scene({ spec: { rollout: OPT_IN } });
    scene.world.mayRetain = false;
    scene.edit(FAST).run();
    assert.match(scene.condition('Stalled'), /^VolumeMustMove: .*rbac\.volumeRepair/);
    assert.equal(scene.world.volumes.size, 2);
  });

  it('follow the pace of the rollout, whose last working settings outlive the StatefulSet', () => {
    const scene = new Scene();
    const stable = () =>
      scene.world.statefulSets.get(SET)?.metadata.annotations?.['tonearm.dev/stable-settings'];
    const before = stable();
    scene
      .edit({ ...FAST, spec: { image: 'employees:2', rollout: { ...OPT_IN, paused: true } } })
      .run();
    assert.deepEqual([stable(), scene.world.volumes.size], [before, 2]);
    assert.equal(
      scene.world.statefulSets.get(SET)?.spec.template.spec.containers[0]?.image,
      'employees:1',
    );
    scene.edit({ spec: { rollout: { ...OPT_IN, mode: 'Supervised' } } }).run();
    assert.deepEqual(scene.world.replaced, ['storage-1-1']);
    const [, key, value] = /^AwaitingSwitchover: .* (\S+)=(\S+)$/.exec(
      scene.condition('UpToDate'),
    )!;
    const { cluster } = scene.world;
    scene.world.cluster = {
      ...cluster,
      metadata: { ...cluster.metadata, annotations: { [key!]: value! } },
    };
    scene.run().assertDone(2, 'fast 4Gi old');
  });

  for (let seed = 1; seed <= Number(process.env['MOVE_SEEDS'] ?? 4); seed++)
    it(`end as the last edit says, whenever edits and restarts come (seed ${seed})`, () => {
      const random = new SeededRandom(seed);
      const [replicas, etcd] = [random.pick([1, 2, 3]), random.pick([0, 1, 3])];
      const scene = new Scene({ replicas, etcd, spec: { rollout: OPT_IN } });
      let wanted = '';
      for (let edits = 0; edits < 3; edits++) {
        const volume = {
          storageClassName: random.pick(['standard', 'fast']),
          size: random.pick(['4Gi', '2Gi']),
        };
        const pool = random.pick(['old', 'new']);
        scene.edit({ volume, pool });
        wanted = `${volume.storageClassName} ${volume.size} ${pool}`;
        for (let left = random.integer(50); left > 0; left--)
          scene.step(random.chance(0.3) ? random.integer(3) : undefined);
      }
      scene.run().assertDone(replicas + etcd, wanted);
    });
});
