/** Checks bucket ownership from outside, by looking at which leaders would accept a read or a write. */
import type { BucketTable } from '../../../runtime/src/storage/core/memory/buckets/bucket-table.ts';
import { ACCOUNTS, faultsIn } from '../../bank/bank.ts';
import type { Note } from '../../bank/bank-clients.ts';
import type { Machine } from '../cluster/cluster-machine.ts';

export interface OwnerCheckerOptions {
  /** The machines of each replica set. */
  readonly sets: readonly (readonly Machine[])[];
  readonly bucketCount: number;
  readonly violate: (message: string) => void;
  readonly count: (what: string) => void;
}

export class OwnerChecker {
  readonly #options: OwnerCheckerOptions;
  /** The most recent owner of each bucket. */
  readonly #owners = new Map<number, string>();

  constructor(options: OwnerCheckerOptions) {
    this.#options = options;
  }

  /** Checks that no two leaders would read or write the same bucket at this moment. */
  moment(): void {
    const { bucketCount, violate } = this.#options;
    const leaders = this.#leaders();
    if (leaders.length < 2) return;
    for (let id = 1; id <= bucketCount; id++) {
      const owners = leaders.filter(({ buckets }) => buckets.isThere && buckets.isReadable(id));
      const [owner] = owners;
      if (owner !== undefined) this.#noteOwner(id, owner.machine);
      if (owners.length < 2) continue;
      const names = owners.map(({ name, buckets }) => `${name} (${buckets.statusOf(id)})`);
      violate(`bucket ${id} has two owners: ${names.join(', ')}`);
      return;
    }
  }

  /**
   * Describes what has not recovered yet. Returns undefined once each bucket has one owner and all transfers are
   * cleaned up.
   */
  whatIsMissing(): string | undefined {
    const { sets, bucketCount } = this.#options;
    const leaders = this.#leaders();
    if (leaders.length < sets.length) return 'not every replica set has a leader';
    for (const { name, buckets } of leaders) {
      const { active = 0, ...others } = buckets.counts;
      if (Object.keys(others).length > 0) {
        return `${name} still has ${JSON.stringify({ active, ...others })}`;
      }
    }
    const owned = leaders.reduce((sum, { buckets }) => sum + buckets.countOf('active'), 0);
    return owned === bucketCount ? undefined : `${owned} of ${bucketCount} buckets have an owner`;
  }

  /**
   * Checks every note, which is a row to which one client writes increasing numbers. No note may lack an acknowledged
   * write or exist twice.
   */
  async end(notes: ReadonlyMap<string, Note>): Promise<void> {
    // Clients keep writing during this check, which raises each note's lowest valid value. A read can only be required
    // to show the writes acknowledged before it began, so those values are copied first.
    const least = new Map([...notes].map(([id, note]) => [id, note.least]));
    const found = new Map<string, number[]>();
    for (const leader of this.#leaders()) await this.#read(leader.machine, found);
    for (const [id, from] of least) {
      const { bucket = 0, most = 0 } = notes.get(id) ?? {};
      const [value = 0, ...more] = found.get(id) ?? [];
      if (more.length === 0 && value >= from && value <= most) continue;
      const there = JSON.stringify(found.get(id) ?? []);
      this.#options.violate(
        `in the end note ${id} of bucket ${bucket} is ${there}, not ${from} to ${most}`,
      );
    }
  }

  async #read(machine: Machine, found: Map<string, number[]>): Promise<void> {
    const storage = machine.process?.storage;
    const faults = await storage?.read((reader) => {
      for (const [id, , value] of reader.select('notes', [])) {
        found.set(id as string, [...(found.get(id as string) ?? []), value as number]);
      }
      const owned = storage.buckets.idsOf('active');
      const isOther = reader.count('accounts') !== owned.length * ACCOUNTS;
      return [
        ...owned.flatMap((bucket) => faultsIn(reader, bucket)),
        ...(isOther ? [`${machine.name} has rows of other buckets`] : []),
      ];
    });
    for (const fault of faults ?? []) this.#options.violate(`in the end ${fault}`);
  }

  #noteOwner(id: number, { replicaSetUuid }: Machine): void {
    const before = this.#owners.get(id);
    if (before === replicaSetUuid) return;
    this.#owners.set(id, replicaSetUuid);
    if (before !== undefined) this.#options.count('moved');
  }

  #leaders(): readonly {
    readonly machine: Machine;
    readonly name: string;
    readonly buckets: BucketTable;
  }[] {
    return this.#options.sets.flatMap((machines) => {
      const machine = machines.find(({ isWritable }) => isWritable);
      const buckets = machine?.process?.storage.buckets;
      return machine === undefined || buckets === undefined
        ? []
        : [{ machine, name: machine.name, buckets }];
    });
  }
}
