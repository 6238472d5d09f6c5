/**
 * Reads the books with a `queryAll` while orders run. A loss of writes may be accepted only after a read has shown it, so
 * the reads are judged at the end of the round.
 */
import assert from 'node:assert/strict';
import { messageOf } from '../../../lifecycle/patience.ts';
import { type Caller, outcomeOf } from '../clients/calls.ts';
import type { Run } from '../run.ts';
import type { Order } from './programs.ts';
import type { bank } from './role.ts';
import { type Books, nameOf, requireBalanced } from './serial.ts';

interface Survey {
  readonly books: Books;
  /** The orders that were known to have committed before the read began. */
  readonly committed: readonly Order[];
  readonly name: string;
}

/** A read that takes this long has met a fault. */
const SLOW_MS = 300;

export class Surveys {
  readonly #run: Run;
  readonly #ownOf: (books: Books) => Books;
  readonly #surveys: Survey[] = [];

  constructor(run: Run, ownOf: (books: Books) => Books) {
    this.#run = run;
    this.#ownOf = ownOf;
  }

  async take({ client, timeoutMs, name }: Caller, committed: readonly Order[]): Promise<void> {
    const { time } = this.#run;
    const sinceMs = time.nowMs;
    const outcome = await outcomeOf(
      client.role<typeof bank>('bank').books(undefined, { timeoutMs }),
    );
    time.count(
      outcome.kind === 'answered' ? 'surveys of the books' : 'failed surveys of the books',
    );
    if (outcome.kind !== 'answered') return;
    if (time.nowMs - sinceMs >= SLOW_MS) this.#run.reach('a queryAll outlasts a fault');
    const books = this.#ownOf(outcome.answer);
    this.#surveys.push({
      books,
      committed,
      name: `of client ${name} at ${Math.round(sinceMs)} ms`,
    });
  }

  /** Judges the reads since the last call. */
  verify({ mayLackOrders }: { readonly mayLackOrders: boolean }): void {
    for (const { books, committed, name } of this.#surveys.splice(0)) {
      try {
        requireBalanced(books);
      } catch (error) {
        assert.fail(`A queryAll ${name}: ${messageOf(error)}`);
      }
      const written = new Set(books.entries.map(({ order }) => order));
      const missing = mayLackOrders ? [] : committed.filter(({ id }) => !written.has(id));
      assert.ok(
        missing.length === 0,
        `A queryAll ${name} lacks ${missing.map(nameOf).join(', ')}.`,
      );
    }
  }
}
