/**
 * An interactive transaction, which a binary protocol client runs as separate requests in one stream. It spans many
 * event loop ticks from BEGIN to COMMIT, although the storage's own transactions must finish within one tick.
 *
 * Nothing stays in the storage between requests. For each statement, a temporary storage transaction applies the
 * earlier writes that the statement depends on (`write-set.ts`), runs the statement, and is rolled back. Only the
 * statement and its result are recorded.
 *
 * COMMIT runs all statements again within one tick, and succeeds only if each returns the result that the client saw.
 * The transaction therefore behaves as if it ran atomically at its COMMIT, whatever was committed meanwhile. Only
 * sequences (auto-increment counters) change before COMMIT. A statement advances them at once, so that no two
 * transactions get the same value.
 */

import { ClusterError, obstacleOf } from '../../foundation/errors.ts';
import { isSameBytes } from '../../foundation/node/native-bytes.ts';
import type { AwaitedRow } from '../../net/core/iproto/awaited-row.ts';
import { later, NO_WAIT } from '../../net/core/iproto/awaited-row.ts';
import { requestType } from '../../net/core/iproto/protocol.ts';
import { ReplyWriter } from '../../net/core/iproto/reply.ts';
import { IprotoRequest } from '../../net/core/iproto/request.ts';
import { readUint32 } from '../../net/core/iproto/uint32.ts';
import { MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import { skip } from '../../net/core/msgpack/skip.ts';
import type { IprotoStorage } from '../../storage/iproto-storage.ts';
import type { DataRequests } from './data-requests.ts';
import type { IprotoLimits } from './iproto-context.ts';
import type { SessionUser } from './iproto-users.ts';
import { hasTuple, rowsNamedBy, WriteSet } from './write-set.ts';
import type { WrittenRow, WrittenRows } from './written-rows.ts';

interface Statement {
  /** The request's header and body, without the length prefix. */
  readonly frame: Uint8Array;
  /** The result: a 32-bit tuple count followed by the tuples. */
  readonly answer: Uint8Array;
  readonly isWrite: boolean;
}

interface Staged {
  readonly written: WrittenRows;
  readonly rows: readonly WrittenRow[];
}

interface Outcome {
  /** The WAL row that must be acknowledged before the reply is sent. */
  readonly awaited: AwaitedRow;
  readonly answer: Uint8Array;
  /** The rows that the statement has read, written or deleted. */
  readonly tuples: readonly Uint8Array[];
}

const CHECK_GROWTH = 16;
const COUNT_SIZE = 4;
const SCRATCH_BYTES_KEPT = 64 * 1024;

export interface TransactionOptions {
  readonly storage: IprotoStorage;
  readonly data: DataRequests;
  readonly limits: IprotoLimits;
  readonly user: SessionUser;
  /** Throws if this many more bytes would exceed the connection's limit for open transactions. */
  readonly requireRoom: (bytes: number) => void;
  /** Called with the size of each row or statement that is replayed. */
  readonly onWork: (bytes: number) => void;
}

/**
 * Returns whether an error concerns the state of the instance rather than the data. When one occurs during a replay, it is passed to
 * the client unchanged instead of being reported as a transaction conflict.
 */
function isOfInstance(error: ClusterError): boolean {
  return obstacleOf(error) !== undefined && error.code !== 'SCHEMA_MISSING';
}

const NOBODY = { syncHigh: 0, syncLow: 0 };

export class StreamTransaction {
  readonly #options: TransactionOptions;
  readonly #request = new IprotoRequest();
  readonly #reply: ReplyWriter;
  #scratch = new MsgpackWriter();
  readonly #writeSet: WriteSet;
  /**
   * Upserts whose primary key comes from a sequence. It is not known which rows they wrote, so they are replayed before
   * every later statement.
   */
  #unknownWrites: Statement[] = [];
  readonly #changedSpaces = new Set<number>();
  #needsMajority = false;
  #writes = 0;
  #nextCheck = 1;
  #statements: Statement[] = [];
  #byteLength = 0;
  #upsertedBytes = 0;
  #failure: ClusterError | undefined;

  constructor(options: TransactionOptions) {
    this.#options = options;
    this.#writeSet = new WriteSet(options.storage);
    this.#reply = new ReplyWriter(options.limits.replyBytes);
  }

  /** The total size of the statements, their results, and the rows that upserts have written. */
  get byteLength(): number {
    return this.#byteLength + this.#upsertedBytes;
  }

  /** Makes COMMIT fail unless a majority of the replica set will acknowledge the writes, as `IPROTO_IS_SYNC` asks. */
  requireMajority(): void {
    this.#needsMajority = true;
  }

  /** Aborts the transaction. From then on, every statement and COMMIT fails with this error. */
  abort(error: ClusterError): void {
    this.#failure ??= error;
    this.#statements = [];
    this.#unknownWrites = [];
    this.#writeSet.clear();
    this.#byteLength = 0;
    this.#upsertedBytes = 0;
  }

  /**
   * Executes one statement and writes its result to `reply`. The request's `frame` is copied for the replay at COMMIT.
   * Returns the WAL row that must be acknowledged before the reply is sent. That is never one of this transaction's own
   * writes, which are not in the WAL yet.
   */
  execute(request: IprotoRequest, reply: ReplyWriter, frame: Uint8Array): AwaitedRow {
    this.#demandUsable();
    this.#checkEarly();
    this.#options.data.resolveNames(request);
    const written = this.#writeSet.rowsOf(request.space);
    const { awaited, answer, tuples } = this.#run(request, reply, written);
    const isWrite = request.type !== requestType.SELECT;
    const isNumbered = needsNumber(request, written);
    const isUpsert = request.type === requestType.UPSERT;
    const statement = { frame: this.#repeatable(request, frame, answer), answer, isWrite };
    this.#remember(statement, isUpsert ? growthOf(written, tuples) : 0);
    if (!isWrite) return awaited;
    this.#writes += 1;
    if (isUpsert || tuples.length > 0) this.#changedSpaces.add(request.space);
    if (isNumbered && isUpsert) this.#unknownWrites.push(statement);
    for (const tuple of tuples)
      written?.put({ tuple, isDeleted: request.type === requestType.DELETE });
    if (isNumbered && !isUpsert) written?.aheadOfSequence.clear();
    return awaited;
  }

  /** Runs all statements again and commits them. Returns the WAL row that the reply must wait for. */
  commit(): AwaitedRow {
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#statements.length === 0) return NO_WAIT;
    if (this.#needsMajority) this.#demandSynchronousSpace();
    const { storage } = this.#options;
    storage.begin();
    try {
      this.#replay(this.#statements);
    } catch (error) {
      storage.rollback();
      throw error;
    }
    return storage.commit();
  }

  /** Returns the newest unacknowledged WAL row in any space that the transaction has used. */
  unacknowledged(): AwaitedRow {
    const { storage } = this.#options;
    return this.#writeSet.spaces
      .map((space) => storage.unacknowledged(space))
      .reduce(later, NO_WAIT);
  }

  /**
   * Replays the transaction's writes so far, to report a conflict before COMMIT. It does so only after 1, 16, 256, …
   * writes, so that the total cost of the checks stays linear in the transaction's size.
   */
  #checkEarly(): void {
    if (this.#writes < this.#nextCheck) return;
    const { storage } = this.#options;
    storage.begin();
    try {
      this.#replay(this.#statements.filter(({ isWrite }) => isWrite));
    } finally {
      storage.rollback();
    }
    this.#nextCheck *= CHECK_GROWTH;
  }

  /**
   * Runs a statement on top of the transaction's earlier writes. The first attempt applies only the earlier writes that
   * match the statement's key or tuple. If other writes turn out to matter, the statement runs again with all of the
   * transaction's writes to that space.
   */
  #run(request: IprotoRequest, reply: ReplyWriter, written: WrittenRows | undefined): Outcome {
    if (written === undefined) return this.#attempt(request, reply, undefined);
    const rows = rowsNamedBy(request, written);
    if (rows !== written.all && written.all.length > 0) {
      try {
        const outcome = this.#attempt(request, reply, { written, rows });
        if (!missesRows(request, { written, rows }, outcome.tuples)) return outcome;
      } catch (error) {
        // This attempt applied only some of the transaction's earlier writes, and a missing one may have caused the
        // error. The statement then runs again with all of them. That is unnecessary if it can only have touched the
        // row with its own primary key, because any earlier write to that row was applied.
        const isOfOwnRow = request.index === 0 && !written.hasUniqueSecondary;
        if (isOfOwnRow || this.#failure !== undefined) throw error;
      }
      reply.restart();
    }
    return this.#attempt(request, reply, { written, rows: written.all });
  }

  #attempt(request: IprotoRequest, reply: ReplyWriter, staged: Staged | undefined): Outcome {
    const { storage, data, user } = this.#options;
    storage.begin();
    try {
      this.#replay(this.#unknownWrites);
      if (staged !== undefined) this.#stage(staged);
      const awaited = data.run(request, reply, user);
      reply.close();
      const answer = reply.data();
      const isUpsert =
        request.type === requestType.UPSERT &&
        staged?.written.needsNumber(request.bytes, request.tupleAt) === false;
      const tuples = isUpsert ? this.#writeSet.upserted(staged.written, request) : tuplesOf(answer);
      return { awaited, answer, tuples };
    } finally {
      storage.rollback();
    }
  }

  #stage({ written, rows }: Staged): void {
    for (const { tuple } of rows) this.#options.onWork(tuple.length);
    try {
      this.#writeSet.stage(written, rows);
    } catch (error) {
      // If only some of the earlier writes were applied, the failure need not be a conflict with another transaction.
      // For example, this transaction may have moved a unique value from row A to row B. Applying only B then fails,
      // because the stored A still has the value.
      const isFinal = rows === written.all || !written.hasUniqueSecondary;
      if (!isFinal || !(error instanceof ClusterError) || isOfInstance(error)) throw error;
      throw this.#conflict();
    }
  }

  /** Other writes wait only for the in-sync set, which may have shrunk to the leader. */
  #demandSynchronousSpace(): void {
    const changed = this.#options.storage.spaces().filter(({ id }) => this.#changedSpaces.has(id));
    if (changed.length === 0 || changed.some(({ isSync }) => isSync === true)) return;
    const names = changed.map(({ name }) => `"${name}"`).join(', ');
    throw new ClusterError('NOT_SUPPORTED', {
      field: 'is_sync',
      message: `The transaction was rolled back, because "is_sync" needs a write to a synchronous space, and it writes only to ${names}. Set "isSync: true" in the definition of such a space, or omit "is_sync".`,
    });
  }

  #demandUsable(): void {
    if (this.#failure !== undefined) throw this.#failure;
    const { statementsPerTransaction } = this.#options.limits;
    if (this.#statements.length < statementsPerTransaction) return;
    throw new ClusterError('REQUEST_INVALID', {
      message: `A transaction has at most ${statementsPerTransaction} statements.`,
    });
  }

  /**
   * Copies a statement's frame for the replay at COMMIT. If a sequence generated the tuple's key, the copy contains the
   * tuple as it was returned to the client, so that the replay uses the same key.
   */
  #repeatable(request: IprotoRequest, frame: Uint8Array, answer: Uint8Array): Uint8Array {
    const { type, space, bytes, frameAt, tupleAt, tupleEnd } = request;
    if (type !== requestType.INSERT && type !== requestType.REPLACE) return frame.slice();
    const returned = answer.subarray(COUNT_SIZE);
    if (isSameBytes(returned, bytes.subarray(tupleAt, tupleEnd))) return frame.slice();
    this.#options.storage.keepNumber(space, returned);
    const repeatable = new MsgpackWriter(frame.length + returned.length);
    repeatable.raw(frame, 0, tupleAt - frameAt);
    repeatable.raw(returned, 0, returned.length);
    repeatable.raw(frame, tupleEnd - frameAt, frame.length);
    return repeatable.take();
  }

  /**
   * Stores a statement for replay, and checks the size limits. For an upsert, the resulting row is kept too, which
   * takes `upsertedBytes` more memory. Those bytes count towards the connection's limit on all open transactions. They
   * do not count towards the limit of one transaction, which covers only what the client sent and received.
   */
  #remember(statement: Statement, upsertedBytes: number): void {
    const { requestBytes } = this.#options.limits;
    const byteLength = this.#byteLength + statement.frame.length + statement.answer.length;
    if (byteLength > requestBytes) {
      throw new ClusterError('REQUEST_INVALID', {
        message: `The statements and results of a transaction are limited to ${requestBytes} bytes.`,
      });
    }
    this.#options.requireRoom(byteLength - this.#byteLength + upsertedBytes);
    this.#upsertedBytes += upsertedBytes;
    this.#statements.push(statement);
    this.#byteLength = byteLength;
  }

  #replay(statements: readonly Statement[]): void {
    for (const statement of statements) {
      this.#options.onWork(statement.frame.length + statement.answer.length);
      if (!this.#answersAsBefore(statement)) throw this.#conflict();
    }
    if (this.#scratch.bytes.length > SCRATCH_BYTES_KEPT) this.#scratch = new MsgpackWriter();
  }

  #conflict(): ClusterError {
    const conflict = new ClusterError('TRANSACTION_CONFLICT', {
      message: 'Transaction has been aborted by conflict',
    });
    this.abort(conflict);
    return conflict;
  }

  #answersAsBefore({ frame, answer }: Statement): boolean {
    const { data, user } = this.#options;
    this.#request.read(frame, 0, frame.length);
    this.#scratch.length = 0;
    this.#reply.open(this.#scratch, NOBODY, 0);
    try {
      data.run(this.#request, this.#reply, user);
    } catch (error) {
      if (!(error instanceof ClusterError) || isOfInstance(error)) throw error;
      return false;
    }
    this.#reply.close();
    return isSameBytes(this.#reply.data(), answer);
  }
}

