/**
 * Runs a cluster and its standby with a real S3 server. It switches sites and back under load, while buckets move and
 * instances are killed, and then loses a site.
 */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { SeededRandom } from '@tonearm/runtime/testing';
import { requireMatch } from '../../lifecycle/checks/rows.ts';
import { DISRUPTIONS, READ_ONLY, RESTARTING, SCALING } from '../../lifecycle/expected-errors.ts';
import { ledgerSpaces, rowSpace } from '../../lifecycle/fixtures/spaces.ts';
import { type Contents, Ledger } from '../../lifecycle/ledger.ts';
import type { LocalIncarnation as Incarnation } from '../../lifecycle/local-world.ts';
import { CLUSTER, manifestOf, storageName } from '../../lifecycle/manifest.ts';
import { describeCondition } from '../../lifecycle/operated-cluster.ts';
import { CLIENT_TIMEOUT_MS, untilPasses } from '../../lifecycle/patience.ts';
import { RunningCluster } from '../../lifecycle/running-cluster.ts';
import { FIRST_SHAPE } from '../../lifecycle/shape.ts';
import { CONFIG_KEY, NOTE_SECTION, Workload } from '../../lifecycle/workload.ts';
import { hasS3, NO_METADATA, S3_BUCKET, S3_KEYS, startS3 } from '../../support/servers/s3.ts';
import { despite, ignoring, NOT_FOUND } from '../../support/wait-until.ts';

/** Enough for a rebalancing to be under way when the cluster is sealed. */
const BUCKETS = 900;
const PROBED = { space: ledgerSpaces[0]!.name, id: 100_000 };

interface Probe {
  readonly site: Incarnation;
  readonly sentMs: number;
  readonly acknowledgedMs: number;
}

async function timeOf({ cluster }: Incarnation): Promise<number> {
  return Date.parse((await cluster.resource()).status?.standby?.time ?? '');
}

async function read({ workload }: Incarnation): Promise<Contents> {
  const found = new Map(await workload.read());
  found.delete(`${PROBED.space}/${PROBED.id}`);
  return found;
}

/** Checks that the standby has every write that the source acknowledged before the time in the standby's status. */
async function requireFollowing(source: Incarnation, standby: Incarnation): Promise<void> {
  const sinceMs = Date.now();
  const timeMs = await untilPasses('the standby to catch up', async () => {
    const reportedMs = await timeOf(standby);
    assert.ok(
      reportedMs > sinceMs,
      describeCondition(await standby.cluster.condition('Following')),
    );
    return reportedMs;
  });
  const found = await untilPasses(
    'a read that no change overlaps',
    despite(DISRUPTIONS, () => read(standby)),
    30_000,
  );
  const cut = { acknowledgedByMs: timeMs - 1, sentByMs: Date.now() };
  requireMatch('The standby', source.workload.ledger, found, cut);
}

/** Keeps writing to a site, and records the writes that it acknowledges. */
async function probe(site: Incarnation, probes: Probe[], signal: AbortSignal): Promise<void> {
  const space = (await site.cluster.client()).space(rowSpace(PROBED.space));
  while (!signal.aborted) {
    const sentMs = Date.now();
    await space
      .replace({ id: PROBED.id, value: sentMs })
      .then(
        () => probes.push({ site, sentMs, acknowledgedMs: Date.now() }),
        ignoring(READ_ONLY, ...DISRUPTIONS),
      );
    await sleep(50);
  }
}

async function bucketsOf({ cluster }: Incarnation): Promise<readonly number[]> {
  const sets = await cluster.api.list<{ status?: { bucketCount?: number } }>('replicasets');
  return sets.slice(1).map(({ status }) => status?.bucketCount ?? 0);
}

async function kill({ cluster }: Incarnation, set: number): Promise<void> {
  const { status } = await cluster.resource();
  const { leader = '' } = status?.replicaSets?.find(({ name }) => name === storageName(set)) ?? {};
  process.kill(-cluster.pidOf(leader), 'SIGKILL');
}

