/** Restores two simulated replica sets whose WALs are cut at different moments, while transfers and buckets are under way. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { z } from 'zod';
import type { RestorePlan } from '../../contract/recovery/backup.ts';
import { CALL_RECEIPTS } from '../../functions/storage/receipts.ts';
import { mutation } from '../../roles/api/define-function.ts';
import { mutationJob } from '../../roles/api/define-job.ts';
import { defineRole } from '../../roles/api/define-role.ts';
import { defineSpace } from '../../roles/api/spaces/define-space.ts';
import { BUCKET_SPACE } from '../../storage/core/buckets/bucket-row.ts';
import { lastSequence } from '../../storage/wal/core/log-format.ts';
import { BUCKETS, JobWorld } from '../../test-doubles/storages/job-world.ts';
import { BUCKET_COUNT, WrittenArchive } from '../../test-doubles/storages/written-archive.ts';
import { bucketChangesOf } from '../core/bucket-changes.ts';
import { isoTime } from '../core/layout.ts';
import { type CausedSet, settleCauses, withOrphans } from '../core/settle-causes.ts';
import { planRestore } from './plan-restore.ts';

const wallets = defineSpace({
  name: 'wallet',
  fields: { id: 'string', balance: 'integer' },
  primaryKey: ['id'],
  shardingKey: ['id'],
});
const payment = z.object({ from: z.string(), to: z.string(), amount: z.int() });
const credit = mutationJob({
  name: 'credit',
  input: payment,
  by: ({ to }) => to,
  run: (tx, { to, amount }) =>
    tx(wallets).upsert({ id: to, balance: amount }, [['+', 'balance', amount]]),
});
const transfer = mutation({
  input: payment,
  by: ({ from }) => from,
  run(tx, input) {
    const { from, amount } = input;
    tx(wallets).upsert({ id: from, balance: -amount }, [['-', 'balance', amount]]);
    tx.enqueue(credit, input);
  },
});
const bank = defineRole({
  name: 'bank',
  spaces: [wallets],
  jobs: [credit],
  functions: { transfer },
});

const TRANSFERS = 30;
const STEP_MS = 20;

/** Makes one transfer in each step, and returns the time of the first. Each amount is another power of two. */
async function play(world: JobWorld): Promise<number> {
  const { clock, random } = world;
  world.network = async (_call, deliver) => {
    await clock.sleep(random.integer(STEP_MS));
    return deliver();
  };
  await clock.advance(10_000);
  const startMs = clock.wallMs();
  for (let step = 0; step < TRANSFERS; step++) {
    const [from, to] = [`c${random.integer(12)}`, `c${random.integer(12)}`];
    await world.mutate('transfer', { from, to, amount: 2 ** step });
    await clock.advance(STEP_MS);
    if (random.chance(0.3)) await world.move(1 + random.integer(BUCKETS));
    if (step === TRANSFERS / 2) await world.sets[0].failOver();
  }
  await clock.advance(1000);
  return startMs;
}

/** The rows of the second replica set are dated `lateMs` later than they were written, so it is cut that much earlier. */
async function archiveOf(world: JobWorld, startMs: number, lateMs: number, hasCauses: boolean) {
  const written = new WrittenArchive();
  await written.config(startMs - 20_000, 'ab');
  const archive = async (isWanted: (atMs: number) => boolean): Promise<void> => {
    for (const [at, { wal, rows }] of world.sets.entries()) {
      const idOf = (name: string): number => rows.engine.catalog.byName(name).id;
      for (const batch of wal.filter(({ atMs }) => isWanted(atMs))) {
        const runs = bucketChangesOf([batch], idOf(BUCKET_SPACE)).flatMap(([, , own]) => own);
        if (at === 0 && batch === wal[0]) runs.push([BUCKETS + 1, BUCKET_COUNT, 'active', 1]);
        await written.chunk(at === 0 ? 'a' : 'b', batch.atMs + at * lateMs, {
          ...{ frames: [batch], rows: batch.rowCount },
          ...(runs.length > 0 && { runs }),
          ...(hasCauses && { receiptSpace: idOf(CALL_RECEIPTS) }),
        });
      }
    }
  };
  await archive((atMs) => atMs < startMs);
  await written.backup(startMs - 5000);
  await archive((atMs) => atMs >= startMs);
  await written.heads('ab', startMs + 10_000);
  return written.archive;
}

