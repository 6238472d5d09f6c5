/**
 * Runs mutation jobs on the storage that owns their key, exactly once.
 *
 * A success commits with a receipt that does not expire, because the job's own replica set may be down for any length of
 * time before it learns of it. That replica set later calls `forget`, and the receipt then lasts only as long as an
 * attempt that was already claimed can be accepted.
 *
 * A failure gets a receipt with its attempt number, which rejects that attempt and all earlier ones. So once a failure is
 * reported, the job has had no effect, and has none until it is claimed again.
 */
import { scrubError } from '../config/core/secret-sections.ts';
import { ClusterError } from '../foundation/errors.ts';
import { isTooLate, receiptExpiry } from '../functions/core/attempt-times.ts';
import { type FunctionStorage, isOfTheStorage } from '../functions/function-storage.ts';
import { jobReceiptSlot } from '../functions/receipts.ts';
import { decode } from '../net/core/msgpack/decode.ts';
import { encode } from '../net/core/msgpack/encode.ts';
import type { AnyFunction } from '../roles/api/define-function.ts';
import type { RoleContext } from '../roles/api/role-context.ts';
import type { MemoryTransaction } from '../storage/core/memory/memory-transaction.ts';
import type { Delivery, DeliveryFailure, DeliveryOutcome } from './core/messages.ts';
import { failureOf } from './core/transitions.ts';
import type { JobCatalog } from './job-catalog.ts';
import { ownCause, recordCause } from './record-cause.ts';
import type { WorkHost } from './work-host.ts';

const NEVER = Number.MAX_SAFE_INTEGER;
const NOTHING = new Uint8Array();

type StoredFailure = readonly [attempt: number, error: string, isFinal: boolean];

export class JobTargets {
  readonly #host: WorkHost;
  readonly #catalog: JobCatalog;
  readonly #functions: Pick<FunctionStorage, 'receipts' | 'runIn'>;

  constructor(
    host: WorkHost,
    catalog: JobCatalog,
    functions: Pick<FunctionStorage, 'receipts' | 'runIn'>,
  ) {
    this.#host = host;
    this.#catalog = catalog;
    this.#functions = functions;
  }

  /** Rejects if the attempt has no outcome, as when this storage cannot run the job now. */
  async deliver(context: RoleContext, delivery: Delivery): Promise<DeliveryOutcome> {
    return (await this.#attempt(context, delivery)) ?? { cause: ownCause(this.#host) };
  }

  /** Resolves with null for a success. */
  async #attempt(context: RoleContext, delivery: Delivery): Promise<DeliveryFailure | null> {
    const run = this.#runOf(context, delivery);
    try {
      return await this.#once(delivery, (rows) => {
        run(rows);
        return null;
      });
    } catch (thrown) {
      if (isOfTheStorage(thrown)) throw thrown;
      const error = scrubError(thrown, this.#host.sections());
      const { name, id, attempt } = delivery;
      context.logger.warn({ job: name, id, attempt, error }, 'a job failed');
      const failure = { ...failureOf(error), isFinal: failureOf(thrown).isFinal };
      return this.#once(delivery, () => failure);
    }
  }

  async forget({
    id,
    bucketId,
    deadline,
    cause,
  }: Pick<Delivery, 'id' | 'bucketId' | 'deadline' | 'cause'>): Promise<void> {
    const { receipts } = this.#functions;
    const slot = jobReceiptSlot(bucketId, id, receiptExpiry(deadline));
    await this.#host.storage().write((rows) => {
      const outcome = receipts.find(rows, slot);
      if (typeof outcome !== 'object') return;
      rows.withReserve(() => receipts.record(rows, slot, outcome));
      recordCause(this.#host, rows, bucketId, cause);
    });
  }

  #runOf(context: RoleContext, delivery: Delivery): (rows: MemoryTransaction) => void {
    const { name, id, attempt, enqueuedAt } = delivery;
    const declared = this.#catalog.all.get(name);
    if (declared?.definition.kind !== 'mutation') {
      const message = `The code on this storage has no mutation job "${name}".`;
      throw new ClusterError('ROLE_FUNCTION_UNKNOWN', { message });
    }
    const { role, definition: job } = declared;
    const definition: AnyFunction = {
      ...job,
      kind: 'mutation',
      run(tx, input, own) {
        const withJob = { ...own, job: { id, attempt, enqueuedAt } };
        const result = job.run?.(tx as never, input, withJob as never);
        // Nobody receives the result, so it need not be encodable. A promise is passed on to be rejected.
        return result instanceof Promise ? result : null;
      },
    };
    const target = {
      fn: `job "${name}"`,
      job: name,
      definition,
      section: role.section ?? role.name,
      context,
    };
    return (rows) => this.#functions.runIn(target, { ...delivery, key: [...delivery.key] }, rows);
  }

  #once(
    { id, bucketId, attempt, deadline, cause }: Delivery,
    work: (rows: MemoryTransaction) => DeliveryFailure | null,
  ): Promise<DeliveryFailure | null> {
    const { receipts } = this.#functions;
    const slot = jobReceiptSlot(bucketId, id, NEVER);
    return this.#host.storage().write((rows) => {
      const earlier = receipts.find(rows, slot);
      if (typeof earlier === 'object') {
        if (earlier[0]) return null;
        const [failed, error, isFinal] = decode(earlier[1]) as unknown as StoredFailure;
        if (attempt <= failed) return { error, isFinal };
      }
      if (isTooLate(deadline, this.#host.clock.wallMs())) throw new ClusterError('REQUEST_EXPIRED');
      receipts.requireRoom(rows, slot);
      const failure = work(rows);
      recordCause(this.#host, rows, bucketId, cause);
      if (failure === null) receipts.record(rows, slot, [true, NOTHING]);
      else {
        const stored: StoredFailure = [attempt, failure.error, failure.isFinal];
        receipts.record(rows, { ...slot, expires: receiptExpiry(deadline) }, [
          false,
          encode(stored),
        ]);
      }
      return failure;
    });
  }
}
