/**
 * Finishes what a lost message or a lost leader has left. A leader asks the home about each intent that it has inherited or
 * that lingers, and delivers each such decision again. It needs nothing but its rows, so it does not wait for roles, and runs
 * while jobs are paused or the cluster is read-only. Without the spaces of locks, it sleeps.
 */
import { WakeUp } from '../../foundation/async/wake-up.ts';
import type { Tuple } from '../../net/core/values/values.ts';
import type { PeerRequest } from '../../net/peer-method.ts';
import type { RoleDefinition } from '../../roles/api/define-role.ts';
import { hasLockSpaces, keepLockSpaces } from '../../sharding/locks/lock-spaces.ts';
import { DECISION_SPACE, decisionOf, type Hold } from '../../storage/core/buckets/lock-spaces.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import { type Verdict, verdictOn } from './core/verdicts.ts';
import type { Deliveries } from './deliveries.ts';
import type { Intents } from './intents.ts';
import { precedesLoss, precedesOwnLoss } from './losses.ts';
import { type Answer, stepMethods } from './peer-methods.ts';
import { proveLeadership } from './prove-leadership.ts';
import { hasSteps } from './step-catalog.ts';
import { ownerOf, requireOwnBucket, requireSettling, type StepHost } from './step-host.ts';

export interface SettlementOptions {
  readonly host: StepHost;
  readonly intents: Intents;
  readonly deliveries: Deliveries;
  readonly isRunning: (attemptId: string) => boolean;
}

type Question = PeerRequest<typeof stepMethods.ask>;

/** An intent lingers if two rounds have seen it, so it is asked about within a second. */
const ROUND_MS = 500;
const ASK_MS = 1000;
const DECISIONS_PER_ROUND = 1000;

export class Settlement {
  readonly #options: SettlementOptions;
  readonly #wakeUp: WakeUp;
  /** The holds of the last round, and when it was. */
  #seen: ReadonlySet<string> = new Set();
  #seenMs = Number.NEGATIVE_INFINITY;
  /** The term of the last round. A new leader has inherited all its intents. */
  #term = -1;
  readonly #asking = new Set<string>();
  /** The last decision of a round that has not reached the end of the space. */
  #after: Tuple | undefined;

  constructor(options: SettlementOptions) {
    this.#options = options;
    this.#wakeUp = new WakeUp(options.host.clock);
  }

  /** Must be called when the roles, the config or the leadership may have changed. */
  wake(): void {
    this.#wakeUp.wake();
  }

