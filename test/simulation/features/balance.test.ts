/** Tests balancing by size and by load, and `tonearm rebalance move`. */
import assert from 'node:assert/strict';
import { after, before, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { bucketIdStrCrc32 } from '../../../runtime/src/sharding/core/bucket-id.ts';
import { BucketLoads } from '../../../runtime/src/sharding/costs/bucket-loads.ts';
import { outputOf } from '../../support/clients/tonearm-command.ts';
import { shareCluster } from '../../support/clusters/shared-cluster.ts';
import { waitUntil } from '../../support/wait-until.ts';
import { wrap } from '../product/wrap.ts';
import { meter } from './fixtures/meter.ts';
import { awaitRest, call, groupOf, oneLargeKey, ownersOf, WHALE } from './steps/one-large-key.ts';
import { simulated } from './support/clusters.ts';
import { describeSimulated } from './support/simulated-suite.ts';
import { runTonearm } from './support/tonearm-command.ts';

const BUCKETS = 300;
const WHALE_BUCKET = bucketIdStrCrc32(WHALE, BUCKETS);
const OPTIONS = { bucketCount: BUCKETS, members: 1, customers: 120, rows: 2, effort: 0 };
const start = () => shareCluster({ storages: [1, 1], bucketCount: BUCKETS }, simulated(meter));

describeSimulated('one key with a third of the bytes in memory', () => {
  const cluster = start();
  const rebalance = (...args: readonly string[]) =>
    runTonearm(cluster().router, ['rebalance', ...args]);
  const ownerOf = async (id: number): Promise<number> =>
    1 + (await ownersOf(cluster())).findIndex((ids) => ids.includes(id));

  oneLargeKey(cluster, { ...OPTIONS, measure: 'memory', noteBytes: 50_000, pauseMs: 5000 });

  it('moves that key on request, pins it, and moves its new neighbours away', async () => {
    const to = ((await ownerOf(WHALE_BUCKET)) % 3) + 1;
    const output = outputOf(await rebalance('move', '--key', WHALE, '--to', `set-${to}`));
    assert.match(output, new RegExp(`^Bucket ${WHALE_BUCKET} .* is on set-${to}, and pinned`));
    await sleep(40_000);
    assert.equal(await ownerOf(WHALE_BUCKET), to);
    const sizes = (await groupOf(cluster())).replicaSets.map(({ memoryBytes }) => memoryBytes!);
    assert.ok(Math.max(...sizes) < 1.2 * Math.min(...sizes), sizes.join());
  });

  it('moves a pinned bucket during a pause, and rejects what cannot work', async () => {
    const from = await ownerOf(WHALE_BUCKET);
    const move = (...args: readonly string[]) => rebalance('move', ...args);
    outputOf(await rebalance('pause'));
    for (const to of [(from % 3) + 1, from, from]) {
      const answer = await move('--bucket', `${WHALE_BUCKET}`, '--to', `set-${to}`, '-o', 'json');
      assert.partialDeepStrictEqual(JSON.parse(outputOf(answer)), { to: `set-${to}` });
      const { replicaSets } = await groupOf(cluster());
      assert.deepEqual(
        replicaSets.flatMap(({ name, pinned }) => (pinned ? name : [])),
        [`set-${to}`],
      );
    }
    const other = (from % 3) + 1;
    await cluster().weigh(other - 1, 0);
    assert.match((await move('--key', WHALE, '--to', `set-${other}`)).problems, /has weight 0/);
    await cluster().weigh(other - 1, 1);
    assert.match((await move('--bucket', '301', '--to', 'set-1')).problems, /no bucket 301/);
    assert.match((await move('--bucket', '1', '--to', 'set-9')).problems, /it has set-1, set-2/);
    assert.match((await move('--to', 'set-1')).problems, /--key or --bucket/);
    outputOf(await rebalance('unpin'));
    outputOf(await rebalance('resume'));
  });

  it('finishes a move whose source crashes, and pins the bucket', async () => {
    const from = await ownerOf(WHALE_BUCKET);
    const to = (from % 3) + 1;
    const source = await cluster().leaderOf(from - 1);
    outputOf(await rebalance('pause'));
    const moving = rebalance('move', '--bucket', `${WHALE_BUCKET}`, '--to', `set-${to}`);
    const isReceiving = async (): Promise<boolean> =>
      (await (await cluster().leaderOf(to - 1)).status()).replicaSet?.buckets.counts.receiving ===
      1;
    await waitUntil('the copy has begun', isReceiving, 5000, 1);
    await source.crash();
    await sleep(3000);
    source.start();
    const answer = await moving;
    assert.match(answer.problems, /no leader/);
    assert.match(outputOf(answer), new RegExp(`is on set-${to}, and pinned`));
    assert.equal((await groupOf(cluster())).replicaSets[to - 1]?.pinned, 1);
    outputOf(await rebalance('unpin'));
    outputOf(await rebalance('resume'));
  });

  it('says when that key has outgrown every storage, and how to find it', async () => {
    const batch = { engine: 'memory', customer: WHALE, rows: 10, noteBytes: 50_000 };
    for (let from = 120; from < 240; from += 10)
      await call(cluster(), 'record', { ...batch, from });
    await sleep(40_000);
    const output = outputOf(await rebalance('status'));
    assert.match(output, /^State +at rest, but uneven$/m);
    assert.match(
      output,
      new RegExp(`bucket ${WHALE_BUCKET} has 5\\d% .* too large .* "tonearm top"`),
    );
  });
});

describeSimulated('one key with a third of the bytes on disk', () => {
  oneLargeKey(start(), { ...OPTIONS, measure: 'disk', noteBytes: 50_000, pauseMs: 5000 });
});

describeSimulated('one key with a third of the load', () => {
  const cluster = start();
  let undo: () => void;
  // Calls take no simulated time.
  before(() => {
    undo = wrap(
      BucketLoads.prototype,
      'add',
      (add) =>
        function (this: BucketLoads, id) {
          add.call(this, id, 10);
        },
    );
  });
  after(() => undo());

  oneLargeKey(cluster, { ...OPTIONS, measure: 'load', noteBytes: 10, pauseMs: 150 });

  it('ignores a burst of a minute, and follows a skew that lasts', async () => {
    const owners = await ownersOf(cluster());
    const most = owners.toSorted((a, b) => b.length - a.length)[0]!;
    const keys = Array.from({ length: 60 }, (_, at) => `customer-${at}`).filter((key) =>
      most.includes(bucketIdStrCrc32(key, BUCKETS)),
    );
    const keepBusy = async (seconds: number): Promise<void> => {
      for (let turn = 0; turn < 2 * seconds; turn++) {
        const customer = keys[turn % keys.length];
        await call(cluster(), 'record', {
          engine: 'memory',
          customer,
          from: 0,
          rows: 1,
          noteBytes: 1,
        });
        await sleep(500);
      }
    };
    await keepBusy(60);
    await sleep(200_000);
    assert.deepEqual(await ownersOf(cluster()), owners);
    await keepBusy(300);
    await awaitRest(cluster());
    const loads = (await groupOf(cluster())).replicaSets.map(
      ({ runMsPerSecond }) => runMsPerSecond!,
    );
    assert.ok(Math.max(...loads) < 0.45 * loads.reduce((a, b) => a + b), loads.join());
  });
});
