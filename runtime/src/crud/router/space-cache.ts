/**
 * The router's cache of the spaces of each vshard group. It loads unknown spaces from the storages, and storages
 * correct it when they reject a stale request.
 *
 * All replica sets of a group normally have the same spaces, so one response is enough and unavailable storages are not
 * waited for. During a schema change, some replica sets alter a space before the others. If one of the others then
 * reports the old version of that space, the cache keeps the new one.
 *
 * The object for a space is replaced only when the space changes, because other caches use that object as their key.
 */

import { within } from '../../foundation/async/within.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { isAlteredFrom, widestOf } from '../core/common-space.ts';
import { type CrudSpace, isSameSpace } from '../core/crud-space.ts';
import type { SpaceRequest } from '../core/storage-messages.ts';
import type { StorageCalls } from './storage-calls.ts';

/** How long a load waits for more replica sets to respond. A new space may appear on one a moment before the others. */
const OTHERS_MS = 200;
/** The minimum interval between full loads, so that requests for unknown spaces cannot keep the storages busy. */
const PAUSE_MS = 20;
/**
 * A cached space older than this is refreshed in the background. A new index does not make storages reject requests as
 * stale, so the router would otherwise not learn of it.
 */
const FRESH_MS = 5000;
/**
 * How long the router caches which schema versions of a space the replica sets have. Each invalid request triggers that
 * lookup, so without the cache such requests could keep the storages busy.
 */
export const SCHEMA_VERSIONS_CACHE_MS = 200;

type Spaces = Map<string, CrudSpace>;

/** One load of all spaces, which is shared by all callers that arrive before it starts. */
interface Load {
  /** The spaces that callers are waiting for. */
  readonly names: Set<string>;
  /** The longest timeout among the callers. */
  timeoutMs: number;
  /** When the load started, or undefined while it waits for the previous load. */
  begunMs: number | undefined;
  readonly ended: Promise<void>;
}

interface SchemaVersions {
  readonly askedMs: number;
  readonly told: Promise<readonly CrudSpace[]>;
}

export class SpaceCache {
  /** A counter that increases whenever the cache changes, by which the fast path detects that its own data is stale. */
  version = 0;
  readonly #calls: StorageCalls;
  readonly #clock: Clock;
  readonly #known = new Map<string, Spaces>();
  /** The latest load of each group. */
  readonly #loads = new Map<string, Load>();
  /** When each space was last refreshed, by group and name. */
  readonly #renewedMs = new Map<string, Map<string, number>>();
  readonly #schemaVersions = new WeakMap<CrudSpace, SchemaVersions>();
  #renewals = 0;

  constructor(calls: StorageCalls, clock: Clock) {
    this.#calls = calls;
    this.#clock = clock;
  }

  /**
   * Returns the cached space, and refreshes it in the background if it is old. Returns undefined if it is not cached.
   */
  openKnown(group: string, name: string, timeoutMs: number): CrudSpace | undefined {
    const known = this.#known.get(group)?.get(name);
    if (known !== undefined) this.#refresh(group, name, timeoutMs);
    return known;
  }

  async open(group: string, name: string, timeoutMs: number): Promise<CrudSpace> {
    const known = this.openKnown(group, name, timeoutMs);
    if (known !== undefined) return known;
    await this.load(group, timeoutMs, name);
    const found = this.#known.get(group)?.get(name);
    if (found !== undefined) return found;
    const advice = name.includes('.')
      ? 'A total is named SPACE.TOTAL, and can be read once it is built.'
      : 'A reference space is read and written in functions.';
    throw new ClusterError('SCHEMA_MISSING', {
      message: `Space "${name}" doesn't exist on the storages, or is not sharded. ${advice}`,
      details: { space: name },
    });
  }

  /** Refreshes the space from one storage. If that storage does not respond, returns the cached version. */
  async latest(group: string, name: string, timeoutMs: number): Promise<CrudSpace> {
    await this.#renew(group, name, timeoutMs);
    return this.open(group, name, timeoutMs);
  }

