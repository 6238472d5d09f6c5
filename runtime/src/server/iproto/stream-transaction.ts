/**
 * A transaction of a stream, which lasts from BEGIN to COMMIT over many ticks, on a storage whose transactions live
 * within one tick.
 *
 * Nothing is kept in the storage between requests: each statement is executed on top of all earlier writes and then
 * rolled back, and what it answered is remembered. COMMIT executes all of them again, within one tick, and stands
 * only if every one answers what the client was told. So whatever was committed meanwhile, the transaction is as if
 * it had happened as a whole at its COMMIT. Only numbers of sequences are gone, so that no two transactions get one.
 */

import { ClusterError } from '../../foundation/errors.ts';
import { later } from '../../net/core/iproto/awaited-row.ts';
import { requestType } from '../../net/core/iproto/protocol.ts';
import { ReplyWriter } from '../../net/core/iproto/reply.ts';
import { IprotoRequest } from '../../net/core/iproto/request.ts';
import { MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import type { IprotoStorage } from '../../storage/iproto-storage.ts';
import type { DataRequests } from './data-requests.ts';
import type { IprotoLimits } from './iproto-context.ts';
import type { SessionUser } from './iproto-users.ts';

interface Statement {
  /** Header and body, without the length. */
  readonly frame: Uint8Array;
  /** The number of tuples, in 32 bits, and the tuples. */
  readonly answer: Uint8Array;
  readonly isWrite: boolean;
}

const COUNT_SIZE = 4;
const SCRATCH_BYTES_KEPT = 64 * 1024;

export interface TransactionOptions {
  readonly storage: IprotoStorage;
  readonly data: DataRequests;
  readonly limits: IprotoLimits;
  readonly user: SessionUser;
  /** Throws if the connection may not hold so many more bytes. */
  readonly requireRoom: (bytes: number) => void;
}

/** Refusals that tell nothing of the rows: they are the answer, not a conflict. */
const OF_INSTANCE: ReadonlySet<string> = new Set([
  'NO_LEADER',
  'NOT_LEADER',
  'STALE_TERM',
  'OUTCOME_UNKNOWN',
  'STORAGE_FAILED',
  'STATE_FORBIDS',
  'NOT_READY',
  'MEMORY_FULL',
  'WRONG_BUCKET',
  'BUCKET_MOVING',
]);

const NOBODY = { syncHigh: 0, syncLow: 0 };

export class StreamTransaction {
  readonly #options: TransactionOptions;
  readonly #request = new IprotoRequest();
  readonly #reply: ReplyWriter;
  #scratch = new MsgpackWriter();
  readonly #spaces = new Set<number>();
  #statements: Statement[] = [];
  #byteLength = 0;
  #failure: ClusterError | undefined;

  constructor(options: TransactionOptions) {
    this.#options = options;
    this.#reply = new ReplyWriter(options.limits.replyBytes);
  }

  /** The size of its statements and their answers. */
  get byteLength(): number {
    return this.#byteLength;
  }

  /** Ends it for good: only what ends the transaction is accepted after it. */
  abort(error: ClusterError): void {
    this.#failure ??= error;
    this.#statements = [];
    this.#byteLength = 0;
  }

  /**
   * Executes one statement, whose reply `reply` has begun. `frame` is copied. The number of the row that the reply
   * waits for: nothing of what the transaction itself has written is in the log.
   */
  execute(request: IprotoRequest, reply: ReplyWriter, frame: Uint8Array): number {
    this.#demandUsable();
    const { storage, data, user } = this.#options;
    let number: number;
    storage.begin();
    try {
      this.#replay(this.#statements.filter(({ isWrite }) => isWrite));
      number = data.run(request, reply, user);
      reply.close();
    } finally {
      storage.rollback();
      this.#noteSpace(request.space);
      if (this.#scratch.bytes.length > SCRATCH_BYTES_KEPT) this.#scratch = new MsgpackWriter();
    }
    const answer = reply.data();
    const isWrite = request.type !== requestType.SELECT;
    this.#remember({ frame: this.#repeatable(request, frame, answer), answer, isWrite });
    return number;
  }

  /** The number of the row that the reply waits for. */
  commit(): number {
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#statements.length === 0) return 0;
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

  /** The newest row, of all spaces of its statements, that must be waited for; 0 when none must. */
  unacknowledged(): number {
    const { storage } = this.#options;
    return [...this.#spaces].map((space) => storage.unacknowledged(space)).reduce(later, 0);
  }

  /** Only spaces that exist: failed statements count against no limit, and can name any number. */
  #noteSpace(id: number): void {
    if (this.#spaces.has(id)) return;
    if (this.#options.storage.spaces().some((space) => space.id === id)) this.#spaces.add(id);
  }

  #demandUsable(): void {
    if (this.#failure !== undefined) throw this.#failure;
    const { statementsPerTransaction } = this.#options.limits;
    if (this.#statements.length < statementsPerTransaction) return;
    throw new ClusterError('REQUEST_INVALID', {
      message: `A transaction has at most ${statementsPerTransaction} statements.`,
    });
  }

  /** A copy of the frame. Where a sequence has made the key of a tuple, it has the tuple that the client is told. */
  #repeatable(request: IprotoRequest, frame: Uint8Array, answer: Uint8Array): Uint8Array {
    const { type, space, bytes, frameAt, tupleAt, tupleEnd } = request;
    if (type !== requestType.INSERT && type !== requestType.REPLACE) return frame.slice();
    const told = answer.subarray(COUNT_SIZE);
    if (areEqual(told, bytes.subarray(tupleAt, tupleEnd))) return frame.slice();
    this.#options.storage.keepNumber(space, told);
    const repeatable = new MsgpackWriter(frame.length + told.length);
    repeatable.raw(frame, 0, tupleAt - frameAt);
    repeatable.raw(told, 0, told.length);
    repeatable.raw(frame, tupleEnd - frameAt, frame.length);
    return repeatable.take();
  }

  #remember(statement: Statement): void {
    const { requestBytes } = this.#options.limits;
    const byteLength = this.#byteLength + statement.frame.length + statement.answer.length;
    if (byteLength > requestBytes) {
      throw new ClusterError('REQUEST_INVALID', {
        message: `Statements and answers of a transaction have at most ${requestBytes} bytes.`,
      });
    }
    this.#options.requireRoom(byteLength - this.#byteLength);
    this.#statements.push(statement);
    this.#byteLength = byteLength;
  }

  #replay(statements: readonly Statement[]): void {
    for (const statement of statements) {
      if (this.#answersAsBefore(statement)) continue;
      const conflict = new ClusterError('TRANSACTION_CONFLICT', {
        message: 'Transaction has been aborted by conflict',
      });
      this.abort(conflict);
      throw conflict;
    }
  }

  #answersAsBefore({ frame, answer }: Statement): boolean {
    const { data, user } = this.#options;
    this.#request.read(frame, 0, frame.length);
    this.#scratch.length = 0;
    this.#reply.open(this.#scratch, NOBODY, 0);
    try {
      data.run(this.#request, this.#reply, user);
    } catch (error) {
      if (!(error instanceof ClusterError) || OF_INSTANCE.has(error.code)) throw error;
      return false;
    }
    this.#reply.close();
    return areEqual(this.#reply.data(), answer);
  }
}

function areEqual(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && a.every((byte, index) => byte === b[index]);
}
