/**
 * Compares the copies of a replica set, on its leader.
 *
 * A slow background pass only detects a difference. A full comparison then reads all rows quickly, and only its result
 * leads to a verdict or ends the issue. A member that is unavailable or behind is left out, and is
 * never said to differ. The slices that differ are followed until they agree, which may leave a lasting doubt.
 *
 * - A slice that differs is compared again, bucket by bucket.
 * - Before a rebuild, the leader takes a snapshot, so that the new copy gets the rows that were compared.
 * - Every member keeps a finding in `differences.json`. A verdict is kept only in memory, and ends when its member
 *   reloads its rows.
 * - Slices that differ are compared every 3 s. Their agreement leaves a doubt, unless a verdict kept the leader, or the
 *   bucket's rows in that slice are unchanged and the other copies were reloaded without a join. Members merge
 *   `doubts.json` by ID.
 * - A member has a vote if it applied the WAL from its first row, or agreed in a whole pass with all members or a
 *   majority that has votes. `standing-file.ts` stores that vote.
 */
import type { ChosenCopy, Verification } from '../../contract/admin/verify.ts';
import { type RaisedIssue, raise } from '../../contract/issues/issue-codes.ts';
import { Condition } from '../../foundation/async/condition.ts';
import { within } from '../../foundation/async/within.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { serve } from '../../net/peer-method.ts';
import { type InternalHandlers, mergeHandlers } from '../../net/peers.ts';
import { pendingReseed } from '../../storage/snapshot/snapshot-switch.ts';
import { Containment } from './containment.ts';
import { describeDifferences, describeOutlook } from './core/describe.ts';
import {
  confirmsCopies,
  type Groups,
  nextFinding,
  remainderOf,
  verdictOfChoice,
  verdictOfMajority,
  withoutVotes,
} from './core/judge.ts';
import type { Cursor, Doubt } from './core/messages.ts';
import { START, skipGrowth } from './core/plan-slice.ts';
import { memberHandlers } from './member.ts';
import { Notebook } from './notebook.ts';
import type { CompareOptions } from './options.ts';
import { verifyMethods } from './peer-methods.ts';
import { type Review, reviewDisputes } from './review.ts';
import { Round } from './round.ts';
import { Verdicts } from './verdicts.ts';
import { VerifyRun } from './verify-run.ts';

/** With `SLICE_BYTES`, this pause lets the background pass cover about 14 GiB a day. */
const SLICE_PAUSE_MS = 750;
/** A member that has returned takes part after at most this many slices. */
const SLICES_PER_ROUND = 40;
/** While rows are in doubt, a new member must learn of that before the old ones are replaced. */
const SLICES_PER_ROUND_IN_DOUBT = 4;
/** The pause after the last row, or while there is nobody to compare with. */
const REST_MS = 15_000;
/** The pause between rounds while there is a finding or a doubt. */
const WATCH_MS = 3000;
/** While the same copies take part, a full comparison is repeated after this many times its duration. */
const REPEAT_FACTOR = 50;
/** A request that changes the doubts waits this long for the members to store them. */
const SPREAD_MS = 1000;

export class CompareService {
  readonly containment: Containment;
  readonly #options: CompareOptions;
  readonly #notebook: Notebook;
  readonly #verdicts: Verdicts;
  readonly #handlers: InternalHandlers;
  readonly #changes: Condition;
  #isWoken = false;
  #verification: VerifyRun | undefined;
  /** The term and the copies of the background pass, if these have taken part in it from the first row. */
  #passOf: string | undefined;
  /** The last full comparison. Its groups are empty unless it reached the last row. */
  #last: { readonly of: string; readonly groups: Groups; readonly untilMs: number } | undefined;

