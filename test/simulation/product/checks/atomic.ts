/**
 * Atomic: mutations across keys conserve money, keep names unique, are serializable, take effect once, and leave no lock,
 * also in a restored cluster. Every `queryAll` sees each of them whole. Mode `eventual` rejects steps, so it runs without the bank.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { planRestore } from '@tonearm/runtime/internal/data';
import { STEP_MS, TIMEOUT_SHARE } from '../../../../runtime/src/functions/steps/core/limits.ts';
import {
  DECISION_SPACE,
  INTENT_SPACE,
} from '../../../../runtime/src/storage/core/buckets/lock-spaces.ts';
import { awaitSettled } from '../../../lifecycle/checks/settled.ts';
import { rangesOf } from '../../../lifecycle/destination.ts';
import {
  CLIENT_TIMEOUT_MS,
  isoTime,
  messageOf,
  STATUS_LAG_MS,
  untilPasses,
} from '../../../lifecycle/patience.ts';
import { PRECISION_MS } from '../../../lifecycle/steps/restore.ts';
import { settleOrphans } from '../bank/orphans.ts';
import { isRead } from '../bank/programs.ts';
import { restoredBooks } from '../bank/restored-books.ts';
import type { bank } from '../bank/role.ts';
import { requireBalanced, requireSerial } from '../bank/serial.ts';
import { type Sent, Tellers } from '../bank/tellers.ts';
import type { Caller } from '../clients/calls.ts';
import type { Check, Run, Settings } from '../run.ts';
import { countOf, hadWrongClock, membersOf } from './truth.ts';

/** A deadlock would last until a step's wait times out. */
const DEADLOCK_MS = TIMEOUT_SHARE * STEP_MS;
/** A connection may still be slow after a fault, and a settled cluster may move a leader. */
const CROSSINGS = 4;
const PERSON_MS = 3000;

/** Each round is restored to this many moments just after a commit across replica sets. */
const RESTORES = 6;
/** A replica set dates its WAL every 50 ms, so at such times one cut may have a commit that another lacks. */
const AFTER_COMMIT_MS = [12, 25, 38];

export function hasBank({ mode }: Settings): boolean {
  return mode !== 'eventual';
}

export class Atomic implements Check {
  readonly name = 'Atomic';
  readonly #run: Run;
  readonly #guard: (work: Promise<unknown>) => Promise<void>;
  readonly #rounds: Tellers[] = [];
  #tellers: Tellers | undefined;
  #hasSpannedSets = false;
  #isRestored = false;

  constructor(run: Run, guard: (work: Promise<unknown>) => Promise<void>) {
    this.#run = run;
    this.#guard = guard;
  }