/**
 * Returns whether a statement must run again with all of the transaction's earlier writes. It ran with only `rows`
 * applied. That was not enough if one of its `tuples` shares a unique key with an earlier write that was left out.
 */
function missesRows(
  { type }: IprotoRequest,
  { written, rows }: Staged,
  tuples: readonly Uint8Array[],
): boolean {
  const staged = new Set(rows);
  const isStored = type !== requestType.SELECT && type !== requestType.DELETE;
  return tuples.some((tuple) => {
    const others = isStored ? written.collidingWith(tuple, 0) : written.withPrimaryKeyOf(tuple, 0);
    return others.some((row) => !staged.has(row));
  });
}

function needsNumber(request: IprotoRequest, written: WrittenRows | undefined): boolean {
  return hasTuple(request) && written?.needsNumber(request.bytes, request.tupleAt) === true;
}

/** Returns how much larger an upserted row is than the version that the transaction already holds. */
function growthOf(written: WrittenRows | undefined, [tuple]: readonly Uint8Array[]): number {
  if (tuple === undefined) return 0;
  const earlier = written?.withPrimaryKeyOf(tuple, 0)[0];
  return Math.max(0, tuple.length - (earlier?.tuple.length ?? 0));
}

function tuplesOf(answer: Uint8Array): readonly Uint8Array[] {
  const tuples: Uint8Array[] = [];
  for (let at = COUNT_SIZE, left = readUint32(answer, 0); left > 0; left--) {
    const end = skip(answer, at);
    tuples.push(answer.subarray(at, end));
    at = end;
  }
  return tuples;
}
