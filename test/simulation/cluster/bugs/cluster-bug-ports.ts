/**
 * Deliberately faulty versions of the interfaces (ports) that the real services depend on, such as the clock and the
 * disk. Each breaks one safety rule while the services run unchanged. `cluster-bugs.ts` names each rule, and the
 * violation that the simulation must report.
 */
import {
  type Appointment,
  appointmentSchema,
  type Lease,
  providerKeys,
  type Seat,
} from '../../../../runtime/src/contract/provider-records.ts';
import type { Clock } from '../../../../runtime/src/foundation/clock.ts';
import type { RequiredEntries } from '../../../../runtime/src/replication/core/leader-progress.ts';
import type { Leadership, LeadershipPort } from '../../../../runtime/src/replication/leadership.ts';
import type { ProviderStore } from '../../../../runtime/src/state-provider/provider-store.ts';
import type {
  ProviderEntry,
  ProviderTransaction,
  StateProvider,
} from '../../../../runtime/src/state-provider/state-provider.ts';
import type { Disk } from '../../../../runtime/src/storage/disk.ts';
import type { ServedStorage } from './cluster-bugs.ts';

/**
 * An instance detects that its machine was suspended because the wall clock kept running while the monotonic clock
 * stopped. This bug makes the wall clock stop too, so the suspension goes unnoticed.
 */
export function suspensionUnseen(clock: Clock): Clock {
  const offsetMs = clock.wallMs() - clock.monotonicMs();
  return {
    monotonicMs: () => clock.monotonicMs(),
    wallMs: () => Math.trunc(clock.monotonicMs() + offsetMs),
    sleep: (delayMs, signal) => clock.sleep(delayMs, signal),
  };
}

/**
 * Makes a leader use a proposed in-sync set (`held`) too early. The leader acknowledges a write once the members of
 * that set have it, although the state provider still stores the old set.
 */
export const acknowledgeEarly: RequiredEntries = (inSync, held) =>
  held.length > 0 ? held : inSync;

/**
 * A leader must count its lease TTL from when it sent the renewal request. This bug makes it count from when the state
 * provider's response arrived, so the leader believes that its lease lasts longer than it does. The responses are also
 * delayed, to make that error large enough to matter.
 */
export class DeadlineFromAnswer {
  readonly #clock: Clock;
  readonly #ttlMs: number;
  #answeredMs = Number.NEGATIVE_INFINITY;
  #isFirst = true;

  constructor(clock: Clock, ttlMs: number) {
    this.#clock = clock;
    this.#ttlMs = ttlMs;
  }