/** Starts a cluster from a plan long after all receipts have expired, runs its jobs, and returns the sum of all balances. */
async function totalAfter(original: JobWorld, plan: RestorePlan): Promise<number> {
  using world = new JobWorld(bank);
  world.sections = { 'tonearm.restored': { id: 'r' } };
  await world.clock.advance(original.clock.wallMs() - world.clock.wallMs() + 3_600_000);
  for (const [at, set] of world.sets.entries()) {
    const { until, buckets } = plan.sets[at]!;
    set.wal.push(...original.sets[at]!.wal.filter((batch) => lastSequence(batch) <= until));
    await set.failOver();
    await set.write((rows) => {
      for (const [first, last, fix] of buckets) {
        for (let id = first; id <= last; id++)
          rows.replace(BUCKET_SPACE, [id, fix === 'none' ? 'gone' : fix, 99, null, null]);
      }
    });
    const sweep = set.leader.functions.sweep(set.leader.context.signal);
    await world.clock.advance(1);
    await sweep;
  }
  world.sections = {};
  world.wake();
  await world.clock.advance(20_000);
  assert.deepEqual(await world.select('_job'), []);
  return (await world.select('wallet')).reduce((sum, [, , balance]) => sum + Number(balance), 0);
}

describe('a restore to a time', () => {
  for (const [seed, lateMs] of [
    [1, 50],
    [2, -50],
    [3, 150],
  ] as const) {
    it(`neither makes nor loses money if one replica set is cut ${lateMs} ms earlier`, async () => {
      using world = await new JobWorld(bank, { seed }).start();
      const startMs = await play(world);
      const archive = await archiveOf(world, startMs, lateMs, true);
      for (let atMs = startMs; atMs < startMs + TRANSFERS * STEP_MS; atMs += 2.5 * STEP_MS) {
        const plan = await planRestore(archive, { time: isoTime(atMs) });
        assert.deepEqual([await totalAfter(world, plan), plan.warnings], [0, undefined]);
        const earliestMs = atMs - Math.max(0, lateMs);
        for (const [at, { wal }] of world.sets.entries()) {
          const promised = wal.findLast((batch) => batch.atMs < earliestMs);
          assert.ok(plan.sets[at]!.until >= lastSequence(promised!));
        }
      }
    });
  }

  it('would do so without the causes, which shows that these cuts separate jobs', async () => {
    using world = await new JobWorld(bank).start();
    const startMs = await play(world);
    const archive = await archiveOf(world, startMs, 150, false);
    const plan = await planRestore(archive, { time: isoTime(startMs + 400) });
    assert.notEqual(await totalAfter(world, plan), 0);
  });
});

describe('settleCauses', () => {
  const source: CausedSet = { uuid: 'a', floor: 0, until: 90, termAt: () => 1, steps: [] };
  const target: CausedSet = { ...source, uuid: 'b', steps: [[40, 45, ['a', 1, 100]]] };
  const cuts = (...sets: CausedSet[]): number[] => settleCauses(sets).map(({ until }) => until);

  it('keeps a step whose cause no restore can have', () => {
    assert.deepEqual(cuts(source, target), [90, 40]);
    assert.deepEqual(cuts({ ...source, termAt: () => 2 }, target), [90, 90]);
    assert.deepEqual(cuts(target), [90]);
  });

  it('reports a step that it cannot undo', () => {
    const stuck = { ...target, floor: 41 };
    assert.deepEqual(withOrphans(settleCauses([source, stuck])), [stuck]);
  });
});
