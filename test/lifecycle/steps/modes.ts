/** Steps that make the cluster read-only or hibernate it, do something meanwhile, and then end that state. */

import assert from 'node:assert/strict';
import { awaitSettled } from '../checks/settled.ts';
import { READ_ONLY, RESTARTING } from '../expected-errors.ts';
import { counters } from '../fixtures/spaces.ts';
import { local } from '../local-world.ts';
import { manifestOf } from '../manifest.ts';
import { isoTime } from '../patience.ts';
import { fits, isCalm, type Shape } from '../shape.ts';
import { onlyIf, type Step } from '../step.ts';
import type { World } from '../world.ts';
import { importFile } from './import.ts';
import { kill, restart } from './kill.ts';
import { requireReadOnly, withSpec } from './site.ts';
import { migrate, sets, setting } from './spec.ts';

/** Returns the change of the spec that the step's argument names, if any. */
function edited(shape: Shape, meanwhile: string): Partial<Shape> {
  if (meanwhile === 'sets') return { sets: shape.sets === 2 ? 3 : 2 };
  return [migrate, setting].find(({ name }) => name === meanwhile)?.next?.(shape, '') ?? {};
}

function causedBy(meanwhile: string): readonly RegExp[] {
  return [kill, restart, sets, migrate].find(({ name }) => name === meanwhile)?.causes?.('') ?? [];
}

/** Returns the arguments that are possible, which are those whose change the data fits. */
function possible(shape: Shape, all: readonly string[]): readonly string[] {
  return onlyIf(
    isCalm(shape),
    all.filter((one) => fits({ ...shape, ...edited(shape, one) })),
  );
}

export const readOnly: Step = {
  name: 'read-only',
  causes: (meanwhile) => [READ_ONLY, ...causedBy(meanwhile)],
  weight: 8,
  choices: (shape) => possible(shape, ['', 'import', 'kill', 'restart', 'sets', 'migrate']),
  next: edited,
  async run(world, meanwhile) {
    const { cluster, workload, manifest } = world;
    const contents = async (): Promise<unknown> => [
      await workload.read(),
      await workload.tallies(),
      (await workload.rowsOf(counters.name)).map(({ value }) => value),
    ];
    await cluster.api.apply(withSpec(world.earlierManifest, { readOnly: true }));
    await cluster.awaitConditions({ ReadOnly: 'True' });
    // The load goes on, so any write that is accepted from now on changes the contents.
    const before = await contents();
    await whileReadOnly(world, meanwhile);
    await awaitSettled(world);
    await cluster.awaitConditions({ ReadOnly: 'True' });
    await workload.stopLoad();
    await requireReadOnly(world);
    assert.deepEqual(await contents(), before, 'A read-only cluster has changed.');
    await cluster.api.apply(manifest);
  },
};

async function whileReadOnly(world: World, meanwhile: string): Promise<void> {
  const { cluster, workload } = world;
  const manifest = withSpec(world.manifest, { readOnly: true });
  if (meanwhile === 'import') {
    await assert.rejects(importFile(local(world).cluster, [{ id: 0, value: 1 }]), /READ_ONLY/);
  } else if (meanwhile === 'kill') {
    await kill.run(world, `leader-${world.shape.replicated[0] ?? 1}`);
  } else if (meanwhile === 'restart') {
    await workload.stopLoad();
    await cluster.stop();
    await cluster.serve(manifest);
  } else {
    await cluster.api.apply(manifest);
  }
}

export const hibernate: Step = {
  name: 'hibernate',
  causes: (meanwhile) => [...RESTARTING, ...causedBy(meanwhile)],
  weight: 6,
  choices: (shape) => possible(shape, ['', 'restart', 'setting', 'sets', 'migrate', 'no-sets']),
  next: edited,
  async run(world, meanwhile) {
    const { cluster, workload, manifest } = world;
    const asleep = { Hibernated: 'True', Ready: 'False', Degraded: 'False' } as const;
    await cluster.api.apply(withSpec(world.earlierManifest, { hibernate: true }));
    await cluster.awaitConditions(asleep);
    await cluster.api.apply(withSpec(manifest, { hibernate: true }));
    await cluster.awaitConditions(asleep);
    assert.deepEqual(await cluster.api.list('pods'), []);
    assert.ok((await workload.probe()) !== undefined, 'A hibernated cluster has accepted a write.');
    await requireArchived(world);
    if (meanwhile === 'no-sets') {
      await cluster.api.apply(manifestOf({ ...world.shape, sets: 0 }, world.destination.path));
      await cluster.awaitConditions({ Stalled: 'True LastStorage' });
    }
    if (meanwhile === 'restart') {
      await workload.stopLoad();
      await cluster.stop();
      // Without `--file`, `tonearm up` would keep the stored Cluster, which is hibernated.
      await local(world).cluster.serve(manifest, '--file', 'cluster.yaml');
    } else {
      await cluster.api.apply(manifest);
    }
    await cluster.awaitConditions({ Ready: 'True' });
  },
};

/** Checks that the stopped cluster has archived its last acknowledged write. */
async function requireArchived({ cluster, workload, destination, shape }: World): Promise<void> {
  if (shape.isDestinationDown) return;
  // The client may read its last reply after the router has stopped, and the router's archive ends with that stop.
  const sentMs = workload.ledger.lastAppliedSentMs;
  const reachMs = await destination.reachMs(cluster.uuid);
  const message = `The archive ends at ${isoTime(reachMs)}, before a write at ${isoTime(sentMs)}.`;
  assert.ok(reachMs >= sentMs, message);
}