  provider(provider: StateProvider, uuid: string): StateProvider {
    const answered = (): void => {
      this.#answeredMs = this.#clock.monotonicMs();
    };
    return {
      ...bound(provider),
      get: async (key, options) => {
        const entry = await provider.get(key, options);
        if (entry?.value.includes(uuid) === true) answered();
        return entry;
      },
      transact: async (transaction, options) => {
        const outcome = await provider.transact(transaction, options);
        // The first response is not delayed, so that a newly appointed leader starts immediately.
        if (!this.#isFirst) await this.#clock.sleep(this.#ttlMs / 2);
        this.#isFirst = false;
        if (outcome.kind === 'applied') answered();
        return outcome;
      },
    };
  }

  leadership(port: LeadershipPort): LeadershipPort {
    return changedLeadership(port, (current) =>
      current.kind === 'leader'
        ? { ...current, deadlineMs: this.#answeredMs + this.#ttlMs }
        : current,
    );
  }
}

/** Reports a missing lease record as a released lease, although its holder may still believe that it has the lease. */
export function absentIsExpired(
  provider: StateProvider,
  replicaSetUuids: readonly string[],
): StateProvider {
  const fake = (uuid: string): ProviderEntry => {
    const lease: Lease = {
      v: 1,
      term: 1,
      holder: uuid,
      incarnation: 1,
      nonce: '',
      released: true,
    };
    return { key: providerKeys.lease(uuid), value: JSON.stringify(lease), revision: 0 };
  };
  return {
    ...bound(provider),
    list: async (prefix, options) => {
      const listing = await provider.list(prefix, options);
      if (![prefix].flat().includes(providerKeys.leases)) return listing;
      const known = new Set(listing.entries.map(({ key }) => key));
      const absent = replicaSetUuids.map(fake).filter(({ key }) => !known.has(key));
      return { ...listing, entries: [...listing.entries, ...absent] };
    },
  };
}

/** Reports every instance of the replica set as in sync. */
export function appointAnyone(
  provider: StateProvider,
  seatsOf: (replicaSetUuid: string) => readonly Seat[],
): StateProvider {
  const widened = (entry: ProviderEntry): ProviderEntry => {
    const appointment = appointmentSchema.parse(JSON.parse(entry.value));
    const inSync = [...seatsOf(entry.key.slice(providerKeys.leaders.length))];
    return { ...entry, value: JSON.stringify({ ...appointment, inSync } satisfies Appointment) };
  };
  return {
    ...bound(provider),
    list: async (prefix, options) => {
      const listing = await provider.list(prefix, options);
      const entries = listing.entries.map((entry) =>
        entry.key.startsWith(providerKeys.leaders) ? widened(entry) : entry,
      );
      return { ...listing, entries };
    },
  };
}

/** Reports a write of the file `forgotten` as complete before it is on disk. */
export function forgetful(disk: Disk, clock: Clock, forgotten: string): Disk {
  let after: Promise<void> = Promise.resolve();
  return {
    ...disk,
    async writeAtomic(file, bytes) {
      if (file !== forgotten) return disk.writeAtomic(file, bytes);
      after = after.then(() => clock.sleep(500)).then(() => disk.writeAtomic(file, bytes));
      return undefined;
    },
  };
}

/**
 * Makes the leader's lease appear never to expire. A leader normally checks its lease twice per write: at the start,
 * and before the acknowledgement. This bug disables both checks. Adding `writesWithLease` restores the first one.
 */
export function endlessLease(port: LeadershipPort): LeadershipPort {
  return changedLeadership(port, (current) =>
    current.kind === 'leader' ? { ...current, deadlineMs: Number.POSITIVE_INFINITY } : current,
  );
}

/** Accepts a write only if `holdsLease` returns true when it starts, even if `storage` considers itself writable. */
export function writesWithLease(
  storage: ServedStorage,
  holdsLease: () => boolean,
  refuse: () => Error,
): ServedStorage {
  return {
    get isWritable() {
      return storage.isWritable && holdsLease();
    },
    read: (work, options) => storage.read(work, options),
    write: (work, options) =>
      holdsLease() ? storage.write(work, options) : Promise.reject(refuse()),
  };
}

/** Lets a leader serve reads from its local data even if its lease has expired. */
export function readsWithoutLease(storage: ServedStorage, leads: () => boolean): ServedStorage {
  return {
    get isWritable() {
      return storage.isWritable;
    },
    read: (work, options) => storage.read(work, leads() ? { consistency: 'local' } : options),
    write: (work, options) => storage.write(work, options),
  };
}

/** Acknowledges a write as soon as the leader has applied it. */
export function answersEarly(storage: ServedStorage): ServedStorage {
  return {
    get isWritable() {
      return storage.isWritable;
    },
    read: (work, options) => storage.read(work, options),
    write: (work, options) =>
      new Promise((resolve, reject) => {
        storage
          .write((transaction) => {
            const result = work(transaction);
            // The microtask runs after the transaction has been applied to the engine.
            queueMicrotask(() => resolve(result));
            return result;
          }, options)
          .catch(reject);
      }),
  };
}

/**
 * Stores leader appointments without checking who holds the coordinator lock. It also delays them by `delayMs`, so that
 * the lock can change hands in the meantime.
 */
export function withoutTheLock(
  provider: StateProvider,
  clock: Clock,
  delayMs: number,
): StateProvider {
  return {
    ...bound(provider),
    transact: async (transaction, options) => {
      if (!isAppointment(transaction)) return provider.transact(transaction, options);
      await clock.sleep(delayMs);
      const compare = transaction.compare.filter(({ key }) => key !== providerKeys.lock);
      return provider.transact({ ...transaction, compare }, options);
    },
  };
}

/** Lets the old leader keep writing after a switchover, until the lease that it has given up would have expired. */
export class KeptDeadline {
  readonly #clock: Clock;
  #last: Extract<Leadership, { kind: 'leader' }> | undefined;
  #isKept = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  provider(provider: StateProvider): StateProvider {
    return {
      ...bound(provider),
      transact: (transaction, options) => {
        if (isAppointment(transaction)) this.#isKept = true;
        return provider.transact(transaction, options);
      },
    };
  }

  leadership(port: LeadershipPort): LeadershipPort {
    return changedLeadership(port, (current) => {
      if (current.kind === 'leader' && Number.isFinite(current.deadlineMs)) this.#last = current;
      const last = this.#last;
      const isBefore = last !== undefined && this.#clock.monotonicMs() < last.deadlineMs;
      return this.#isKept && isBefore ? last : current;
    });
  }
}

function changedLeadership(
  port: LeadershipPort,
  change: (current: Leadership) => Leadership,
): LeadershipPort {
  return {
    current: () => change(port.current()),
    onChange: (listener) => port.onChange(listener),
    proposeInSync: (seats, reason) => port.proposeInSync(seats, reason),
  };
}

/** Returns whether the transaction appoints a leader, either by a coordinator or in a switchover. */
function isAppointment({ writes }: ProviderTransaction): boolean {
  return writes.length > 1 && writes.some(({ key }) => key.startsWith(providerKeys.leaders));
}

/**
 * Skips the check of the store's epoch, which changes when the store is recreated. A recreated store then accepts
 * transactions that were meant for the old one, if the revisions match.
 */
export function epochNotCompared(store: ProviderStore): ProviderStore {
  return {
    read: (ranges, options) => store.read(ranges, options),
    transact: (transaction, options) => {
      const equal = transaction.equal.filter(({ value }) => value === null);
      return store.transact({ ...transaction, equal }, options);
    },
    watch: (prefix, from, listener, signal) => store.watch(prefix, from, listener, signal),
    close: () => store.close(),
  };
}

export function bound(provider: StateProvider): StateProvider {
  return {
    get: (key, options) => provider.get(key, options),
    list: (prefix, options) => provider.list(prefix, options),
    transact: (transaction, options) => provider.transact(transaction, options),
    watch: (prefix, from, onChanges, signal) => provider.watch(prefix, from, onChanges, signal),
    placeOf: (revision) => provider.placeOf(revision),
    revisionAt: (place) => provider.revisionAt(place),
    close: () => provider.close(),
  };
}
