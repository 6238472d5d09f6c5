/**
 * The router side of live queries.
 *
 * A keyed query reads only the rows of one bucket, so it must run again exactly when that bucket may have changed in a space
 * that the query or a guard has read. A `queryAll` is filed under `ALL_BUCKETS`, and a change of any bucket counts for it.
 * Each run is an ordinary call, with the queue, the budget and the routing of any other.
 * `docs/reference/live-queries.md` has the guarantees.
 *
 * Users who watch the same query run together. Nothing passes between them, because:
 *
 * - A user gets a result only from a run whose storage has admitted that user to it (see `functions/storage/watched-run.ts`,
 *   and `functions/router/guarded-read.ts` for a `queryAll`).
 *   What earlier runs have shown decides only who is asked for together.
 * - An error ends a watch only if the run was for that user alone. A user whom a run has not served gets such a run next.
 *
 * A browser has one stream. Any router authenticates a request that starts or stops watches, and forwards it to the
 * stream's router. If that fails, the browser replaces its stream, so no capability is needed.
 */
import type { Capacity } from '../contract/capacity/capacity.ts';
import type { Capabilities } from '../contract/shared-capabilities.ts';
import { assert } from '../foundation/assert.ts';
import type { Clock } from '../foundation/clock.ts';
import type { ClusterError } from '../foundation/errors.ts';
import { textOfBytes } from '../foundation/node/native-bytes.ts';
import { ALL_BUCKETS } from '../functions/core/call-key.ts';
import { encodeValue } from '../functions/core/function-values.ts';
import type { StampedResult } from '../functions/core/messages.ts';
import type { FunctionRouter, Location } from '../functions/router/function-router.ts';
import { decode } from '../net/core/msgpack/decode.ts';
import { asClusterError } from '../net/internal-calls.ts';
import type { RouterService } from '../sharding/router/router-service.ts';
import { ANY_CAUSE } from '../storage/core/memory/buckets/changed-buckets.ts';
import { ChangeFeeds } from './change-feeds.ts';
import {
  intervalOf,
  isSurvivable,
  requireQuery,
  requireSmallInput,
  requireSmallResult,
  tooManyWatches,
  type WatchLimits,
} from './core/watch-rules.ts';
import type { Changes } from './peer-methods.ts';
import { QueryTable } from './query-table.ts';
import { RunQueue } from './run-queue.ts';
import { clientsOf, type SharedQuery } from './shared-query.ts';
import { SharedWatch, UserQuery } from './user-query.ts';
import type { Watch, WatchCall, Watches } from './watch.ts';
import { WatchMemory } from './watch-memory.ts';

export interface WatchServiceOptions {
  readonly functions: Pick<FunctionRouter, 'callStamped' | 'locate' | 'kindOf'>;
  readonly router: Pick<RouterService, 'ask' | 'leaderOf' | 'routes'>;
  readonly capabilities: Pick<Capabilities, 'has'>;
  readonly clock: Clock;
  readonly limits: WatchLimits;
  /** Returns an object that a hot reload replaces. */
  readonly code: () => object;
}

export class WatchService implements Watches {
  readonly feeds: ChangeFeeds;
  readonly #options: WatchServiceOptions;
  readonly #queue: RunQueue;
  readonly #table: QueryTable;
  readonly #memory: WatchMemory;
  #watches = 0;
  #code: object | undefined;

