/**
 * Follows the changed buckets of every storage replica set of the watched vshard groups, with one waiting request for each.
 *
 * The feeds do not depend on the router's routes, which can be out of date. Wherever a bucket ends up, that leader
 * reports it: as a change when the bucket arrives, or among all its buckets when a feed starts or cannot continue.
 */

import { WakeUp } from '../foundation/async/wake-up.ts';
import { backoffMs } from '../foundation/backoff.ts';
import type { Clock } from '../foundation/clock.ts';
import type { RouterService } from '../sharding/router/router-service.ts';
import { type Changes, liveMethods } from './peer-methods.ts';

export interface ChangeFeedsOptions {
  readonly router: Pick<RouterService, 'ask' | 'leaderOf' | 'routes'>;
  readonly clock: Clock;
  readonly watchedGroups: () => Iterable<string>;
  readonly onChanges: (group: string, changes: Changes) => void;
  /** Called about once a second for as long as a replica set does not report its changes. */
  readonly onSilence: (group: string, replicaSetUuid: string) => void;
}

const WAIT_MS = 4000;
const REPLY_MS = 2000;
/** Requests to one leader are this far apart, or a millisecond for each replica set if that is longer. */
const PAUSE_MS = 10;
const SILENCE_MS = 1000;
const RETRY = { firstMs: 50, maxMs: SILENCE_MS };

interface Feed {
  readonly group: string;
  readonly uuid: string;
  readonly stop: AbortController;
  /** The feed is replaced when another instance leads, because a frozen leader would not end the waiting request. */
  readonly leader: string | undefined;
}

export class ChangeFeeds {
  readonly #options: ChangeFeedsOptions;
  readonly #feeds = new Map<string, Feed>();
  readonly #wakeUp: WakeUp;

  constructor(options: ChangeFeedsOptions) {
    this.#options = options;
    this.#wakeUp = new WakeUp(options.clock);
  }

  /** Call this when the watched groups, the topology or a leader may have changed. */
  wake(): void {
    this.#wakeUp.wake();
  }

  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      this.#adjust();
      await this.#wakeUp.sleep(this.#feeds.size > 0 ? SILENCE_MS : Infinity, signal);
    }
    for (const { stop } of this.#feeds.values()) stop.abort();
  }

  #adjust(): void {
    const { router, watchedGroups } = this.#options;
    const wanted = new Map<string, string>();
    for (const group of watchedGroups())
      for (const uuid of router.routes.storagesOf(group)) wanted.set(uuid, group);
    for (const { uuid, stop, leader } of this.#feeds.values()) {
      if (wanted.has(uuid) && router.leaderOf(uuid) === leader) continue;
      stop.abort();
      this.#feeds.delete(uuid);
    }
    for (const [uuid, group] of wanted) {
      if (this.#feeds.has(uuid)) continue;
      const feed = { group, uuid, stop: new AbortController(), leader: router.leaderOf(uuid) };
      this.#feeds.set(uuid, feed);
      void this.#follow(feed);
    }
  }

  async #follow({ group, uuid, stop: { signal } }: Feed): Promise<void> {
    const { router, clock, onChanges, onSilence } = this.#options;
    let after: Changes['next'] | null = null;
    let retries = 0;
    const isStopped = (): boolean => signal.aborted;
    while (!isStopped()) {
      const askedMs = clock.monotonicMs();
      const changes: Changes | undefined = await router
        .ask(
          uuid,
          liveMethods.changes,
          { after, waitMs: WAIT_MS, wantsCauses: true },
          WAIT_MS + REPLY_MS,
        )
        .catch(() => undefined);
      if (isStopped()) return;
      after = changes?.next ?? after;
      const retryMs = backoffMs(RETRY, retries);
      if (changes !== undefined) onChanges(group, changes);
      else if (retryMs === SILENCE_MS || clock.monotonicMs() - askedMs > SILENCE_MS)
        onSilence(group, uuid);
      const pauseMs = changes === undefined ? retryMs : Math.max(PAUSE_MS, this.#feeds.size);
      retries = changes === undefined ? retries + 1 : 0;
      await clock.sleep(askedMs + pauseMs - clock.monotonicMs(), signal).catch(() => undefined);
    }
  }
}
