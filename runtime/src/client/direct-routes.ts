/**
 * Connections to the leaders of the storages, and which of them has a row.
 *
 * All of it is advice: a storage passes on what is not its own, as a router does. So nobody waits for routes or for a
 * connection, and old routes cost a hop, never a wrong answer.
 */
import {
  leaderFor,
  type RowHint,
  type SpaceRoutes,
  spaceRoutesSchema,
} from '../crud/core/space-routes.ts';
import type { Calls } from './calls.ts';
import { Entrance, type EntranceOptions } from './entrance.ts';
import { callFrame } from './question.ts';

/** Routes of a space are asked for so often while it is used. */
const REFRESH_MS = 2000;
/** Those of a space that was not used for so long may name a leader that is frozen, and was replaced long ago. */
const FORGET_MS = 2 * REFRESH_MS;

export class DirectRoutes {
  readonly #calls: Calls;
  readonly #options: EntranceOptions;
  readonly #routes = new Map<string, SpaceRoutes>();
  readonly #askedMs = new Map<string, number>();
  readonly #leaders = new Map<string, Entrance>();
  readonly #stopped = new AbortController();

  constructor(calls: Calls, options: Omit<EntranceOptions, 'onChange'>) {
    this.#calls = calls;
    this.#options = { ...options, onChange: () => undefined };
  }

  /** Undefined while the leader is not known, or not connected. */
  find(space: string, hint: RowHint): Entrance | undefined {
    if (this.#stopped.signal.aborted) return undefined;
    this.#refresh(space);
    const routes = this.#routes.get(space);
    const uri = routes && leaderFor(routes, hint);
    if (uri === undefined) return undefined;
    const leader = this.#leaders.get(uri) ?? new Entrance(uri, this.#options);
    this.#leaders.set(uri, leader);
    leader.open();
    return leader.load === undefined ? undefined : leader;
  }

  /** Asks for no more routes, and gives none. */
  stop(): void {
    this.#stopped.abort('the client is closed');
  }

  close(): void {
    for (const leader of this.#leaders.values()) leader.close();
  }

  #refresh(space: string): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs < (this.#askedMs.get(space) ?? Number.NEGATIVE_INFINITY) + REFRESH_MS) return;
    for (const [name, askedMs] of this.#askedMs)
      if (nowMs - askedMs > FORGET_MS) this.#routes.delete(name);
    this.#askedMs.set(space, nowMs);
    // What is known stays; the calls themselves tell what is wrong.
    this.#learn(space).catch(() => undefined);
  }

  async #learn(space: string): Promise<void> {
    // Not as crud: an instance of a version without it serves all other calls, and is not to be left.
    const kind = { isRead: true, isWhole: true, isCrud: false };
    const call = { ...kind, frame: callFrame('crud.routes', { space }) };
    const [answer] = await this.#calls.run(call, {
      timeoutMs: REFRESH_MS,
      signal: this.#stopped.signal,
    });
    this.#routes.set(space, spaceRoutesSchema.parse(answer));
    const ranges = [...this.#routes.values()].flatMap((routes) => routes.ranges);
    const named = new Set(ranges.map(({ uri }) => uri));
    for (const [uri, leader] of this.#leaders) {
      if (named.has(uri)) continue;
      this.#leaders.delete(uri);
      leader.retire();
    }
  }
}