it('a cluster switches sites and back without loss, and survives the loss of a site', {
  skip: !hasS3() && 'no SeaweedFS',
}, async (t) => {
  const s3 = await startS3();
  const [a, b] = [0, 1].map((seed) => {
    const cluster = new RunningCluster();
    const workload = new Workload(cluster, new SeededRandom(seed));
    workload.caused = [...RESTARTING, ...SCALING, READ_ONLY];
    return { cluster, workload };
  }) as [Incarnation, Incarnation];
  const ended = new AbortController();
  let hasPassed = false;
  t.after(async () => {
    ended.abort();
    for (const { cluster, workload } of [a, b]) {
      await workload.stopLoad().catch((error: unknown) => t.diagnostic(String(error)));
      await (hasPassed ? cluster[Symbol.asyncDispose]() : cluster.stop());
      if (!hasPassed) process.stdout.write(`Kept ${cluster.folder}:\n${cluster.output}\n`);
    }
    await s3[Symbol.asyncDispose]();
  });
  const manifest = (sets: number, changes: object = {}): object => {
    const base = manifestOf({ ...FIRST_SHAPE, sets }, '') as { spec: { env: readonly object[] } };
    const keys = Object.entries({ ...NO_METADATA, ...S3_KEYS });
    const env = [...base.spec.env, ...keys.map(([name, value]) => ({ name, value }))];
    const backup = {
      destination: { s3: { bucket: S3_BUCKET, endpoint: s3.endpoint } },
      archiveIntervalSeconds: 1,
    };
    return { ...base, spec: { ...base.spec, env, backup, bucketCount: BUCKETS, ...changes } };
  };

  /** Changes the number of storages to `sets`, and switches sites as soon as buckets move. */
  const switchOver = async (from: Incarnation, to: Incarnation, sets: number): Promise<void> => {
    const [seal, probes, stop] = [`with-${sets}`, [] as Probe[], new AbortController()];
    const signal = AbortSignal.any([stop.signal, ended.signal]);
    const probing = Promise.all([from, to].map((site) => probe(site, probes, signal)));
    await to.cluster.api.apply(manifest(sets, { standby: { promote: { seal } } }));
    const [before] = await bucketsOf(from);
    await from.cluster.api.apply(manifest(sets));
    await untilPasses('buckets to move', async () =>
      assert.notEqual((await bucketsOf(from))[0], before),
    );
    if (sets === 3)
      await untilPasses(
        'the standby to add the set',
        despite([NOT_FOUND], () => to.cluster.get(`replicasets/${storageName(sets)}`)),
      );
    await from.cluster.api.apply(manifest(sets, { seal }));
    await to.cluster.awaitConditions({ Ready: 'True Serving' });
    await untilPasses('a write', () => assert.ok(probes.some(({ site }) => site === to)));
    await from.cluster.awaitConditions({ Sealed: 'True TakenOver' });
    stop.abort();
    await Promise.all([probing, from.workload.stopLoad()]);
    const last = probes.findLast(({ site }) => site === from)!;
    const first = probes.find(({ site }) => site === to)!;
    assert.ok(last.acknowledgedMs < first.sentMs, 'Both sites have accepted writes.');
    process.stdout.write(
      `Writes paused for ${first.acknowledgedMs - last.acknowledgedMs} ms, with the buckets ${(await bucketsOf(from)).join(', ')}.\n`,
    );
    const found = await read(to);
    const now = { acknowledgedByMs: Date.now(), sentByMs: Date.now() };
    requireMatch('The promoted cluster', from.workload.ledger, found, now);
    to.workload.ledger = new Ledger(found);
    to.workload.startLoad();
    await from.cluster.api.patch(`clusters/${CLUSTER}`, {
      metadata: { annotations: { 'tonearm.dev/break-seal': seal } },
    });
    await from.cluster.api.apply(manifest(sets));
    await from.cluster.awaitConditions({ SpecValid: 'False SealUsed', ReadOnly: 'True' });
    await from.cluster.api.apply(manifest(sets, { standby: {} }));
    await to.cluster.awaitConditions({ WalArchived: 'True', UpToDate: 'True' });
    await from.cluster.awaitConditions({
      Following: 'True',
      Ready: 'True Standby',
      UpToDate: 'True',
    });
    await requireFollowing(to, from);
    await untilPasses('both sites to have the same buckets', async () => {
      assert.deepEqual(await bucketsOf(from), await bucketsOf(to));
      assert.equal((await bucketsOf(from)).length, sets);
    });
  };

  await a.cluster.serve(manifest(2));
  await a.cluster.awaitConditions({ WalArchived: 'True' });
  assert.deepEqual(await a.workload.writeMany(200, CLIENT_TIMEOUT_MS), []);
  a.workload.startLoad();
  await b.cluster.serve(manifest(2, { standby: {} }));
  await b.cluster.awaitConditions({ Following: 'True', Ready: 'True Standby' });
  for (const { cluster } of [a, b])
    await cluster.api.patch(`replicasets/${storageName(1)}`, { spec: { replicas: 2 } });
  for (const site of [a, b]) {
    await untilPasses('the second replica', async () =>
      assert.equal((await site.cluster.resource()).status?.readyInstances, 4),
    );
    await site.cluster.awaitConditions({ UpToDate: 'True' });
  }
  const note = a.workload.ledger.send(`${CONFIG_KEY}${NOTE_SECTION}1`, 1, Date.now());
  await a.cluster.admin('PATCH', '/admin/config', {
    sections: { [`${NOTE_SECTION}1`]: { value: 1 } },
  });
  a.workload.ledger.acknowledge(note, Date.now());
  await requireFollowing(a, b);
  await Promise.all([kill(a, 1), kill(b, 1), kill(b, 2)]);
  await requireFollowing(a, b);

  await switchOver(a, b, 3);
  await switchOver(b, a, 2);

  const timeMs = await timeOf(b);
  for (const name of [`${storageName(1)}-0`, `${storageName(1)}-1`, `${storageName(2)}-0`])
    process.kill(-a.cluster.pidOf(name), 'SIGKILL');
  await Promise.all([a.workload.stopLoad(), a.cluster.stop()]);
  const promote = (ms: number): Promise<void> =>
    b.cluster.api.apply(
      manifest(2, { standby: { promote: { acceptLossAfter: new Date(ms).toISOString() } } }),
    );
  await promote(Date.now());
  await untilPasses('the promotion to be refused', async () =>
    assert.match((await b.cluster.condition('UpToDate'))?.message ?? '', /is only known to have/),
  );
  await promote(timeMs);
  await b.cluster.awaitConditions({ Ready: 'True Serving', WalArchived: 'True' });
  const cut = { acknowledgedByMs: timeMs - 1, sentByMs: Date.now() };
  const survived = await read(b);
  requireMatch('The promoted cluster', a.workload.ledger, survived, cut);
  b.workload.ledger = new Ledger(survived);
  assert.deepEqual(await b.workload.writeMany(24, CLIENT_TIMEOUT_MS), []);

  await a.cluster.serve(manifest(2));
  await a.cluster.awaitConditions({ Ready: 'False Superseded', Degraded: 'True' });
  const space = (await a.cluster.client()).space(rowSpace(PROBED.space));
  const write = despite(DISRUPTIONS, () =>
    space.replace({ id: PROBED.id, value: 1 }).then(() => 'accepted', ignoring(/\bREAD_ONLY\b/)),
  );
  assert.equal(await untilPasses('the outcome of a write', write), undefined);
  assert.notEqual((await space.get(PROBED.id))?.value, 1);
  hasPassed = true;
});
