/** The step that hands the cluster over to a cluster at another site. */
import assert from 'node:assert/strict';
import { ClusterError } from '@tonearm/runtime/client';
import { requireMatch } from '../checks/rows.ts';
import { FAILING_OVER, READ_ONLY } from '../expected-errors.ts';
import { Ledger, PRESENT } from '../ledger.ts';
import { local } from '../local-world.ts';
import { CLIENT_TIMEOUT_MS } from '../patience.ts';
import { onlyIf, type Step } from '../step.ts';
import { PROBES } from '../workload.ts';
import type { Incarnation } from '../world.ts';

export function withSpec(manifest: object, changes: object): object {
  return { ...manifest, spec: { ...(manifest as { spec: object }).spec, ...changes } };
}

/** Not every write fails, because deleting a row that does not exist changes nothing. */
async function requireRejected({ workload }: Incarnation): Promise<void> {
  const errors = await workload.writeMany(PROBES, CLIENT_TIMEOUT_MS);
  assert.ok(errors.length > 0, 'No write was rejected.');
  for (const error of errors)
    assert.ok(error instanceof ClusterError && error.code === 'READ_ONLY', error.message);
}

/** Checks that writes fail with `READ_ONLY`, and that they change no row. */
export async function requireReadOnly(site: Incarnation): Promise<void> {
  const before = await site.workload.read();
  await requireRejected(site);
  assert.deepEqual(await site.workload.read(), before, 'A read-only cluster has changed.');
}

/** Checks that the new cluster has every write that the sealed one acknowledged, and continues its ledger. */
async function requireTakenOver(from: Incarnation, to: Incarnation): Promise<void> {
  const found = await to.workload.read();
  const cut = { acknowledgedByMs: Date.now(), sentByMs: Date.now() };
  requireMatch('The cluster that took over', from.workload.ledger, found, cut);
  to.workload.ledger = new Ledger(found);
  to.workload.continueFrom(from.workload);
  to.workload.rates.continueFrom(from.workload.rates, cut);
  await requireReadOnly(from);
}

/** Starts a standby, seals the cluster under load, and continues the test with the promoted standby. */
export const switchSite: Step = {
  name: 'switch-site',
  causes: () => [READ_ONLY, FAILING_OVER],
  weight: 6,
  choices: ({ isEtcdDown, isDestinationDown, isBusy, last }) =>
    onlyIf(!isEtcdDown && !isDestinationDown && (!isBusy || last === 'sets')),
  next: () => ({ replicated: [] }),
  async run(world) {
    const { cluster, workload, manifest } = local(world);
    const seal = `step-${world.shape.steps}`;
    await cluster.awaitConditions({ WalArchived: 'True' });
    world.replaceCluster();
    await world.cluster.serve(withSpec(manifest, { standby: { cluster: cluster.uuid } }));
    if (!world.wasBusy) {
      await requireRejected(world);
      await world.cluster.awaitConditions({ Following: 'True', Ready: 'True Standby' });
      world.workload.rates.continueFrom(workload.rates, PRESENT);
      await world.workload.rates.readAll();
    }
    await world.cluster.api.apply(withSpec(manifest, { standby: { promote: { seal } } }));
    await cluster.api.apply(withSpec(manifest, { seal }));
    await world.cluster.awaitConditions({ WalArchived: 'True', Ready: 'True Serving' });
    await cluster.awaitConditions({ Sealed: 'True TakenOver' });
    await workload.stopLoad();
    await requireTakenOver({ cluster, workload }, world);
    await cluster.stop('SIGKILL');
    await world.cluster.api.apply(manifest);
    world.count('site switchovers');
  },
};
