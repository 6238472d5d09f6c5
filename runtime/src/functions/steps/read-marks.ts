/** The storage's side of a `queryAll` that sees each transaction whole. `functions/router/consistent-read.ts` has the protocol. */
import { ClusterError } from '../../foundation/errors.ts';
import type { PeerRequest } from '../../net/peer-method.ts';
import { hasLockSpaces } from '../../sharding/locks/lock-spaces.ts';
import { DECISION_SPACE, decisionOf, type Hold } from '../../storage/core/buckets/lock-spaces.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import { CommitPauses } from './commit-pauses.ts';
import type { Mark, MarkVersion } from './core/marks.ts';
import type { Intents } from './intents.ts';
import type { stepMethods } from './peer-methods.ts';
import { requireSettling, type StepHost } from './step-host.ts';

/** For this long after a decision, reads pause commits instead of hoping that there will be none. */
const BUSY_MS = 1000;
/** Such a read needs the lease, so a deposed leader cannot vouch for its replica set. */
const AS_LEADER = { consistency: 'acknowledged' } as const;

export class ReadMarks {
  readonly pauses: CommitPauses;
  readonly #host: StepHost;
  readonly #intents: Pick<Intents, 'unsettled'>;
  #processId: string | undefined;
  #commits = 0;
  #committedMs = Number.NEGATIVE_INFINITY;

  constructor(host: StepHost, intents: Pick<Intents, 'unsettled'>) {
    this.#host = host;
    this.#intents = intents;
    this.pauses = new CommitPauses(host.clock);
  }

  /** Must be called in every transaction that writes a decision. */
  noteCommit(): void {
    this.#commits++;
    this.#committedMs = this.#host.clock.monotonicMs();
  }

  /** Returns undefined without steps, and on a standby, which settles no intents until its promotion. */
  markIfNeeded(reader: MemoryTransaction): Mark | undefined {
    if (!hasLockSpaces(reader) || this.#host.isStandby()) return undefined;
    // The read could not succeed, so it must not get as far as pausing commits.
    const stuck = this.#intents.unsettled().find(({ kind }) => kind === 'not-applicable');
    if (stuck !== undefined) throw notApplied(stuck.hold);
    return this.#mark(reader);
  }

  /** Throws an error that the router retries, if one of these holds has writes here that are not applied yet. */
  requireApplied(holdIds: readonly string[]): void {
    const { locks } = this.#host.storage().buckets;
    if (locks.count === 0) return;
    const awaited = new Set(holdIds);
    for (const bucketId of locks.ids()) {
      const hold = locks.holdOf(bucketId);
      if (hold !== undefined && hold.keys.length > 0 && awaited.has(hold.holdId))
        throw notApplied(hold);
    }
  }

  readonly pause = async (request: PeerRequest<typeof stepMethods.pause>): Promise<Mark | null> => {
    const { replicaSetUuid, readId, forMs, turnWaitMs, isWatched } = request;
    requireSettling(this.#host, replicaSetUuid);
    if (turnWaitMs === null) this.pauses.pause(readId, forMs);
    else if (!(await this.pauses.pauseInTurn(readId, forMs, turnWaitMs, isWatched))) return null;
    return this.#host.storage().read((reader) => this.#mark(reader), AS_LEADER);
  };

  readonly resume = async (
    request: PeerRequest<typeof stepMethods.resume>,
  ): Promise<MarkVersion> => {
    // The commits that waited go on only after this function has returned, and so after the version is taken.
    this.pauses.resume(request.readId);
    requireSettling(this.#host, request.replicaSetUuid);
    return this.#host.storage().read(() => this.#version(), AS_LEADER);
  };

  #mark(reader: MemoryTransaction): Mark {
    const { storage, clock } = this.#host;
    const decisions = hasLockSpaces(reader) ? reader.select(DECISION_SPACE, []) : [];
    return {
      version: this.#version(),
      cover: storage().buckets.cover,
      holds: decisions.flatMap((row) => decisionOf(row).holds.map(([, holdId]) => holdId)),
      isBusy: clock.monotonicMs() - this.#committedMs < BUSY_MS,
    };
  }

  #version(): MarkVersion {
    const { term, buckets } = this.#host.storage();
    this.#processId ??= this.#host.random.uuid();
    const leader = `${this.#processId}:${term.promisedTerm}`;
    return { leader, buckets: buckets.version, commits: this.#commits };
  }
}

function notApplied({ bucketId, fn }: Hold): ClusterError {
  return new ClusterError('BUCKET_MOVING', {
    message: `${fn} has committed, but its writes to bucket ${bucketId} are not applied yet.`,
  });
}
