/**
 * Appends to the contended lists, and repeats the appends that have an idempotency key. A repeat belongs to the operation
 * that it repeats: it ends one whose outcome was unknown, and must otherwise return the first result.
 */
import assert from 'node:assert/strict';
import type { Outcome } from '../../../linearizability/history.ts';
import type { Run } from '../run.ts';
import { type Caller, type Calls, type Entry, sendAppend } from './calls.ts';

/** The replica set that has a key, and its leader's term. */
export interface Owner {
  readonly set: string;
  readonly term: number;
}

interface AppendsOptions {
  readonly calls: Calls;
  readonly ownerOf: (id: number) => Owner | undefined;
  readonly onAcknowledged: (id: number, length: number, sentMs: number) => void;
}

interface Append extends Entry {
  readonly isKeyed: boolean;
  readonly caller: string;
  readonly sentMs: number;
  readonly end: (outcome: Outcome<null>) => void;
  /** The result, which is the length of the list with this value at its end. */
  length?: number;
  owner?: Owner | undefined;
}

/** Idempotency keys expire, so a long run repeats only recent ones. */
const REPEATED_FOR_MS = 3_600_000;

export class Appends {
  readonly #run: Run;
  readonly #options: AppendsOptions;
  /** The appends of this round that may have taken effect, and whose first call has ended. */
  #ended: Append[] = [];
  #repeatable: Append[] = [];
  /** The appends whose error had the effect `none`. They are kept for good, because a delayed attempt may arrive in a later round. */
  readonly #withoutEffect: Entry[] = [];

  constructor(run: Run, options: AppendsOptions) {
    this.#run = run;
    this.#options = options;
  }

  async send(caller: Caller, entry: Entry, isKeyed: boolean): Promise<void> {
    const { id, value } = entry;
    const end = this.#options.calls.lists.invoke(caller.name, String(id), {
      kind: 'append',
      value,
    });
    const append = { ...entry, isKeyed, caller: caller.name, sentMs: this.#run.time.nowMs, end };
    const outcome = await sendAppend(caller, entry, isKeyed);
    if (outcome.kind === 'refused') {
      end(outcome);
      this.#withoutEffect.push(entry);
      return;
    }
    if (outcome.kind === 'answered') this.#acknowledge(append, outcome.answer);
    this.#ended.push(append);
    if (isKeyed) this.#repeatable.push(append);
  }

  /** Repeats one append: the newest of unknown outcome if there is one, and otherwise any. */
  async repeatOne(caller: Caller): Promise<void> {
    const random = this.#run.time.random('repeats');
    const unknown = this.#repeatable.findLast(({ length }) => length === undefined);
    if (unknown !== undefined && random.chance(0.5)) await this.#repeat(caller, unknown);
    else if (this.#repeatable.length > 0) await this.#repeat(caller, random.pick(this.#repeatable));
  }

  /** In a calm cluster, repeats every append of unknown outcome, and a sample of the others. */
  async repeatMany(caller: Caller, sample: number): Promise<void> {
    const { time } = this.#run;
    this.#repeatable = this.#repeatable.filter(
      ({ sentMs }) => time.nowMs - sentMs < REPEATED_FOR_MS,
    );
    const share = sample / this.#repeatable.length;
    const chosen = this.#repeatable.filter(
      ({ length }) => length === undefined || time.random('repeats').chance(share),
    );
    for (const append of chosen) await this.#repeat(caller, append);
  }

  /** Requires that the final lists agree with each result and each error, and ends the round. */
  conclude(lists: ReadonlyMap<number, readonly number[]>): void {
    for (const { id, value } of this.#withoutEffect)
      assert.ok(
        lists.get(id)?.includes(value) !== true,
        `Appending ${value} to list ${id} failed with the effect "none", but the list has that value.`,
      );
    for (const { id, value, length } of this.#ended.splice(0)) {
      const list = lists.get(id) ?? [];
      if (length === undefined)
        this.#run.reach(
          `a write of unknown outcome took ${list.includes(value) ? '' : 'no '}effect`,
        );
      else
        assert.ok(
          list[length - 1] === value,
          `Appending ${value} to list ${id} returned the length ${length}, but the list is [${list.join(' ')}].`,
        );
    }
  }

  /** Call it when rows or receipts may have been lost, because a repeat would then run again. */
  forget(): void {
    this.#ended = [];
    this.#repeatable = [];
  }

  #acknowledge(append: Append, length: number): void {
    append.length = length;
    append.owner = this.#options.ownerOf(append.id);
    append.end({ kind: 'answered', answer: null });
    this.#options.onAcknowledged(append.id, length, append.sentMs);
  }

  async #repeat(caller: Caller, append: Append): Promise<void> {
    const run = this.#run;
    const { id, value } = append;
    const outcome = await sendAppend(caller, { id, value }, true);
    if (outcome.kind !== 'answered' || run.lifecycle.workload.mayLoseWrites) return;
    if (append.length === undefined) {
      if (caller.name !== append.caller)
        run.reach('a repeat at another router settles an unknown outcome');
      this.#acknowledge(append, outcome.answer);
      return;
    }
    assert.ok(
      outcome.answer === append.length,
      `A repeat changed list ${id}: appending ${value} returned ${append.length} at first, and now ${outcome.answer}.`,
    );
    const [then, now] = [append.owner, this.#options.ownerOf(id)];
    if (then === undefined || now === undefined) return;
    if (then.set !== now.set) run.reach('a repeat is answered from its receipt after a move');
    else if (then.term !== now.term)
      run.reach('a repeat is answered from its receipt after a failover');
  }
}
