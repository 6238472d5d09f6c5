/** Tests a cluster that grows from two storages to three under writes, while one key has a third of its bytes or load. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  type BalancedGroup,
  bucketMapSchema,
  rebalancerOverviewSchema,
} from '@tonearm/runtime/internal/contract';
import { bucketIdStrCrc32 } from '../../../../runtime/src/sharding/core/bucket-id.ts';
import { bodyOf } from '../../../../runtime/src/testing/admin-request.ts';
import type { LocalCluster } from '../../../support/clusters/local-cluster.ts';
import type { SharedCluster } from '../../../support/clusters/shared-cluster.ts';
import { waitUntil } from '../../../support/wait-until.ts';
import { bucketsOf } from '../../../support/workloads/ledger-writer.ts';

export interface LargeKeyOptions {
  readonly measure: 'memory' | 'disk' | 'load';
  readonly bucketCount: number;
  readonly members: number;
  /** The customers beside the large one, and the rows of each. */
  readonly customers: number;
  readonly rows: number;
  readonly noteBytes: number;
  readonly pauseMs: number;
  readonly effort: number;
}

export const WHALE = 'whale';
const REST_MS = 300_000;
const PATIENCE_MS = 300_000;
const BATCH_BYTES = 200_000;

export async function call(cluster: LocalCluster, fn: string, input: unknown): Promise<unknown> {
  const url = `/functions/app.roles.storage/${fn}`;
  return bodyOf(await cluster.router.request('POST', url, input, 60_000));
}

export async function groupOf({ router }: LocalCluster): Promise<BalancedGroup> {
  const overview = bodyOf(await router.request('GET', '/admin/rebalancer'));
  return rebalancerOverviewSchema.parse(overview).groups[0]!;
}

export async function ownersOf({ router, storages }: LocalCluster): Promise<number[][]> {
  const map = bucketMapSchema.parse(bodyOf(await router.request('GET', '/admin/rebalancer/map')));
  return storages.map((_, at) => bucketsOf(map, `set-${at + 1}`));
}

export async function awaitRest(cluster: LocalCluster): Promise<void> {
  const isAtRest = async (): Promise<boolean> => {
    const { view } = await groupOf(cluster);
    const { config } = await cluster.router.status();
    return view?.state === 'balanced' && view.configVersion === config.version;
  };
  await waitUntil('the rebalancer is at rest', isAtRest, PATIENCE_MS, 200);
}

export function oneLargeKey(shared: SharedCluster, options: LargeKeyOptions): void {
  const { measure, bucketCount, customers, rows, noteBytes, pauseMs, effort } = options;
  const engine = measure === 'disk' ? 'disk' : 'memory';
  const others = Array.from({ length: customers }, (_, at) => `customer-${at}`);
  const whaleRows = measure === 'load' ? rows : (customers * rows) / 2;

  async function fill(cluster: LocalCluster, customer: string, all: number): Promise<void> {
    const most = Math.min(2000, Math.ceil(BATCH_BYTES / noteBytes));
    for (let from = 0; from < all; from += most) {
      const batch = { engine, customer, from, rows: Math.min(most, all - from), noteBytes };
      await call(cluster, 'record', batch);
    }
  }

  /** Every third call is for the large key. Returns the errors. */
  async function write(cluster: LocalCluster, signal: AbortSignal, done: { calls: number }) {
    const errors: unknown[] = [];
    for (; !signal.aborted; done.calls++) {
      const turn = done.calls;
      const customer = turn % 3 === 0 ? WHALE : others[(turn - Math.ceil(turn / 3)) % customers];
      const input = { engine, customer, from: turn % rows, rows: 1, noteBytes, effort };
      await call(cluster, 'record', input).catch((error: unknown) => errors.push(error));
      await sleep(pauseMs);
    }
    return errors;
  }

  it(`gives no storage more than 40% of the ${measure}, fails no mutation, and then rests`, async (t) => {
    const cluster = shared();
    if (measure === 'load') {
      const balance = { rebalancer_balance: 'load' };
      bodyOf(await cluster.router.request('PATCH', '/admin/vshard-groups/default', balance));
    }
    await fill(cluster, WHALE, whaleRows);
    for (const customer of others) await fill(cluster, customer, rows);
    const [ended, done] = [new AbortController(), { calls: 0 }];
    const writing = write(cluster, ended.signal, done);
    try {
      if (measure === 'load') await sleep(70_000);
      await cluster.addStorage(options.members);
      const beganMs = performance.now();
      await awaitRest(cluster);
      t.diagnostic(`The buckets moved in ${Math.round(performance.now() - beganMs)} ms.`);
      const owners = await ownersOf(cluster);
      // The parts follow from the keys, and not from what the storages have measured.
      const parts = owners.map((ids) => {
        const isHere = (key: string): boolean => ids.includes(bucketIdStrCrc32(key, bucketCount));
        return Number(isHere(WHALE)) / 3 + (others.filter(isHere).length / customers) * (2 / 3);
      });
      t.diagnostic(`The storages have ${parts.map((part) => part.toFixed(3)).join(', ')}.`);
      assert.ok(Math.max(...parts) <= 0.4, parts.join());
      for (let waitedMs = 0; waitedMs < REST_MS; waitedMs += 5000) {
        await sleep(5000);
        assert.deepEqual(await ownersOf(cluster), owners, `Buckets moved after ${waitedMs} ms.`);
      }
    } finally {
      ended.abort();
    }
    assert.deepEqual(await writing, []);
    t.diagnostic(`${done.calls} mutations succeeded.`);
    assert.equal(await call(cluster, 'counts', engine), whaleRows + customers * rows);
  });
}
