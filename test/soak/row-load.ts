/**
 * Writes rows over one connection with many requests in flight: inserts, replaces, updates, deletes, upserts and
 * multi-statement transactions.
 *
 * Each writer has its own IDs, so it can predict the result of every request. A rejection therefore means either that
 * the instance no longer leads, which ends the load, or that there is a bug.
 */
import { errorNumber } from '../../runtime/src/foundation/error-numbers.ts';
import { key, requestType } from '../../runtime/src/net/core/iproto/protocol.ts';
import type { Value } from '../../runtime/src/net/core/values/values.ts';
import type { Fields } from '../../runtime/src/test-doubles/protocol/iproto-frames.ts';
import type { SeededRandom } from '../../runtime/src/testing/seeded-random.ts';
import type { IprotoClient, IprotoReply } from '../support/clients/iproto-client.ts';
import type { Change, Tuple, WriteLedger } from './write-ledger.ts';

/** A `full` load keeps the instance as busy as it can. A `steady` one sends a few hundred requests per second. */
export type Pace = 'full' | 'steady';

export interface RowLoadOptions {
  readonly client: IprotoClient;
  readonly ledger: WriteLedger;
  readonly random: SeededRandom;
  readonly space: number;
  /** The writer's number, which is stored in each of its rows. No other writer changes those rows. */
  readonly writer: number;
  readonly versions: Versions;
  readonly pace: Pace;
}

/** Gives every written value a unique version, across all loads of a writer. */
export class Versions {
  #last = 0;

  next(): number {
    return ++this.#last;
  }
}

interface Statement {
  readonly type: number;
  readonly body: Fields;
  readonly change: Change;
}

const KEYS = 1200;
const OUTSTANDING_MAX = 320;
const BURST = 64;
const STEADY_BURST = 2;
const STEADY_EVERY_MS = 10;
const GROUPS = 20;
const TRANSACTION_MAX = 6;
const { TUPLE_FOUND, TIMEOUT, WAL_IO } = errorNumber;
/** These errors leave the outcome unknown: the instance lost leadership during the request, or its disk failed. */
const OPEN: ReadonlySet<number> = new Set<number>([TIMEOUT, WAL_IO]);
/**
 * The errors that faults can cause. Those that are not in `OPEN` mean that the instance is not the leader, and did not
 * apply the request.
 */
const EXPECTED: ReadonlySet<number> = new Set<number>([
  errorNumber.READONLY,
  errorNumber.NONMASTER,
  errorNumber.LOADING,
  ...OPEN,
  errorNumber.NO_SUCH_SPACE,
]);
/** This error has no number of its own. */
const DISK_FULL = /Nothing was written: the disk of \S+ is full/;

export function idOf(writer: number, number: number): string {
  return `${writer}-${String(number).padStart(5, '0')}`;
}

export class RowLoad {
  readonly #options: RowLoadOptions;
  readonly surprises: string[] = [];
  /** The error response that ended the load. */
  refusal: string | undefined;
  /** The IDs that the current statement or transaction already uses. */
  readonly #taken = new Set<string>();
  #stream = 0;
  #acknowledgements = 0;
  #isStopping = false;

  constructor(options: RowLoadOptions) {
    this.#options = options;
    this.#fill();
  }

  get acknowledgements(): number {
    return this.#acknowledgements;
  }

  get isRunning(): boolean {
    return !this.#isStopping && this.#options.client.isOpen;
  }

  /** Stops sending requests. */
  stop(): void {
    this.#isStopping = true;
  }

  #fill(): void {
    const { client, random, pace } = this.#options;
    if (!this.isRunning) return;
    if (pace === 'steady') setTimeout(() => this.#fill(), STEADY_EVERY_MS);
    const burst = pace === 'steady' ? STEADY_BURST : BURST;
    for (let sent = 0; sent < burst && client.outstanding < OUTSTANDING_MAX; sent++) {
      if (random.chance(0.1)) this.#transaction();
      else this.#single();
    }
  }

  #single(): void {
    const { client, ledger } = this.#options;
    this.#taken.clear();
    const statement = this.#statement();
    const step = ledger.send([statement.change]);
    client.send(statement.type, statement.body, (reply) => this.#answered(reply, step));
  }