  /** Returns the distinct schema versions other than `known` among the replica sets that respond promptly. */
  otherForms(group: string, known: CrudSpace): Promise<readonly CrudSpace[]> {
    const askedMs = this.#clock.monotonicMs();
    const last = this.#schemaVersions.get(known);
    if (last !== undefined && askedMs - last.askedMs < SCHEMA_VERSIONS_CACHE_MS) return last.told;
    const told = this.#schemaVersionsOf(this.#calls.owners(group), known.definition.name).then(
      (schemaVersions) =>
        schemaVersions.filter(
          (schemaVersion, at) =>
            ![known, ...schemaVersions.slice(0, at)].some((other) =>
              isSameSpace(other, schemaVersion),
            ),
        ),
    );
    this.#schemaVersions.set(known, { askedMs, told });
    return told;
  }

  /** Returns the latest load of a group whose spaces are not known yet. */
  firstLoad(): Promise<void> | undefined {
    if (this.#loads.size === this.#known.size) return undefined;
    return [...this.#loads].find(([group]) => !this.#known.has(group))?.[1].ended;
  }

  /** Whether any group has a cached space of this name. */
  has(name: string): boolean {
    return [...this.#known.values()].some((spaces) => spaces.has(name));
  }

  /** Returns the cached spaces of a group, by name. */
  all(group: string): ReadonlyMap<string, CrudSpace> {
    return this.#known.get(group) ?? new Map();
  }

  /**
   * Caches the version of a space that a storage reported, unless the cached version is later. A null `space` means
   * that the storage has no such space.
   */
  learn(group: string, name: string, space: CrudSpace | null): void {
    if (!this.#isEarlier(group, name, space)) this.#keep(group, name, space);
  }

  #isEarlier(group: string, name: string, space: CrudSpace | null): boolean {
    const known = this.#known.get(group)?.get(name);
    return known !== undefined && space !== null && isAlteredFrom(known, space);
  }

  #keep(group: string, name: string, space: CrudSpace | null): void {
    const spaces = this.#known.get(group);
    const latest = space === null ? undefined : this.#asKnown(group, space);
    if (latest === spaces?.get(name)) return;
    this.version += 1;
    if (latest === undefined) spaces?.delete(name);
    else spaces?.set(name, latest);
  }

  /**
   * Reloads all spaces of a group. If the first response lacks the space `name`, the load waits briefly for the other
   * replica sets, because a new space may not exist everywhere yet. A caller that arrives during a load waits for the
   * next load, because the responses to the current one may predate the caller's request.
   */
  async load(group: string, timeoutMs: number, name?: string): Promise<void> {
    // The count is unused. The call is made because it throws if the group does not exist.
    this.#calls.bucketCount(group);
    const last = this.#loads.get(group);
    const load =
      last === undefined || last.begunMs !== undefined ? this.#loadAfter(last, group) : last;
    if (name !== undefined) load.names.add(name);
    load.timeoutMs = Math.max(load.timeoutMs, timeoutMs);
    if (await within(this.#clock, timeoutMs + OTHERS_MS, load.ended)) return;
    throw new ClusterError('NOT_READY', {
      message: `The storages did not report their spaces within ${timeoutMs} ms.`,
    });
  }

  #refresh(group: string, name: string, timeoutMs: number): void {
    const renewedMs = this.#renewedMs.get(group) ?? new Map<string, number>();
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - (renewedMs.get(name) ?? Number.NEGATIVE_INFINITY) < FRESH_MS) return;
    this.#renewedMs.set(group, renewedMs.set(name, nowMs));
    void this.#renew(group, name, timeoutMs);
  }

  /** Refreshes one space from one storage, chosen round-robin. That costs no more than a request for a row. */
  async #renew(group: string, name: string, timeoutMs: number): Promise<void> {
    try {
      const owners = this.#calls.owners(group);
      this.#renewals += 1;
      const owner = owners[this.#renewals % owners.length] ?? '';
      const reported = (await this.#spacesOf(owner, { space: name }, timeoutMs)).get(name) ?? null;
      // If this storage reports an earlier schema version than the cached one, perhaps it has just not altered the
      // space yet. To find out, all replica sets are queried, and the latest version that any of them has is cached.
      const schemaVersions = this.#isEarlier(group, name, reported)
        ? await this.#schemaVersionsOf(owners, name)
        : [];
      this.#keep(group, name, widestOf(schemaVersions) ?? reported);
    } catch {
      // If the refresh fails, the cached version stays in use.
    }
  }

  /** Returns the space as each replica set has it, skipping those that do not respond promptly. */
  async #schemaVersionsOf(owners: readonly string[], name: string): Promise<readonly CrudSpace[]> {
    const answers = await Promise.allSettled(
      owners.map((owner) => this.#spacesOf(owner, { space: name }, OTHERS_MS)),
    );
    return answers.flatMap((one) => (one.status === 'fulfilled' ? [...one.value.values()] : []));
  }

  #loadAfter(last: Load | undefined, group: string): Load {
    const load: Load = {
      names: new Set(),
      timeoutMs: 0,
      begunMs: undefined,
      ended: this.#turn(last).then((nowMs) => {
        load.begunMs = nowMs;
        return this.#ask(group, load);
      }),
    };
    this.#loads.set(group, load);
    return load;
  }

  /** Waits until the next load may start, and returns the current time. */
  async #turn(last: Load | undefined): Promise<number> {
    await last?.ended.catch(() => undefined);
    const { begunMs = Number.NEGATIVE_INFINITY } = last ?? {};
    const pauseMs = begunMs + PAUSE_MS - this.#clock.monotonicMs();
    if (pauseMs > 0) await this.#clock.sleep(pauseMs);
    return this.#clock.monotonicMs();
  }

  /**
   * Returns the replica sets that own the group's buckets. If none is known, it waits for bucket discovery to find one.
   * That can happen on a new router, which starts from the cluster's initial bucket assignment: all replica sets of
   * that assignment may have been removed since.
   */
  async #findOwners(group: string, timeoutMs: number): Promise<readonly string[]> {
    const deadlineMs = this.#clock.monotonicMs() + timeoutMs;
    for (;;) {
      const owners = this.#calls.owners(group);
      if (owners.length > 0) return owners;
      if (this.#clock.monotonicMs() >= deadlineMs) {
        throw new ClusterError('NOT_READY', {
          message: `No replica set has reported within ${timeoutMs} ms that it has buckets of group "${group}": see "tonearm rebalance status".`,
        });
      }
      await this.#clock.sleep(PAUSE_MS);
    }
  }

  async #ask(group: string, load: Load): Promise<void> {
    const deadlineMs = this.#clock.monotonicMs() + load.timeoutMs;
    const owners = await this.#findOwners(group, load.timeoutMs);
    try {
      await this.#askThese(owners, group, load);
    } catch (error) {
      const timeoutMs = deadlineMs - this.#clock.monotonicMs();
      const areOthers = this.#calls.owners(group).some((owner) => !owners.includes(owner));
      if (timeoutMs <= 0 || !areOthers) throw error;
      // The load failed, but the router has meanwhile learned of other bucket owners, so it is repeated with those.
      await this.#ask(group, { ...load, timeoutMs });
    }
  }

  async #askThese(
    owners: readonly string[],
    group: string,
    { names, timeoutMs }: Load,
  ): Promise<void> {
    const answers: Spaces[] = [];
    const failures: unknown[] = [];
    const asked = owners.map(async (owner) => {
      try {
        answers.push(await this.#spacesOf(owner, null, timeoutMs));
      } catch (error) {
        failures.push(error);
        throw error;
      }
    });
    const all = Promise.allSettled(asked);
    await Promise.any(asked).catch(() => undefined);
    const isReported = (name: string): boolean => answers.some((spaces) => spaces.has(name));
    if (![...names].every(isReported)) await within(this.#clock, OTHERS_MS, all);
    if (answers.length === 0) throw failures[0];
    this.version += 1;
    const reported = new Map(answers.toReversed().flatMap((spaces) => [...spaces]));
    for (const [name, space] of reported) reported.set(name, this.#asKnown(group, space));
    this.#known.set(group, reported);
  }

  #asKnown(group: string, space: CrudSpace): CrudSpace {
    const known = this.#known.get(group)?.get(space.definition.name);
    return known !== undefined && isSameSpace(known, space) ? known : space;
  }

  /** Fetches the requested space from a replica set, or all spaces if `request` is null. */
  async #spacesOf(owner: string, request: SpaceRequest | null, timeoutMs: number): Promise<Spaces> {
    const call = { fn: 'spaces', mode: 'read', request, timeoutMs, options: {} } as const;
    const { answer } = await this.#calls.ofReplicaSet<readonly CrudSpace[]>(owner, call);
    if (answer.kind === 'done')
      return new Map(answer.result.map((space) => [space.definition.name, space]));
    throw new ClusterError('NOT_READY', {
      message:
        answer.kind === 'refused' ? answer.message : 'The storage did not report its spaces.',
    });
  }
}
