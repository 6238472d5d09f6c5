/**
 * Even: gives one key a third of the rows, and requires that no storage keeps far more than its share.
 *
 * Rows of many MiB would double the CPU time of a run, so the leaders report each byte as a hundred. Calls take no
 * simulated time, so each counts as five milliseconds of load.
 */
import assert from 'node:assert/strict';
import { defineRole, defineSpace, mutation } from '@tonearm/runtime/role';
import { z } from 'zod';
import { BucketCosts } from '../../../runtime/src/sharding/costs/bucket-costs.ts';
import { BucketLoads } from '../../../runtime/src/sharding/costs/bucket-loads.ts';
import { totalStoredBytes } from '../../../runtime/src/storage/core/memory/buckets/bucket-sizes.ts';
import { untilPasses } from '../../lifecycle/patience.ts';
import { setsOf } from './checks/truth.ts';
import type { Check, Run } from './run.ts';
import { wrap } from './wrap.ts';

const MAGNIFIED = 100;
const CALL_MS = 5;
const NOTE = 'n'.repeat(2000);
const ROWS = { whale: 50, others: 1 };
const OTHER_KEYS = 100;
/** The rebalancer starts at a fifth over the share, unless moves would gain less than a tenth. */
const OVER_MAX = 1.3;
const PATIENCE_MS = 120_000;

export const BALLAST = {
  memory: ballastOf('memory'),
  load: ballastOf('memory'),
  disk: ballastOf('disk'),
};

function ballastOf(engine: 'memory' | 'disk') {
  const crates = defineSpace({
    name: 'crate',
    engine,
    fields: { owner: 'string', id: 'unsigned', note: 'string' },
    primaryKey: ['owner', 'id'],
    shardingKey: ['owner'],
  });
  const load = mutation({
    input: z.object({ owner: z.string(), rows: z.int() }),
    by: 'owner',
    run(tx, { owner, rows }) {
      for (let id = 0; id < rows; id++) tx(crates).replace({ owner, id, note: NOTE });
    },
  });
  return defineRole({ name: 'ballast', spaces: [crates], functions: { load } });
}

/** Returns what undoes it. */
export function magnifyCosts(run: Run): () => void {
  const undo = [
    wrap(
      BucketCosts.prototype,
      'totals',
      (totals) =>
        function (this: BucketCosts) {
          const real = totals.call(this);
          return { ...real, memory: MAGNIFIED * real.memory, disk: MAGNIFIED * real.disk };
        },
    ),
    wrap(
      BucketCosts.prototype,
      'list',
      (list) =>
        function (this: BucketCosts, ...given) {
          const real = list.apply(this, given);
          const [memory, disk] = [real.memory, real.disk].map((all) =>
            all.map((one) => MAGNIFIED * one),
          );
          return { ...real, memory: memory!, disk: disk! };
        },
    ),
    wrap(
      BucketCosts.prototype,
      'arrive',
      (arrive) =>
        function (this: BucketCosts, ...given) {
          if (run.active.length > 0) run.reach('a bucket of a skewed cluster moves during a fault');
          arrive.apply(this, given);
        },
    ),
    wrap(
      BucketLoads.prototype,
      'add',
      (add) =>
        function (this: BucketLoads, id) {
          add.call(this, id, CALL_MS);
        },
    ),
  ];
  return () => {
    for (const one of undo) one();
  };
}

export class Even implements Check {
  readonly name = 'Even';
  readonly #run: Run;

  constructor(run: Run) {
    this.#run = run;
  }

  async fill(): Promise<void> {
    const { lifecycle, settings, time } = this.#run;
    if (settings.skew === undefined) return;
    const { cluster } = lifecycle;
    const ballast = (await cluster.client()).role<ReturnType<typeof ballastOf>>('ballast');
    const others = Array.from({ length: OTHER_KEYS }, (_, at) => `owner-${at}`);
    await Promise.all([
      ballast.load({ owner: `whale-${time.seed}`, rows: ROWS.whale }),
      ...others.map((owner) => ballast.load({ owner, rows: ROWS.others })),
    ]);
    // A change of the config also wakes the rebalancer.
    const options = { rebalancer_balance: settings.skew === 'load' ? 'load' : 'size' };
    await untilPasses('the choice of a balance', () =>
      cluster.admin('PATCH', '/admin/vshard-groups/default', options),
    );
  }

  async verify(): Promise<void> {
    const run = this.#run;
    const { skew } = run.settings;
    if (skew === undefined || skew === 'load' || run.hasAllowedLoss) return;
    const isEven = (): void => {
      const storages = setsOf(run).filter(({ isStorage }) => isStorage);
      const sizes = storages.map(
        ({ leader }) => totalStoredBytes(leader!.storage.copies.store.engine)[skew],
      );
      const share = sizes.reduce((a, b) => a + b) / sizes.length;
      assert.ok(
        Math.max(...sizes) <= OVER_MAX * share,
        `The storages hold ${sizes.join(', ')} bytes.`,
      );
    };
    await untilPasses('even sizes', async () => isEven(), PATIENCE_MS);
  }
}