  /** Pipelines BEGIN, the statements and COMMIT, interleaved with other requests. */
  #transaction(): void {
    const { client, ledger, random } = this.#options;
    const stream = ++this.#stream;
    const refused = new Set<Change>();
    const failed = new Set<Change>();
    client.send(requestType.BEGIN, [], (reply) => void this.#judge(reply), stream);
    const count = 2 + random.integer(TRANSACTION_MAX - 1);
    this.#taken.clear();
    const statements = Array.from({ length: count }, () => this.#statement());
    let unanswered = count;
    let afterStatements = (): void => undefined;
    for (const { type, body, change } of statements) {
      const judge = (reply: IprotoReply): void => {
        if (this.#judge(reply) === 'refused') refused.add(change);
        else if (reply.error === WAL_IO) failed.add(change);
        if (--unanswered === 0) afterStatements();
      };
      client.send(type, body, judge, stream);
      if (random.chance(0.2)) this.#between();
    }
    if (random.chance(0.2)) {
      client.send(requestType.ROLLBACK, [], (reply) => void this.#judge(reply), stream);
      return;
    }
    const step = ledger.send(statements.map(({ change }) => change));
    const ended = (reply: IprotoReply): void => {
      // Statements that had no effect are removed from the ledger of expected changes. That includes all rejected ones.
      // A statement that failed with a disk error normally has an unknown outcome. But an instance writes nothing after
      // a disk failure, so if the commit still succeeded, it cannot have included that statement.
      const isWithout = reply.error === 0 ? [...refused, ...failed] : refused;
      for (const change of isWithout) ledger.refuse(step, change);
      this.#answered(reply, step);
    };
    // If every statement was rejected, the commit has nothing to wait for, and its success can overtake their errors.
    const committed = (reply: IprotoReply): void => {
      if (reply.error === 0 && unanswered > 0) afterStatements = () => ended(reply);
      else ended(reply);
    };
    client.send(requestType.COMMIT, [], committed, stream);
  }

  /** Sends a standalone request, for a row that the open transaction does not touch. */
  #between(): void {
    const { client, ledger } = this.#options;
    const statement = this.#statement();
    const step = ledger.send([statement.change]);
    client.send(statement.type, statement.body, (reply) => this.#answered(reply, step));
  }

  #statement(): Statement {
    const { ledger, random, space } = this.#options;
    const id = this.#freeId();
    const before = ledger.latest(id);
    const version = this.#options.versions.next();
    const tuple = this.#tuple(id, version, (before?.[6] ?? 0) + 1);
    const spaceId: Fields[number] = [key.SPACE_ID, space];
    const whole: Fields = [spaceId, [key.TUPLE, tuple]];
    const put: Change = { id, apply: () => tuple };
    const dice = random.fraction();
    if (before === undefined)
      return {
        type: random.pick([requestType.INSERT, requestType.REPLACE]),
        body: whole,
        change: put,
      };
    if (dice < 0.2) {
      const body: Fields = [spaceId, [key.INDEX_ID, 0], [key.KEY, [id]]];
      return { type: requestType.DELETE, body, change: { id, apply: () => undefined } };
    }
    if (dice < 0.5) return { type: requestType.REPLACE, body: whole, change: put };
    if (dice < 0.6) {
      const body: Fields = [...whole, [key.OPS, operationsFor(tuple)]];
      const apply: Change['apply'] = (old) => (old === undefined ? tuple : updated(old, tuple));
      return { type: requestType.UPSERT, body, change: { id, apply } };
    }
    return this.#update(spaceId, before, tuple);
  }

  /** Updates a row by its primary key or by the second unique index. */
  #update(
    spaceId: Fields[number],
    { 0: id, 1: writer, 2: version }: Tuple,
    tuple: Tuple,
  ): Statement {
    const isById = this.#options.random.chance(0.5);
    const indexKey = isById ? [id] : [writer, version];
    const body: Fields = [
      ...[spaceId, [key.INDEX_ID, isById ? 0 : 1] as const, [key.KEY, indexKey] as const],
      [key.TUPLE, operationsFor(tuple)],
    ];
    const apply: Change['apply'] = (old) =>
      old !== undefined && (isById || old[2] === version) ? updated(old, tuple) : old;
    return { type: requestType.UPDATE, body, change: { id, apply } };
  }

  #tuple(id: string, version: number, total: number): Tuple {
    const { random, writer } = this.#options;
    const size = random.chance(0.02) ? random.integer(20_000) : random.integer(300);
    const note = random.chance(0.5) ? null : `note ${random.integer(50)}`;
    const group = random.integer(GROUPS);
    const label = `${writer}/${version}`;
    return [id, writer, version, label, group, note, total, 'p'.repeat(size)];
  }

  #freeId(): string {
    const { random, writer } = this.#options;
    for (;;) {
      const id = idOf(writer, random.integer(KEYS));
      if (this.#taken.has(id)) continue;
      this.#taken.add(id);
      return id;
    }
  }

  #answered(reply: IprotoReply, step: number): void {
    const { client, ledger, pace } = this.#options;
    const outcome = this.#judge(reply);
    if (outcome === 'refused') ledger.refuse(step);
    if (outcome === 'done') {
      ledger.acknowledge(step);
      this.#acknowledgements += 1;
    }
    if (pace === 'full' && client.outstanding < OUTSTANDING_MAX - BURST) this.#fill();
  }

  #judge({ error, message }: IprotoReply): 'done' | 'open' | 'refused' {
    if (error === 0) return 'done';
    // A duplicate key error is expected only after an earlier request has failed. For example, the writer pipelines a
    // delete and then an insert of the same key. If the delete is rejected, the insert finds the row still there.
    const isExpected =
      EXPECTED.has(error) ||
      DISK_FULL.test(message) ||
      (error === TUPLE_FOUND && this.refusal !== undefined);
    if (!isExpected) this.surprises.push(`error ${error}: ${message}`);
    this.refusal ??= `error ${error}: ${message}`;
    this.stop();
    return OPEN.has(error) ? 'open' : 'refused';
  }
}

function operationsFor(tuple: Tuple): readonly Value[] {
  return [...([2, 3, 4, 5] as const).map((field) => ['=', field, tuple[field]]), ['+', 6, 1]];
}

/** Returns the row that is expected after `RowLoad.#update` has changed `old` with the values of `tuple`. */
function updated(old: Tuple, tuple: Tuple): Tuple {
  const [id, writer, , , , , total, payload] = old;
  const [, , version, label, group, note] = tuple;
  return [id, writer, version, label, group, note, total + 1, payload];
}
