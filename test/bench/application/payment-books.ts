/** Makes random payments, and knows the balance that the confirmed ones have left in every wallet. */
import assert from 'node:assert/strict';
import type { Pay, Payment, Wallet } from '../targets/banks.ts';
import { BALANCE } from '../targets/shop-store.ts';

/** The check tries every combination of the unknown outcomes. */
const UNKNOWN_MAX = 16;

export class PaymentBooks {
  readonly #unknown: Payment[] = [];
  readonly #balances: Map<string, number>;

  constructor(customers: number) {
    assert.ok(customers >= 2, 'A payment needs two customers, so --rows must be at least 2.');
    const names = Array.from({ length: customers }, (_, at) => `customer-${at + 1}`);
    this.#balances = new Map(names.map((name) => [name, BALANCE]));
  }

  /** The amounts differ, so that a lost payment and a repeated one are unlikely to cancel out. */
  async payAtRandom(pay: Pay): Promise<void> {
    const { size } = this.#balances;
    const sender = below(size);
    const recipient = (sender + 1 + below(size - 1)) % size;
    const [from, to] = [`customer-${sender + 1}`, `customer-${recipient + 1}`];
    const amount = 1 + below(100);
    const payment = { from, to, amount };
    try {
      await pay(payment);
    } catch (error) {
      if ((error as { readonly code?: string }).code === 'OUTCOME_UNKNOWN')
        this.#unknown.push(payment);
      throw error;
    }
    book(this.#balances, payment, 1);
  }

  /**
   * Throws unless each wallet has exactly its balance. A payment whose outcome is unknown may count wholly or not at all.
   * No payment may be in flight.
   */
  check(wallets: readonly Wallet[]): void {
    const { length } = this.#unknown;
    assert.ok(length <= UNKNOWN_MAX, `${length} unknown outcomes are too many to check the books.`);
    const stored = new Map(wallets.map(({ customer_id, balance }) => [customer_id, balance]));
    const balances = new Map(this.#balances);
    const wrong = (): readonly string[] =>
      [...balances].flatMap(([name, balance]) =>
        stored.get(name) === balance ? [] : `${name} has ${stored.get(name)} instead of ${balance}`,
      );
    const fits = ([payment, ...others]: readonly Payment[]): boolean => {
      if (payment === undefined) return wrong().length === 0;
      if (fits(others)) return true;
      book(balances, payment, 1);
      if (fits(others)) return true;
      book(balances, payment, -1);
      return false;
    };
    if (fits(this.#unknown)) return;
    throw new Error(`${wrong().length} wallets are wrong: ${wrong().slice(0, 10).join(', ')}.`);
  }
}

function book(balances: Map<string, number>, { from, to, amount }: Payment, sign: 1 | -1): void {
  balances.set(from, balances.get(from)! - sign * amount);
  balances.set(to, balances.get(to)! + sign * amount);
}

function below(limit: number): number {
  return Math.floor(Math.random() * limit);
}
