/**
 * Which replica set has which bucket, as far as a router knows: a number per bucket.
 *
 * It begins with the first assignment, and learns: from storages that tell which buckets they have, and from refusals,
 * which say where a bucket went. Where it is wrong nothing is lost but a moment, because whoever does not have a bucket
 * refuses calls for it.
 */
import type { BucketRange, VshardGroup } from '../../../contract/cluster-config.ts';

export type OwnedRange = Omit<BucketRange, 'replicaset_uuid'>;

const UNKNOWN = 0;

export class BucketRoutes {
  readonly bucketCount: number;
  /** By bucket: a place among the replica sets. */
  readonly #owners: Uint16Array;
  readonly #sets: (string | undefined)[] = [undefined];
  readonly #counts: number[] = [];
  /** Until a bucket moves: every select asks. */
  #sorted: ReadonlyMap<string, number> | undefined;

  constructor({ bucket_count: count, assignment }: VshardGroup) {
    this.bucketCount = count;
    this.#owners = new Uint16Array(count + 1);
    this.#counts[UNKNOWN] = count;
    for (const { replicaset_uuid: uuid, ...range } of assignment) {
      if (uuid !== 'expelled') this.told(uuid, [range]);
    }
  }

  get unknownCount(): number {
    return this.#countAt(UNKNOWN);
  }

  /** Undefined: nobody has said that he has it. */
  ownerOf(bucketId: number): string | undefined {
    return this.#sets[this.placeOf(bucketId)];
  }

  /** The same as a number, for those who keep something for each replica set. */
  placeOf(bucketId: number): number {
    return this.#owners[bucketId] ?? UNKNOWN;
  }

  /** Replica sets that have buckets, sorted, and how many. */
  owners(): ReadonlyMap<string, number> {
    this.#sorted ??= this.#sortOwners();
    return this.#sorted;
  }

  #sortOwners(): ReadonlyMap<string, number> {
    const owners = this.#sets.flatMap((uuid, place): [string, number][] => {
      const count = this.#countAt(place);
      return uuid === undefined || count === 0 ? [] : [[uuid, count]];
    });
    return new Map(owners.toSorted(([a], [b]) => (a < b ? -1 : 1)));
  }

  moved(bucketId: number, to: string): void {
    if (bucketId >= 1 && bucketId <= this.bucketCount) this.#set(bucketId, this.#find(to));
  }

  /** What a replica set says that it has. Where its others are it knows better than nobody, so these stay with it. */
  told(replicaSetUuid: string, ranges: readonly OwnedRange[]): void {
    const place = this.#find(replicaSetUuid);
    for (const { first, last } of ranges) {
      const end = Math.min(last, this.bucketCount);
      for (let bucketId = Math.max(1, first); bucketId <= end; bucketId++)
        this.#set(bucketId, place);
    }
  }

  /** It has left the cluster. */
  forget(replicaSetUuid: string): void {
    const place = this.#sets.indexOf(replicaSetUuid);
    if (place === -1 || this.#countAt(place) === 0) return;
    for (let bucketId = 1; bucketId <= this.bucketCount; bucketId++) {
      if (this.#owners[bucketId] === place) this.#set(bucketId, UNKNOWN);
    }
  }

  #countAt(place: number): number {
    return this.#counts[place] ?? 0;
  }

  #find(uuid: string): number {
    const known = this.#sets.indexOf(uuid);
    if (known !== -1) return known;
    this.#counts[this.#sets.length] = 0;
    return this.#sets.push(uuid) - 1;
  }

  #set(bucketId: number, place: number): void {
    const before = this.#owners[bucketId] as number;
    if (before === place) return;
    this.#sorted = undefined;
    this.#owners[bucketId] = place;
    (this.#counts[before] as number) -= 1;
    (this.#counts[place] as number) += 1;
  }
}
