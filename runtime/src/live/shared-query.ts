/** The users whose equal queries run together, and which of them need a run. A user whose result may be personal is alone in one. */
import type { ClusterError } from '../foundation/errors.ts';
import type { ListedClients } from '../functions/core/messages.ts';
import type { UserQuery } from './user-query.ts';

/** With more watching clients, a run reads the turns of all clients that have recently written to the bucket. */
const LISTED_CLIENTS_MAX = 64;
/** Further users wait for the next run. */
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
  /** The next run begins no earlier than this. */
  restsUntilMs = 0;
  #isReading = false;

  constructor(key: string, call: SharedQuery['call']) {
    this.key = key;
    this.call = call;
  }

  /** Begins a run, and returns the members for which it counts. */
  begin(): readonly UserQuery[] {
    const members = this.due.values().take(RUN_USERS_MAX).toArray();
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
    if (this.causes.size > 0)
      for (const member of this.members.values())
        if (member.isAffectedBy(this.causes)) this.due.add(member);
    this.causes.clear();
    return this.due.size > 0;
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