  constructor(options: WatchServiceOptions) {
    this.#options = options;
    const { router, clock } = options;
    this.#memory = new WatchMemory(options.limits);
    this.#table = new QueryTable({
      onNewGroup: () => this.feeds.wake(),
      onDeleted: (query) => this.#queue.forget(query),
    });
    this.#queue = new RunQueue({
      clock,
      laneOf: ({ call, bucketId }) =>
        `${bucketId === ALL_BUCKETS ? call.group : router.routes.of(call.group)?.ownerOf(bucketId)} ${call.role}.${call.name}`,
      run: (query) => this.#run(query),
    });
    this.feeds = new ChangeFeeds({
      router,
      clock,
      watchedGroups: () => this.#table.groups(),
      onChanges: (group, changes) => this.#changed(group, changes),
      onSilence: (group, uuid) => this.#silent(group, uuid),
    });
  }

  open(call: WatchCall, onUpdate: () => void): Watch {
    const { limits } = this.#options;
    if (this.#watches >= limits.watches) throw tooManyWatches(limits);
    const [query, member] = this.#join(call);
    const watch = new SharedWatch({
      firstRun: member.runs + 1,
      client: call.client,
      memory: this.#memory,
      onUpdate,
      onClose: (own) => this.#close(member, own),
    });
    member.watches.add(watch);
    this.#watches += 1;
    query.due.add(member);
    query.isAwaited = true;
    this.#queue.request(query);
    return watch;
  }

  /** Follows a new topology, and runs every query again if this instance has loaded other code. */
  rolesApplied(): void {
    this.feeds.wake();
    if (this.#code === this.#options.code()) return;
    this.#code = this.#options.code();
    this.#runAgain(this.#table.all());
  }

  /** An instance without watches reports nothing. */
  capacities(): readonly Capacity[] {
    const { watches, bytes } = this.#options.limits;
    if (this.#watches === 0) return [];
    const used = this.#watches;
    return [
      { resource: 'watches', used, limit: watches, isRejecting: used >= watches },
      { resource: 'watch_memory', used: this.#memory.used, limit: bytes, isRejecting: false },
    ];
  }

  #join(asked: WatchCall): readonly [SharedQuery, UserQuery] {
    const { role, name, user, rule, isAnonymous = false } = asked;
    const bytes = encodeValue(asked.input, 'input', true);
    requireSmallInput(`${role}.${name}`, bytes.length);
    const call = { role, name, user, rule, input: decode(bytes), group: asked.group, isAnonymous };
    const { group, bucketId, definition } = this.#locate(call);
    const key = JSON.stringify([group, role, name, isAnonymous, rule]) + textOfBytes(bytes);
    const query = this.#table.find(key, user);
    const known = query?.members.get(user);
    if (query !== undefined && known !== undefined) return [query, known];
    const member = new UserQuery(key, { ...call, group });
    this.#memory.charge(isAnonymous, member.inputBytes);
    const joined = this.#table.add(member, bucketId, !this.#mayShare());
    joined.intervalMs = intervalOf(definition);
    return [joined, member];
  }

  #mayShare(): boolean {
    return this.#options.capabilities.has('shared-runs');
  }

  #locate({ role, name, input, user, group }: WatchCall): Location {
    const { functions } = this.#options;
    const call = { role, name, input, user, options: { group } };
    requireQuery(`${role}.${name}`, functions.kindOf(call));
    return functions.locate(call);
  }

  #close(member: UserQuery, watch: SharedWatch): void {
    if (!member.watches.delete(watch)) return;
    this.#watches -= 1;
    if (member.watches.size > 0) return;
    const { user, isAnonymous } = member.call;
    this.#memory.charge(isAnonymous, -member.inputBytes);
    this.#memory.replace(isAnonymous, [member.result], undefined);
    member.result = undefined;
    const query = this.#table.find(member.key, user);
    if (query !== undefined) this.#table.remove(query, member);
  }

  #changed(group: string, { buckets, ranges, causes = [] }: Changes): void {
    const byBucket = this.#table.bucketsOf(group);
    const changed = new Set<SharedQuery>();
    const note = (bucketId: number, cause: string): void => {
      for (const query of byBucket?.get(bucketId) ?? []) {
        query.causes.add(cause);
        changed.add(query);
      }
    };
    for (const [cause, ids] of causes) for (const id of ids) note(id, cause);
    for (const id of buckets) note(id, ANY_CAUSE);
    for (const { first, last } of ranges)
      for (let id = first; id <= last; id++) note(id, ANY_CAUSE);
    for (const [cause] of causes) note(ALL_BUCKETS, cause);
    if (buckets.length + ranges.length > 0) note(ALL_BUCKETS, ANY_CAUSE);
    for (const query of changed) this.#review(query);
  }

  /** Runs the queries that may need a replica set whose changes are unknown. */
  #silent(group: string, uuid: string): void {
    const routes = this.#options.router.routes.of(group);
    const mayOwn = (bucketId: number): boolean =>
      bucketId === ALL_BUCKETS
        ? (routes?.owners().has(uuid) ?? true)
        : (routes?.ownerOf(bucketId) ?? uuid) === uuid;
    for (const [bucketId, queries] of this.#table.bucketsOf(group) ?? [])
      if (mayOwn(bucketId)) this.#runAgain(queries);
  }

  #runAgain(queries: Iterable<SharedQuery>): void {
    for (const query of queries) {
      query.causes.add(ANY_CAUSE);
      this.#review(query);
    }
  }

  #review(query: SharedQuery): void {
    if (query.review()) this.#queue.request(query);
  }

  async #run(query: SharedQuery): Promise<ClusterError | undefined> {
    const members = query.begin();
    try {
      if (members.length > 1 && !this.#mayShare()) this.#separate(query, members);
      else if (members.length > 0) this.#store(query, members, await this.#read(query, members));
      return undefined;
    } catch (thrown) {
      return this.#fail(query, members, asClusterError(thrown));
    } finally {
      query.finish();
      this.#review(query);
    }
  }

  #read(query: SharedQuery, members: readonly UserQuery[]): Promise<StampedResult> {
    const { call } = members[0] as UserQuery;
    const { role, name, input, user, rule, group } = call;
    // A reload can change `by` and `watchEveryMs`.
    const { bucketId, definition } = this.#locate(call);
    this.#table.refile(query, bucketId);
    query.intervalMs = intervalOf(definition);
    const listed = clientsOf(members);
    const clients =
      members.length === 1
        ? listed
        : { clients: listed, users: members.map((one) => one.call.user) };
    const asked = { role, name, input, user, rule, options: { group }, needsLeader: true, clients };
    return this.#options.functions.callStamped(asked);
  }

  #store(query: SharedQuery, members: readonly UserQuery[], reply: StampedResult): void {
    const { admitted = [true], spaces } = reply;
    for (const unchecked of within(query, members.slice(admitted.length))) query.due.add(unchecked);
    this.#separate(
      query,
      members.filter((_, at) => admitted[at] === false),
    );
    const served = within(
      query,
      members.filter((_, at) => admitted[at] === true),
    );
    if (served.length === 0) return;
    const { call, bucketId } = query;
    requireSmallResult(`${call.role}.${call.name}`, reply.result.length);
    const result = query.keep(reply.result);
    const old = served.filter((member) => !member.has(result)).map((member) => member.result);
    this.#memory.replace(call.isAnonymous, old, result);
    const reading = { result, bucketId, spaces, turns: reply.turns && new Map(reply.turns) };
    for (const member of served) member.succeeded(reading);
    const isAlone = reply.isShareable !== true || !this.#mayShare();
    for (const member of within(query, served)) {
      if (isAlone === (query.key !== member.key)) continue;
      const next = this.#move(query, member, isAlone);
      next.ranMs = Math.max(next.ranMs, query.ranMs);
      this.#review(next);
    }
  }

  /** Returns the error if the run must be repeated. */
  #fail(
    query: SharedQuery,
    members: readonly UserQuery[],
    error: ClusterError,
  ): ClusterError | undefined {
    if (isSurvivable(error)) {
      for (const member of within(query, members)) query.due.add(member);
      for (const member of within(query, members)) member.stalled(error);
      return error;
    }
    if (members.length > 1) this.#separate(query, members);
    else members[0]?.failed(error);
    return undefined;
  }

  /** Gives each of these members a run of its own. */
  #separate(query: SharedQuery, members: readonly UserQuery[]): void {
    for (const member of within(query, members)) {
      assert(query.key === member.key, 'a member that runs with others is not alone');
      const own = this.#move(query, member, true);
      own.due.add(member);
      own.isAwaited = true;
      this.#queue.request(own);
    }
  }

  /** A member moves only at the end of its run, so its runs never overlap. */
  #move(from: SharedQuery, member: UserQuery, isAlone: boolean): SharedQuery {
    const isDue = from.due.has(member) || member.isAffectedBy(from.causes);
    const to = this.#table.add(member, from.bucketId, isAlone);
    to.intervalMs = from.intervalMs;
    if (isDue) to.due.add(member);
    if (isDue && from.isAwaited) to.isAwaited = true;
    this.#table.remove(from, member);
    return to;
  }
}

/** Leaves out those that have closed their watches or moved since the run began. */
function within(query: SharedQuery, members: readonly UserQuery[]): readonly UserQuery[] {
  return members.filter((member) => query.members.get(member.call.user) === member);
}