  constructor(options: CompareOptions) {
    this.#options = options;
    this.#notebook = new Notebook(options);
    this.containment = new Containment(options, this.#notebook);
    options.storage.copies.store.beforeJoin = () => this.#notebook.standing.join();
    this.#verdicts = new Verdicts(options);
    this.#changes = new Condition(options.clock);
    this.#handlers = mergeHandlers(memberHandlers(options, this.#notebook), [
      serve(verifyMethods.start, async () => this.#start()),
      serve(verifyMethods.status, async () => this.#status()),
      serve(verifyMethods.choose, ({ uuid }) => this.#choose(uuid)),
      serve(verifyMethods.dismiss, ({ ids }) => this.#dismiss(ids)),
      serve(verifyMethods.inherit, ({ doubts }) => this.#inherit(doubts).then(() => ({}))),
    ]);
  }

  /** Call it before the recovery, which carries out a put-back. */
  async open(): Promise<void> {
    await this.#notebook.load();
    const reseed = await pendingReseed(this.#options.disk);
    if (reseed?.details?.putBack !== undefined) await this.#notebook.standing.forget();
  }

  /** Call it once the rows are loaded. A copy whose WAL has the first row has never loaded a leader's snapshot. */
  loaded(): void {
    const { log, isComplete } = this.#options.storage.copies.store;
    if (log.first === 1 && isComplete) this.#notebook.standing.confirm();
  }

  /** Whether this member knows that the copies of its replica set differ, or that rows are in doubt since. */
  get isDisputed(): boolean {
    return this.#notebook.notes.finding !== null || this.#notebook.doubts.current.open.length > 0;
  }

  handlers(): InternalHandlers {
    return this.#handlers;
  }

  issues(): readonly RaisedIssue[] {
    const { finding } = this.#notebook.notes;
    const doubts = this.containment.issues();
    if (finding === null || this.#options.leadership.current().kind !== 'leader') return doubts;
    return [raise('critical', 'copies-differ', this.#explain()), ...doubts];
  }

  async run(signal: AbortSignal): Promise<void> {
    const { storage } = this.#options;
    const stopListening = storage.term.onWritableChange(() => this.#changes.notify());
    while (!signal.aborted) {
      if (!storage.isWritable) {
        await this.#changes.until(() => storage.isWritable || this.#isWoken, signal);
        // A new leader first serves the requests that have waited for it.
        await this.#pause(SLICE_PAUSE_MS);
      }
      this.#isWoken = false;
      await this.#pause(await this.#step());
    }
    stopListening();
  }

  /** Returns how long to pause afterwards. */
  async #step(): Promise<number> {
    const verification = this.#verification;
    if (verification !== undefined && verification.round === undefined)
      return this.#verify(verification);
    const { storage, storesData, signal } = this.#options;
    const hasFinding = (): boolean => this.#notebook.notes.finding !== null;
    if (!storage.isWritable || signal.aborted) return 0;
    if (!storesData() && !hasFinding()) return REST_MS;
    const round = await this.#greet();
    return hasFinding() ? this.#resolve(round) : this.#patrol(round);
  }

  async #patrol(round: Round): Promise<number> {
    const [slices, restMs] =
      this.containment.doubts.length > 0
        ? [SLICES_PER_ROUND_IN_DOUBT, WATCH_MS]
        : [SLICES_PER_ROUND, REST_MS];
    for (let left = slices; left > 0 && !this.#isWoken; left--) {
      if (!round.canCompare) return restMs;
      const isLast = await this.#continuePass(round);
      if (round.differences.length > 0) {
        this.#last = undefined;
        this.#passOf = undefined;
        await this.#record(round, false);
        return 0;
      }
      if (isLast && this.#passOf !== undefined) await this.#confirm(round);
      if (isLast) return restMs;
      await this.#pause(SLICE_PAUSE_MS);
    }
    return 0;
  }

  /** Compares the next slice of the background pass, and returns whether it was the last. */
  async #continuePass(round: Round): Promise<boolean> {
    const { cursor } = this.#notebook;
    const passOf = (): string => `${round.term} ${participantsOf(round)}`;
    if (cursor.space === START.space && cursor.after === null) this.#passOf = passOf();
    const next = await round.compare(cursor);
    this.#notebook.cursor = skipGrowth(next ?? START);
    const hasSkipped = this.#notebook.cursor !== (next ?? START);
    if (hasSkipped || this.#passOf !== passOf()) this.#passOf = undefined;
    return next === null;
  }

  /** Gives a vote to the copies that have agreed in all rows. */
  async #confirm({ copies, unproven }: Round): Promise<void> {
    const { members } = this.#options;
    const agreeing = copies.map(({ uuid }) => uuid);
    const all = members().map(({ uuid }) => uuid);
    if (this.#notebook.notes.finding !== null || !confirmsCopies(agreeing, unproven, all)) return;
    this.#notebook.confirmed = copies.map(({ id }) => id);
    if (unproven.length > 0) await this.#greet();
  }

  /** Returns whether every member took part, and all that differed still does. Only then may a verdict be carried out. */
  async #watch(round: Round): Promise<boolean> {
    const { disputes, isComplete, hasShrunk } = await this.#review(round, false);
    const { finding } = this.#notebook.notes;
    if (finding?.disputes !== undefined && round.isLeading)
      await this.#notebook.write(round.term, { finding: { ...finding, disputes } });
    if (hasShrunk && this.#last !== undefined) this.#last = { ...this.#last, untilMs: 0 };
    return isComplete && !hasShrunk;
  }

  async #review(round: Round, isWhole: boolean): Promise<Review> {
    const review = await reviewDisputes(round, this.#notebook.notes, {
      isWhole,
      enabled: this.#enabled(),
      giveWay: (work) => this.#giveWay(work),
    });
    await this.containment.doubt(review.doubted);
    return review;
  }

  /** Runs one comparison, and then leaves as much time to other work. */
  async #giveWay<T>(work: () => Promise<T>): Promise<T> {
    const { clock, signal } = this.#options;
    const beganMs = clock.monotonicMs();
    const result = await work();
    const pauseMs = Math.min(clock.monotonicMs() - beganMs, SLICE_PAUSE_MS);
    await this.#changes.until(() => false, signal, pauseMs);
    return result;
  }

  async #resolve(round: Round): Promise<number> {
    const isAsJudged = await this.#watch(round);
    const pending = remainderOf(this.#notebook.notes.verdict, round.copies);
    const isCurrent = this.#last?.of === participantsOf(round);
    const isOld = this.#options.clock.monotonicMs() >= (this.#last?.untilMs ?? 0);
    // A leader that has just taken over for a verdict acts on it first, because leadership may soon move back.
    if (pending !== null && isAsJudged)
      await this.#verdicts.advance(round, pending, this.#reason());
    if (!round.isLeading || (isCurrent && !isOld)) return WATCH_MS;
    if (!isCurrent) this.#last = undefined;
    await this.#compareAll(round);
    return WATCH_MS;
  }

  async #verify(verification: VerifyRun): Promise<number> {
    const round = await this.#greet();
    verification.round = round;
    const isWhole = await this.#compareAll(round);
    const { finding } = this.#notebook.notes;
    const doubts = this.containment.issues().map(({ message }) => message);
    verification.compared(round, isWhole, finding === null ? doubts : [this.#explain(), ...doubts]);
    return WATCH_MS;
  }

  /** Returns whether it reached the last row. It leaves at least half of the time to other work. */
  async #compareAll(round: Round): Promise<boolean> {
    const { clock } = this.#options;
    const [of, beganMs] = [participantsOf(round), clock.monotonicMs()];
    let cursor: Cursor | null = START;
    while (cursor !== null && round.canCompare) {
      const from: Cursor = cursor;
      cursor = await this.#giveWay(() => round.compare(from));
    }
    const isWhole = cursor === null;
    const hasLostNobody = isWhole && participantsOf(round) === of;
    const nowMs = clock.monotonicMs();
    const untilMs = nowMs + (hasLostNobody ? REPEAT_FACTOR : 1) * (nowMs - beganMs);
    const isAlone = this.#enabled().length === 1;
    if (isWhole || isAlone || round.differences.length > 0)
      await this.#record(round, isWhole || isAlone);
    this.#last = { of, groups: isWhole ? round.groups : [], untilMs };
    if (!isWhole) return false;
    await this.#judge(round);
    await this.#confirm(round);
    return true;
  }

  async #record(round: Round, isWhole: boolean): Promise<void> {
    const { events, logger, nameOf, storage } = this.#options;
    const { term, differences, copies, differing, unproven } = round;
    const { disputes } = await this.#review(round, isWhole);
    const before = this.#notebook.notes.finding;
    const compared = [...new Set([...copies.map(({ uuid }) => uuid), ...differing])];
    const next = nextFinding(before, { differences, compared }, this.#enabled());
    const open = next ?? (disputes.length > 0 ? before : null);
    const finding = open && withoutVotes({ ...open, disputes }, unproven);
    await this.#notebook.write(term, { finding, ...(finding === null && { verdict: null }) });
    if ((before === null) === (finding === null)) return;
    if (finding === null) {
      const message = `The members of replica set ${nameOf(storage.replicaSetUuid)} no longer differ.`;
      events.record({ kind: 'repair.copies-agree', message });
    } else {
      logger.error({ differences }, 'the copies of the replica set differ');
      events.record({ kind: 'repair.copies-differ', level: 'warning', message: this.#reason() });
    }
    await this.#greet();
  }

  async #judge({ term, groups, copies }: Round): Promise<void> {
    const { finding, verdict: before } = this.#notebook.notes;
    if (finding === null) return;
    const chosen = before?.isChosen === true ? remainderOf(before, copies) : null;
    const verdict = chosen ?? verdictOfMajority(groups, finding.voters, finding.copied);
    await this.#notebook.write(term, { verdict });
  }

  #start(): Verification {
    this.#requireLeader();
    if (this.#verification?.status.state !== 'running') {
      this.#verification = new VerifyRun(this.#options);
      this.#wake();
    }
    return this.#status();
  }

  #status(): Verification {
    if (this.#verification !== undefined) return this.#verification.status;
    const message = 'The current leader has not been asked to verify the replica set.';
    throw new ClusterError('STATE_FORBIDS', { message });
  }

  async #choose(uuid: string): Promise<ChosenCopy> {
    const { nameOf } = this.#options;
    this.#requireLeader();
    const { term, copies } = await this.#greet();
    const verdict = remainderOf(verdictOfChoice(this.#last?.groups ?? [], uuid), copies);
    if (verdict === null || this.#notebook.notes.finding === null) {
      throw new ClusterError('STATE_FORBIDS', {
        field: 'instance',
        message: `No running member is known to differ from ${nameOf(uuid)}, so nothing was changed. Run "tonearm verify" to compare them now.`,
      });
    }
    await this.#notebook.write(term, { verdict });
    await this.#greet();
    try {
      await this.#verdicts.giveWay(verdict, this.#options.makeLeader);
    } catch (error) {
      await this.#notebook.write(term, { verdict: null });
      await this.#greet();
      throw error;
    }
    this.#wake();
    return { rebuilding: verdict.rebuild.map((copy) => nameOf(copy.uuid)) };
  }

  async #dismiss(ids: readonly string[] | undefined): Promise<{ doubts: Doubt[] }> {
    this.#requireLeader();
    // A new leader may not have heard of the doubts yet.
    if (ids === undefined) await this.#spread();
    const doubts = await this.containment.dismiss(ids);
    if (doubts.length > 0) await this.#spread();
    return { doubts };
  }

  async #inherit(doubts: readonly Doubt[]): Promise<void> {
    this.#requireLeader();
    await this.containment.adopt(doubts);
    await this.#spread();
    this.#wake();
  }

  async #spread(): Promise<void> {
    await within(this.#options.clock, SPREAD_MS, this.#greet());
  }

  #explain(): string {
    const { nameOf } = this.#options;
    const { finding, verdict } = this.#notebook.notes;
    const groups = this.#last?.groups ?? [];
    const obstacle = this.#verdicts.obstacleTo(verdict);
    const needsPerson = verdict === null || this.#verdicts.needsPerson(verdict);
    const outlook = { groups, verdict, obstacle, needsPerson, unproven: finding?.copied ?? [] };
    return `${this.#reason()} ${describeOutlook(outlook, nameOf)}`;
  }

  #reason(): string {
    const { nameOf, storage } = this.#options;
    const { differences = [] } = this.#notebook.notes.finding ?? {};
    return describeDifferences(differences, nameOf(storage.replicaSetUuid));
  }

  #requireLeader(): void {
    if (!this.#options.storage.isWritable) throw new ClusterError('NOT_LEADER');
  }

  #enabled(): readonly string[] {
    return this.#options.members().flatMap(({ uuid, disabled }) => (disabled ? [] : uuid));
  }

  /** Starts a round, and notes who has no vote while a finding is open. */
  async #greet(): Promise<Round> {
    const round = await new Round(this.#options).greet(this.#notebook);
    this.containment.round = round;
    const { finding } = this.#notebook.notes;
    if (finding !== null)
      await this.#notebook.write(round.term, { finding: withoutVotes(finding, round.unproven) });
    return round;
  }

  #wake(): void {
    this.#isWoken = true;
    this.#changes.notify();
  }

  #pause(limitMs: number): Promise<void> {
    return this.#changes.until(() => this.#isWoken, this.#options.signal, limitMs);
  }
}

function participantsOf({ copies }: Round): string {
  return copies
    .map(({ id }) => id)
    .toSorted()
    .join();
}
