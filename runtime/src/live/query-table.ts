/** Finds a router's shared queries by their key and by their bucket. A query exists for as long as it has members. */
import { SharedQuery } from './shared-query.ts';
import type { UserQuery } from './user-query.ts';

export interface QueryTableOptions {
  readonly onNewGroup: () => void;
  readonly onDeleted: (query: SharedQuery) => void;
}

type ByBucket = Map<number, Set<SharedQuery>>;

export class QueryTable {
  readonly #options: QueryTableOptions;
  readonly #queries = new Map<string, SharedQuery>();
  readonly #groups = new Map<string, ByBucket>();

  constructor(options: QueryTableOptions) {
    this.#options = options;
  }

  all(): Iterable<SharedQuery> {
    return this.#queries.values();
  }

  groups(): Iterable<string> {
    return this.#groups.keys();
  }

  bucketsOf(group: string): ReadonlyMap<number, ReadonlySet<SharedQuery>> | undefined {
    return this.#groups.get(group);
  }

  /** Returns the query in which a user runs, together with others or alone. */
  find(key: string, user: string): SharedQuery | undefined {
    const shared = this.#queries.get(key);
    return shared?.members.has(user) === true ? shared : this.#queries.get(ownKey(key, user));
  }

  add(member: UserQuery, bucketId: number, isAlone: boolean): SharedQuery {
    const { user } = member.call;
    const key = isAlone ? ownKey(member.key, user) : member.key;
    const query = this.#queries.get(key) ?? new SharedQuery(key, member.call);
    if (query.members.size === 0) {
      this.#queries.set(key, query);
      this.#file(query, bucketId);
    }
    query.members.set(user, member);
    return query;
  }

  remove(query: SharedQuery, member: UserQuery): void {
    query.members.delete(member.call.user);
    query.due.delete(member);
    if (query.members.size > 0) return;
    this.#queries.delete(query.key);
    this.#unfile(query);
    this.#options.onDeleted(query);
  }

  refile(query: SharedQuery, bucketId: number): void {
    if (bucketId === query.bucketId) return;
    this.#unfile(query);
    this.#file(query, bucketId);
  }

  #file(query: SharedQuery, bucketId: number): void {
    const { group } = query.call;
    const byBucket: ByBucket = this.#groups.get(group) ?? new Map<number, Set<SharedQuery>>();
    if (byBucket.size === 0) this.#options.onNewGroup();
    this.#groups.set(group, byBucket);
    byBucket.set(bucketId, (byBucket.get(bucketId) ?? new Set<SharedQuery>()).add(query));
    query.bucketId = bucketId;
  }

  #unfile(query: SharedQuery): void {
    const byBucket = this.#groups.get(query.call.group);
    const queries = byBucket?.get(query.bucketId);
    queries?.delete(query);
    if (queries?.size === 0) byBucket?.delete(query.bucketId);
    if (byBucket?.size === 0) this.#groups.delete(query.call.group);
  }
}

/** A shared key starts with a bracket, so it never equals this. */
function ownKey(key: string, user: string): string {
  return JSON.stringify(user) + key;
}
