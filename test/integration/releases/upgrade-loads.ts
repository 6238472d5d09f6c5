/** The work that clients do during an upgrade, and what it must add up to afterwards. */
import assert from 'node:assert/strict';
import type { Client } from '@tonearm/runtime/client';
import { drain } from '../../local/fixtures/releases/backlog.ts';
import { items } from '../../local/fixtures/releases/catalog/spaces.ts';
import { rowsAfter } from '../../local/fixtures/releases/history.ts';
import type { Shop } from '../../local/fixtures/releases/shop.ts';
import { catalogOf, itemsOf } from '../../local/fixtures/releases/stock.ts';
import {
  CUSTOMERS,
  type ShopEvent,
  shopOf,
  type Trade,
} from '../../local/fixtures/releases/trade.ts';
import { spaces } from '../../local/fixtures/stored-formats/rows.ts';
import { ignoring } from '../../support/wait-until.ts';
import { runPendingOrders } from './stock-checks.ts';
import {
  assertBacklog,
  assertNoGap,
  assertReceipts,
  assertTasks,
  awaitJobs,
  balancesOf,
  PENDING_JOBS,
  resumeJobs,
  SETTLED_BALANCE,
} from './trade-checks.ts';

export interface Load {
  /** Makes one write, and resolves with whether it succeeded. */
  readonly step: () => Promise<boolean>;
  readonly check: () => Promise<void>;
}

/** A call can end with these errors while a leader switches over, or the only router restarts. */
const RESTARTING =
  /\b(OUTCOME_UNKNOWN|PEER_UNREACHABLE|NOT_READY|NO_LEADER|NOT_LEADER|OVERLOADED)\b/;

export function rowLoad(client: Client): Load {
  const space = client.space(spaces[0]!);
  let written = 0;
  return {
    async step() {
      const id = 1000 + written;
      // A replace is idempotent, so the next step sends a failed row again.
      const row = { id, key: `new ${id}`, group: 'new', value: id };
      if ((await space.replace(row).catch(ignoring(RESTARTING))) === undefined) return false;
      written++;
      return true;
    },
    async check() {
      assert.equal(await space.len(), rowsAfter('last').length + written);
      // Deleting the rows leaves those of the release, which `assertState` counts.
      const ids = Array.from({ length: written }, (_, at) => 1000 + at);
      const deleted = await Promise.all(ids.map((id) => space.delete(`new ${id}`)));
      assert.deepEqual(
        deleted.map((row) => row?.id),
        ids,
      );
    },
  };
}

/** Each step writes a reference row and awaits its copies, or makes an order and awaits its job. No call may fail. */
export async function stockLoad(shop: Shop, client: Client): Promise<Load> {
  const catalog = catalogOf(client);
  const item = itemsOf(1)[0]!;
  const { sku } = item;
  const timeoutMs = 180_000;
  let steps = 0;
  await runPendingOrders(shop, client);
  return {
    async step() {
      const rate = { currency: 'load', cents: ++steps };
      if (steps % 2 === 0) {
        await catalog.order({ sku, count: 1 }, { waitFor: 'mutationJobs', timeoutMs });
      } else {
        await catalog.setRate(rate, { waitFor: 'copies', timeoutMs });
        assert.deepEqual((await catalog.ratesAt({ sku }, { timeoutMs })).at(-1), rate);
      }
      return true;
    },
    async check() {
      const space = client.space(items);
      assert.deepEqual(await space.get(sku), { ...item, stock: Math.floor(steps / 2) });
      await space.replace(item);
    },
  };
}

/** Each step makes a transfer, which a job completes, and consumes the stream. No transfer may fail. */
export async function tradeLoad(shop: Shop, client: Client, trade: Trade): Promise<Load> {
  const balances = CUSTOMERS.map(() => SETTLED_BALANCE);
  const events: ShopEvent[] = [];
  let transfers = 0;
  const consume = async (): Promise<void> => {
    const batch = await client.stream('mirror').read({ leaseMs: 5000 });
    events.push(...(batch?.events ?? []));
    await batch?.acknowledge();
  };
  await resumeJobs(shop);
  return {
    async step() {
      const amount = ++transfers;
      const [from, to] = [amount % CUSTOMERS.length, (3 * amount + 1) % CUSTOMERS.length];
      const payment = { from: CUSTOMERS[from]!, to: CUSTOMERS[to]!, amount };
      await shopOf(client).transfer(payment, { timeoutMs: 180_000 });
      balances[from]! -= amount;
      balances[to]! += amount;
      await consume().catch(ignoring(RESTARTING));
      return true;
    },
    async check() {
      const stored = trade.backlog.length + PENDING_JOBS;
      assert.ok(
        events.length > stored + transfers,
        'Jobs or events waited for the end of the rollout.',
      );
      await awaitJobs(shop);
      await assertReceipts(client, trade);
      assert.deepEqual(await balancesOf(client), balances);
      events.push(...(await drain(shop, client)));
      // A batch is delivered again if its acknowledgement is lost.
      const distinct = new Map(events.map((event) => [event.id, event]));
      assertBacklog([...distinct.values()], trade);
      assertNoGap([...trade.delivered, ...distinct.values()]);
      assert.equal(distinct.size, stored + 2 * transfers);
      await assertTasks(client, trade);
    },
  };
}
