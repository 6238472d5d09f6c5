/** The users whose equal queries run together, and which of them need a run. A user whose result may be personal is alone in one. */
import type { ClusterError } from '../foundation/errors.ts';
import { ALL_BUCKETS } from '../functions/core/call-key.ts';
import type { ListedClients } from '../functions/core/messages.ts';
import { KEYED_INTERVAL_MS } from './core/watch-rules.ts';
import type { UserQuery } from './user-query.ts';

/** With more watching clients, a run reads the turns of all clients that have recently written to the bucket. */
const LISTED_CLIENTS_MAX = 64;
/** Further users of a keyed query wait for the next run, which follows soon. */
const RUN_USERS_MAX = 2000;

export class SharedQuery {
  readonly key: string;
  readonly call: Omit<UserQuery['call'], 'user'>;
  readonly members = new Map<string, UserQuery>();
  /** The members that need a run, those that have waited longest first. */
  readonly due = new Set<UserQuery>();
  /**
   * The causes of the bucket's changes that have not been compared with what the members have read. During a run they wait
   * here, because it may read other spaces than the last one did.
   */
  readonly causes = new Set<string>();
  bucketId = 0;
  /** A query is `outdated` if another run was requested during the current one. */
  state: 'idle' | 'waiting' | 'running' | 'outdated' = 'idle';
  /** The shortest time between the beginnings of two runs. */
  intervalMs: number = KEYED_INTERVAL_MS;
  /** When the last run began. */
  ranMs: number = Number.NEGATIVE_INFINITY;
  /** After an error, the next run begins no earlier than this. */
  retryMs = 0;
  /** Whether a watcher has no result yet, or a stale one. */
  isAwaited = false;
  #isReading = false;

  constructor(key: string, call: SharedQuery['call']) {
    this.key = key;
    this.call = call;
  }

  /** Begins a run, and returns the members for which it counts. */
  begin(): readonly UserQuery[] {
    const most = this.bucketId === ALL_BUCKETS ? Infinity : RUN_USERS_MAX;
    const members = this.due.values().take(most).toArray();
    for (const member of members) {
      this.due.delete(member);
      member.runs += 1;
    }
    this.#isReading = true;
    return members;
  }

  finish(): void {
    this.#isReading = false;
  }

  /** Marks the members that the `causes` affect as due, and returns whether a run must be requested now. */
  review(): boolean {
    if (this.#isReading) return false;
    if (this.causes.size > 0 && this.due.size < this.members.size) this.#markAffected();
    this.causes.clear();
    return this.due.size > 0;
  }

  /** A `queryAll` is told of every write in its group, so its members' shared list of spaces is compared only once. */
  #markAffected(): void {
    let unaffected: readonly string[] | undefined;
    for (const member of this.members.values()) {
      if (unaffected !== undefined && member.spaces === unaffected) continue;
      if (member.isAffectedBy(this.causes)) this.due.add(member);
      else if (this.bucketId === ALL_BUCKETS) unaffected = member.spaces;
    }
  }

  /** Leaves the state of running, and returns whether another run is needed. */
  ended(): boolean {
    const isOutdated = this.state === 'outdated';
    this.state = 'idle';
    return isOutdated;
  }

  /** Tells the members that wait for a run that their results may be out of date. */
  stalled(error: ClusterError): void {
    for (const member of this.due) member.stalled(error);
  }

  /** Returns these bytes in a form that can be kept. A user who joins gets the very result that the others have. */
  keep(result: Uint8Array): Uint8Array {
    const [first] = this.members.values();
    // The bytes may be part of a connection's buffer, which a view would keep in memory.
    return (first?.has(result) === true ? first.result : undefined) ?? new Uint8Array(result);
  }
}

/** Returns the browser clients among the watchers. */
export function clientsOf(members: readonly UserQuery[]): ListedClients {
  const clients = new Set<string>();
  for (const { watches } of members)
    for (const { client } of watches)
      if (client !== undefined && clients.add(client).size > LISTED_CLIENTS_MAX) return 'all';
  return [...clients];
}
