/** Passes the sharding keys of the crud requests that a storage receives to `BusyKeys`. It decodes only sampled ones. */
import { EACH_KEY } from '../../net/core/iproto/each-key.ts';
import { requestType } from '../../net/core/iproto/protocol.ts';
import type { IprotoRequest } from '../../net/core/iproto/request.ts';
import type { RequestRun } from '../../net/core/iproto/request-run.ts';
import { fieldCount, integerAt, locateField } from '../../storage/core/memory/tuples/raw-values.ts';
import type { CountRequest, GetRequest, WriteRequest } from '../core/storage-messages.ts';
import type { BusyKeys } from './busy-keys.ts';
import { type KeyedEngine, keyIn, type Named, rowsNamedBy } from './core/key-fields.ts';

/** Receives the run time of the plain requests, which do not pass the queue of calls. */
type OnLoad = (bucketId: number, ms: number) => void;

export class CrudKeys {
  readonly #busy: BusyKeys;
  readonly #engine: () => KeyedEngine | undefined;
  readonly #onLoad: OnLoad;

  /** `engine` returns undefined while the rows cannot be read. */
  constructor(
    busy: BusyKeys,
    engine: () => KeyedEngine | undefined,
    onLoad: OnLoad = () => undefined,
  ) {
    this.#onLoad = onLoad;
    this.#busy = busy;
    this.#engine = engine;
  }

  /** Counts a router's plain SELECT, which is a range read, or one or more gets. */
  plainRead(request: IprotoRequest): void {
    const { space, bytes, keyAt, index, iterator } = request;
    if (iterator === EACH_KEY) {
      for (let item = 1, count = fieldCount(bytes, keyAt); item < count; item += 2) {
        if (!this.#busy.isDue()) continue;
        const bucketId = integerAt(bytes, locateField(bytes, keyAt, item - 1));
        this.#record(space, { bytes, at: locateField(bytes, keyAt, item), index }, bucketId);
      }
    } else if (this.#busy.isDue()) this.#record(space, rowsNamedBy(request), request.bucketId);
  }

  plainWrite(request: IprotoRequest): void {
    if (this.#busy.isDue()) this.#record(request.space, rowsNamedBy(request), request.bucketId);
  }

  /** Like `plainRead` or `plainWrite`, for the first `count` requests of a run. */
  plainRun(run: RequestRun, count: number): void {
    const { type, space, bytes, starts, index, iterator } = run;
    for (let i = 0; i < count; i++) {
      if (!this.#busy.isDue()) continue;
      const at = starts[i] as number;
      const isRead = type === requestType.SELECT;
      this.#record(
        space,
        isRead ? { bytes, at, index, iterator } : { bytes, at },
        run.bucketIds[i],
      );
    }
  }

  read(request: GetRequest | CountRequest): void {
    if (this.#busy.isDue())
      this.#record(request.space, { index: 0, ...request, bytes: request.key, at: 0 });
  }

  write({ space, change, values: bytes }: WriteRequest): void {
    const index = change === 'update' || change === 'delete' ? 0 : undefined;
    if (this.#busy.isDue()) this.#record(space, { bytes, at: 0, index });
  }

  #record(id: string | number, named: Named, plainBucketId?: number): void {
    const engine = this.#engine();
    const space = typeof id === 'string' ? engine?.catalog.find(id) : engine?.catalog.findId(id);
    const ms = this.#busy.record(
      engine && space && keyIn(engine, space, named),
      `crud ${space?.name}`,
    );
    if (plainBucketId !== undefined) this.#onLoad(plainBucketId, ms);
  }
}
