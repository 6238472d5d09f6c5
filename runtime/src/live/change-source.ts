/** The storage side of live queries. A leader keeps nothing for a router or a watch, so it has nothing to recover. */

import { ClusterError } from '../foundation/errors.ts';
import type { Random } from '../foundation/random.ts';
import { type PeerRequest, type PeerResult, serve } from '../net/peer-method.ts';
import type { InternalHandlers } from '../net/peers.ts';
import type { StorageService } from '../replication/storage-service.ts';
import { ChangedBuckets } from '../storage/core/memory/buckets/changed-buckets.ts';
import { liveMethods } from './peer-methods.ts';

export interface ChangeSourceOptions {
  /** Returns undefined until the instance has joined a replica set. */
  readonly storage: () => StorageService | undefined;
  readonly random: Random;
}

type Method = typeof liveMethods.changes;

export class ChangeSource {
  readonly #options: ChangeSourceOptions;

  constructor(options: ChangeSourceOptions) {
    this.#options = options;
  }

  handlers(): InternalHandlers {
    return new Map([serve(liveMethods.changes, (request) => this.#changes(request))]);
  }

  /** Makes every watch of this replica set run again, because its code or its config may have changed. */
  invalidate(): void {
    const storage = this.#options.storage();
    if (storage?.copies.store.engine.changedBuckets === undefined) return;
    storage.copies.store.engine.changedBuckets = undefined;
    storage.changes.notify();
  }

  async #changes({ after, waitMs, wantsCauses }: PeerRequest<Method>): Promise<PeerResult<Method>> {
    const storage = this.#requireLeader();
    const { store } = storage.copies;
    const hasNews = (): boolean => {
      const list = store.engine.changedBuckets;
      return !storage.isWritable || list?.id !== after?.list || list?.end !== after?.position;
    };
    if (after !== null) await storage.changes.until(hasNews, new AbortController().signal, waitMs);
    this.#requireLeader();
    const engine = store.usableEngine();
    engine.changedBuckets ??= new ChangedBuckets(this.#options.random.uuid(), engine.memory.arena);
    const list = engine.changedBuckets;
    const listed = list.since(list.id === after?.list ? after.position : -1);
    const next = { list: list.id, position: list.end };
    if (listed === undefined) return { next, buckets: [], ranges: engine.buckets.ranges() };
    const causes = [...listed].map(([cause, ids]): [string, number[]] => [cause, [...ids]]);
    if (wantsCauses === true) return { next, buckets: [], causes, ranges: [] };
    return { next, buckets: [...new Set(causes.flatMap(([, ids]) => ids))], ranges: [] };
  }

  #requireLeader(): StorageService {
    const storage = this.#options.storage();
    if (storage?.isWritable === true) return storage;
    throw new ClusterError('NOT_LEADER');
  }
}
