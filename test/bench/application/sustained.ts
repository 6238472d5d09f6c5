/**
 * Sends the shop's deposits at full speed for minutes, through a router to a leader with one follower. The memory
 * settings and timeouts are the defaults, so the run shows whether anything fills up.
 *
 * Half of the callers use the TypeScript client and half call as a connector does, because their receipts are released
 * in different ways.
 */
import assert from 'node:assert/strict';
import { connect } from '@tonearm/runtime/client';
import type { shop } from '../../../examples/shop/roles/shop.ts';
import { COOKIE } from '../../support/clusters/local-instance.ts';
import { buildComparison, type Goal, type SuiteResult, type Unit } from '../comparison.ts';
import type { Session } from '../session.ts';
import { BALANCE } from '../targets/shop-store.ts';
import { startShopCluster } from '../targets/shops.ts';

const CALLERS = 256;
const WARM_UP_SECONDS = 3;

type Deposit = (input: { customer_id: string; amount: number }) => Promise<unknown>;

class Load {
  /** The deposits that succeeded in each second. The last item has those that ended after the run's time. */
  readonly perSecond: number[];
  readonly thirds = [0, 0, 0, 0];
  readonly errors = new Map<string, number>();
  /** The longest time in which no deposit succeeded. */
  pauseMs = 0;
  #sent = 0;
  readonly #seconds: number;
  readonly #startMs = performance.now();
  #lastMs = 0;

  constructor(seconds: number) {
    this.#seconds = seconds;
    this.perSecond = Array.from({ length: Math.ceil(seconds) + 1 }, () => 0);
  }

  async run(deposits: readonly Deposit[], customers: number): Promise<this> {
    const callers = Array.from({ length: CALLERS }, (_, at) =>
      this.#call(deposits[at % deposits.length]!, customers),
    );
    await Promise.all(callers);
    this.pauseMs = Math.max(this.pauseMs, this.#elapsedMs - this.#lastMs);
    return this;
  }

  get failed(): number {
    return [...this.errors.values()].reduce((sum, count) => sum + count, 0);
  }

  get succeeded(): number {
    return this.#sent - this.failed;
  }

  get #elapsedMs(): number {
    return performance.now() - this.#startMs;
  }

  async #call(deposit: Deposit, customers: number): Promise<void> {
    while (this.#elapsedMs < 1000 * this.#seconds) {
      try {
        await deposit({ customer_id: `customer-${1 + (this.#sent++ % customers)}`, amount: 1 });
        this.#countSuccess();
      } catch (error) {
        const { code = String(error) } = error as { readonly code?: string };
        this.errors.set(code, (this.errors.get(code) ?? 0) + 1);
      }
    }
  }

  #countSuccess(): void {
    const nowMs = this.#elapsedMs;
    this.pauseMs = Math.max(this.pauseMs, nowMs - this.#lastMs);
    this.#lastMs = nowMs;
    this.perSecond[Math.min(this.perSecond.length - 1, Math.floor(nowMs / 1000))]! += 1;
    this.thirds[Math.min(3, Math.floor((3 * nowMs) / 1000 / this.#seconds))]! += 1;
  }
}

export async function runSustained(session: Session): Promise<SuiteResult> {
  const { seconds, rows } = session.options;
  const { addresses } = await startShopCluster(session);
  await using client = await connect({ addresses, password: COOKIE });
  const store = client.role<typeof shop>('app.roles.shop');
  const deposits: Deposit[] = [
    (input) => store.deposit(input),
    (input) => client.call('app.roles.shop.deposit', [input]),
  ];
  const warmUp = await new Load(WARM_UP_SECONDS).run(deposits, rows);
  session.say(`deposits for ${seconds} s`);
  const load = await new Load(seconds).run(deposits, rows);
  for (const [code, count] of load.errors) session.note(`${count} deposits failed with ${code}.`);

  let deposited = 0;
  for (let number = 1; number <= rows; number++)
    deposited += (await store.account({ customer_id: `customer-${number}` })).balance - BALANCE;
  const unconfirmed = deposited - warmUp.succeeded - load.succeeded;
  assert.ok(
    unconfirmed >= 0 && unconfirmed <= warmUp.failed + load.failed,
    `The balances differ from the confirmed deposits by ${unconfirmed}.`,
  );
  return { comparisons: compare(load, seconds), samples: { perSecond: load.perSecond } };
}

function compare(load: Load, seconds: number): SuiteResult['comparisons'] {
  const [first = 0, , last = 0] = load.thirds.map((count) => count / (seconds / 3));
  const own = (title: string, unit: Unit, ours: number, most: number) => {
    const goal: Goal = { bound: 'at-most', value: most, of: 'ours' };
    return buildComparison({ id: title, title, against: '', unit, goal, ours: [ours], theirs: [] });
  };
  return [
    own('errors', 'count', load.failed, 0),
    own('longest pause', 'ms', load.pauseMs, 1000),
    buildComparison({
      ...{ id: 'rate', title: 'rate of the last third', against: 'first third' },
      unit: 'per-second',
      goal: { bound: 'at-least', value: 0.9, of: 'ratio' },
      ours: [last],
      theirs: [first],
    }),
  ];
}