  /** It begins at the first `wake`, because the storage may not be open yet. */
  async run(signal: AbortSignal): Promise<void> {
    const { logger } = this.#options.host;
    await this.#wakeUp.sleep(Number.POSITIVE_INFINITY, signal);
    while (!signal.aborted) {
      const isNeeded = await this.#round().catch((error: unknown) => {
        logger.debug({ error }, 'intents were not settled');
        return true;
      });
      await this.#wakeUp.sleep(isNeeded ? ROUND_MS : Number.POSITIVE_INFINITY, signal);
    }
  }

  /** Creates or drops the spaces of locks, and returns whether they are as the application needs them. */
  async keepSpaces(): Promise<boolean> {
    const { storage, isUnchangeable } = this.#options.host;
    if (isUnchangeable()) return true;
    return keepLockSpaces(storage(), { hasSteps: this.#needsSpaces() });
  }

  #needsSpaces(): boolean {
    const { roles, storesBuckets, groupsOf, group } = this.#options.host;
    // A role that no replica set of this group runs cannot be called, so it needs no spaces.
    const canBeCalled = (role: RoleDefinition): boolean =>
      hasSteps([role]) && storesBuckets() && groupsOf(role.name).includes(group());
    return [...roles().definitions.values()].some(canBeCalled);
  }

  /** Serves a participant. */
  readonly answer = async ({ replicaSetUuid, holds }: Question): Promise<readonly Answer[]> => {
    const { host } = this.#options;
    requireSettling(host, replicaSetUuid);
    const options = { isEssential: true, timeoutMs: ASK_MS };
    const answer = (hold: Question['holds'][number]): Promise<Answer> =>
      host
        .storage()
        .write((rows) => this.#verdictOn(rows, hold), options)
        .then(async (verdict): Promise<Answer> => {
          const { attemptId, homeBucket } = hold;
          if (verdict === 'discard' && (await precedesLoss(host, attemptId, homeBucket)))
            return { verdict: 'orphaned' };
          return { verdict, cause: host.ownCause() };
        })
        .catch(unknown);
    return Promise.all(holds.map(answer));
  };

  #verdictOn(rows: MemoryTransaction, hold: Question['holds'][number]): Verdict {
    const { host, isRunning } = this.#options;
    const { homeBucket, attemptId } = hold;
    const row = hasLockSpaces(rows) ? rows.get(DECISION_SPACE, [homeBucket, attemptId]) : undefined;
    const verdict = verdictOn(hold, row && decisionOf(row), isRunning(attemptId));
    if (verdict !== 'discard') return verdict;
    requireOwnBucket(host, homeBucket);
    proveLeadership(host, rows, homeBucket);
    return verdict;
  }

  /** Returns whether another round is needed, even if nothing wakes this. */
  async #round(): Promise<boolean> {
    const { storage, isStandby, isUnchangeable } = this.#options.host;
    const hasSpaces = (): Promise<boolean> =>
      storage().read(hasLockSpaces, { consistency: 'local' });
    // Nothing may wake this when a standby is promoted, or when a lease lapses and returns.
    if (!storage().isWritable || isStandby()) return this.#needsSpaces() || hasSpaces();
    this.#askHomes();
    const areRight = await this.keepSpaces();
    if (!(await hasSpaces())) return !areRight;
    if (!isUnchangeable()) await this.#deliverAgain();
    return true;
  }

  #askHomes(): void {
    const { host, intents } = this.#options;
    const [nowMs, term] = [host.clock.monotonicMs(), host.storage().term.promisedTerm];
    const isNewLeader = term !== this.#term;
    if (!isNewLeader && nowMs - this.#seenMs < ROUND_MS / 2) return;
    const holds = host
      .locks()
      .holds()
      .filter((hold) => !intents.isOrphaned(hold));
    const due = holds.filter(
      ({ holdId }) => (isNewLeader || this.#seen.has(holdId)) && !this.#asking.has(holdId),
    );
    [this.#seen, this.#seenMs, this.#term] = [new Set(holds.map(idOf)), nowMs, term];
    for (const [owner, own] of Map.groupBy(due, ({ homeBucket }) => ownerOf(host, homeBucket)))
      void this.#ask(owner, own);
  }

  async #ask(owner: string | undefined, holds: readonly Hold[]): Promise<void> {
    for (const { holdId } of holds) this.#asking.add(holdId);
    const answers = await this.#send(owner, holds).catch((error: unknown) =>
      holds.map(() => unknown(error)),
    );
    await Promise.all(holds.map((hold, at) => this.#follow(hold, answers[at])));
    for (const { holdId } of holds) this.#asking.delete(holdId);
  }

  async #send(owner: string | undefined, asked: readonly Hold[]): Promise<readonly Answer[]> {
    const { router, storage } = this.#options.host;
    if (owner === undefined) throw new Error('No replica set is known to have the home bucket.');
    const holds = asked.map(({ bucketId, holdId, attemptId, homeBucket }) => {
      return { bucketId, holdId, attemptId, homeBucket };
    });
    const question = { replicaSetUuid: owner, holds };
    if (owner === storage().replicaSetUuid) return this.answer(question);
    return router.ask(owner, stepMethods.ask, question, ASK_MS);
  }

  async #follow(hold: Hold, answer: Answer | undefined): Promise<void> {
    const { host, intents } = this.#options;
    // After a loss here, the intent may have been applied once already, and its decision forgotten.
    const isLostHere = answer?.verdict === 'discard' && precedesOwnLoss(host, hold.holdId);
    if (isLostHere || answer?.verdict === 'orphaned') {
      const reason = `Its home has no decision, but ${isLostHere ? 'its own' : "the home's"} replica set may have lost writes.`;
      intents.report(hold, 'orphaned', reason);
    } else await this.#obey(hold, answer);
  }

  async #obey(hold: Hold, answer: Answer | undefined): Promise<void> {
    const { host, intents } = this.#options;
    const { bucketId, holdId } = hold;
    intents.report(hold, 'no-verdict', answer?.verdict === 'unknown' ? answer.reason : undefined);
    if (answer?.verdict === 'unknown') host.router.routes.doubt(host.group());
    else if (answer?.verdict === 'apply') await intents.apply(bucketId, holdId, answer.cause);
    else if (answer?.verdict === 'discard')
      await intents.discard(bucketId, (own) => own.holdId === holdId);
  }

  /** The read returns only acknowledged decisions. It does no harm if their own calls deliver them too. */
  async #deliverAgain(): Promise<void> {
    const { host, deliveries } = this.#options;
    const page = { limit: DECISIONS_PER_ROUND, ...(this.#after && { after: this.#after }) };
    const rows = await host
      .storage()
      .read((reader) => reader.select(DECISION_SPACE, [], { iterator: 'ALL', ...page }), {
        consistency: 'acknowledged',
      });
    this.#after = rows.length < DECISIONS_PER_ROUND ? undefined : rows.at(-1);
    for (const decision of rows.map(decisionOf))
      if (deliveries.isDue(decision.attemptId)) void deliveries.apply(decision);
  }
}

function idOf({ holdId }: Hold): string {
  return holdId;
}

function unknown(error: unknown): Answer {
  return { verdict: 'unknown', reason: error instanceof Error ? error.message : String(error) };
}
