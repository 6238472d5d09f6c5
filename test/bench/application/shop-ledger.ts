/** Counts the checkouts that a shop has confirmed, and checks its accounts against them. */
import assert from 'node:assert/strict';
import { type Account, BALANCE, PRICE } from '../targets/shop-store.ts';

export class Ledger {
  readonly #name: string;
  /** The bounds on the number of stored orders. They differ only after checkouts whose responses nobody has read. */
  #least: number;
  #most: number;

  constructor(name: string, orders: number) {
    this.#name = name;
    this.#least = orders;
    this.#most = orders;
  }

  /** `abandoned` is the most checkouts that were still in flight when the load stopped. */
  record(confirmed: number, abandoned: number): void {
    this.#least += confirmed;
    this.#most += confirmed + abandoned;
  }

  /** Throws unless every customer has paid for exactly the stored orders, and their number fits the checkouts. */
  check(accounts: readonly Account[]): void {
    for (const { customer_id, balance, orders } of accounts) {
      const paid = BALANCE - balance;
      const message = `${this.#name}: ${customer_id} has paid ${paid} for ${orders} orders at ${PRICE} each.`;
      assert.ok(paid === orders * PRICE, message);
    }
    const stored = accounts.reduce((sum, { orders }) => sum + orders, 0);
    assert.ok(
      this.#least <= stored && stored <= this.#most,
      `${this.#name} stores ${stored} orders, but should have ${this.#least} to ${this.#most}.`,
    );
    // Abandoned checkouts that turn out to be stored must not hide a later loss.
    this.#least = stored;
  }
}