  /** Call it before each item of the script, with the number of storage replica sets after it. */
  expectSets(count: number): void {
    this.#hasSpannedSets ||= Math.max(count, this.#run.settings.sets) > 1;
    if (this.#run.lifecycle.workload.mayLoseWrites) this.allowLoss(Date.now());
  }

  /** Starts the clients, unless they run already. */
  start(callers: readonly Caller[]): void {
    if (this.#tellers !== undefined || !hasBank(this.#run.settings)) return;
    this.#tellers = new Tellers(this.#run, this.#rounds.length, this.#guard);
    this.#rounds.push(this.#tellers);
    if (this.#run.lifecycle.workload.mayLoseWrites) this.allowLoss(Date.now());
    this.#tellers.start(callers);
  }

  rush(): void {
    this.#tellers?.rush();
  }

  /** One replica set loses only the end of its WAL. Among several, a loss can take half of a mutation. */
  allowLoss(sinceMs: number): void {
    for (const round of this.#rounds) {
      // A job may run long after its order, but not after the next round has begun.
      const next = this.#rounds[this.#rounds.indexOf(round) + 1];
      if ((next?.sent[0]?.sentMs ?? Infinity) < sinceMs || round.promised === 'nothing') continue;
      round.promised = this.#hasSpannedSets ? 'nothing' : 'balanced books';
    }
  }

  /** Call it after a restore of the whole cluster. The restore of a backup has no time. */
  restored(atMs: number | undefined): void {
    this.#isRestored = true;
    for (const { sent } of this.#rounds)
      sent.splice(0, Infinity, ...sent.flatMap((one) => afterRestore(one, atMs)));
  }

  async watch(): Promise<void> {
    const run = this.#run;
    while (hasBank(run.settings) && !run.signal.aborted) {
      await settleOrphans(run);
      await run.time.root.clock.sleep(PERSON_MS);
    }
  }

  async interrupt(): Promise<void> {
    await this.#tellers?.stop();
    this.#tellers = undefined;
  }

  async recover(): Promise<void> {
    const { lifecycle } = this.#run;
    const tellers = this.#tellers;
    if (tellers === undefined || lifecycle.shape.isStalled) return;
    await awaitSettled(lifecycle);
    await this.interrupt();
    await this.#awaitNoLocks();
    const caller = await this.#caller();
    await tellers.repeat(caller);
    assert.ok(
      await tellers.send(caller, 'sweep'),
      'A settled cluster makes no progress: a transfer fails.',
    );
    await this.#requireNoDeadlock(tellers, caller);
  }

  /** Safe has waited for the jobs. */
  async verify(): Promise<void> {
    const { lifecycle, time } = this.#run;
    if (this.#rounds.length === 0 || lifecycle.shape.isStalled) return;
    const caller = await this.#caller();
    const rounds = this.#rounds.filter(({ promised }) => promised !== 'nothing');
    for (const { surveys, promised } of rounds)
      surveys.verify({ mayLackOrders: promised !== 'everything' });
    for (const round of this.#isRestored ? rounds : []) {
      assert.ok(
        await round.send(caller, 'audit'),
        'A restored cluster makes no progress: an audit fails.',
      );
      this.#run.reach('the books of a restored cluster are audited');
    }
    this.#isRestored = false;
    await this.#awaitNoLocks();
    const books = await caller.client
      .role<typeof bank>('bank')
      .books(undefined, { timeoutMs: CLIENT_TIMEOUT_MS });
    for (const round of rounds) {
      const own = round.ownOf(books);
      requireBalanced(own);
      if (round.promised !== 'everything') continue;
      requireSerial(own, round.sent);
      time.count('serial histories');
    }
    await this.#restoreBusyMoments();
  }

  /** A script's own restores rarely meet a mutation halfway. The manual needs right clocks for cuts that fit together. */
  async #restoreBusyMoments(): Promise<void> {
    const run = this.#run;
    const { destination, cluster } = run.lifecycle;
    const [round, random] = [this.#rounds.at(-1), run.time.random('restores')];
    const moments =
      round?.commitsMs.splice(0).flatMap((atMs) => AFTER_COMMIT_MS.map((ms) => atMs + ms)) ?? [];
    if (round?.promised !== 'everything' || moments.length === 0 || hadWrongClock(run)) return;
    const ranges = rangesOf(await destination.list(), cluster.uuid);
    const listed = moments.filter((atMs) =>
      ranges.some(({ fromMs, toMs }) => fromMs <= atMs && atMs <= toMs),
    );
    while (listed.length > RESTORES) listed.splice(random.integer(listed.length), 1);
    const archive = await destination.open();
    for (const atMs of listed) {
      const time = isoTime(atMs);
      try {
        const books = await restoredBooks(
          archive,
          await planRestore(archive, { time, cluster: cluster.uuid }),
        );
        if (books.intents > 0) run.reach('a restore has an intent');
        requireBalanced(round.ownOf(books));
        requireSerial(
          round.ownOf(books),
          round.sent.flatMap((one) => afterRestore(one, atMs)),
        );
      } catch (error) {
        assert.fail(`A restore to ${time}: ${messageOf(error)}`);
      }
      run.time.count('restores of busy moments');
    }
  }

  async #caller(): Promise<Caller> {
    return {
      name: 'final',
      client: await this.#run.lifecycle.cluster.client(),
      timeoutMs: CLIENT_TIMEOUT_MS,
    };
  }

  async #requireNoDeadlock(tellers: Tellers, caller: Caller): Promise<void> {
    const { time } = this.#run;
    for (let left = CROSSINGS; left > 0; left--) {
      const startMs = time.nowMs;
      if ((await tellers.cross(caller)) && time.nowMs - startMs < DEADLOCK_MS) return;
      await sleep(STEP_MS);
    }
    assert.fail(
      'A settled cluster makes no progress: two mutations wait for each other until one times out.',
    );
  }

  #awaitNoLocks(): Promise<void> {
    const requireNone = (): void => {
      for (const member of membersOf(this.#run))
        for (const space of [INTENT_SPACE, DECISION_SPACE])
          assert.ok(countOf(member, space) === 0, `${member.pod} has rows in ${space}.`);
    };
    return untilPasses('every lock to end', requireNone, STATUS_LAG_MS);
  }
}

/** Returns what a restored cluster must show of an order. A read may have seen writes that it lacks. */
function afterRestore(one: Sent, atMs: number | undefined): readonly Sent[] {
  if (isRead(one.order)) return [];
  if (atMs !== undefined && one.sentMs > atMs) return [{ ...one, outcome: 'refused' }];
  // A job may not have run yet.
  const isKept =
    atMs !== undefined &&
    one.isJob !== true &&
    (one.acknowledgedMs ?? Infinity) < atMs - PRECISION_MS;
  return [isKept || one.outcome === 'refused' ? one : { ...one, outcome: 'unknown' }];
}
