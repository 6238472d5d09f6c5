/**
 * The checksum of a reference space, and the recent changes that have led to it.
 *
 * The checksum is the sum of the SHA-256 hashes of all tuples, so a change updates it without reading the other rows. It
 * depends only on the rows, and not on how they came about. A replica set that states a recent checksum therefore has
 * exactly the rows of that moment, whatever has failed or restarted since.
 */
import { createHash } from 'node:crypto';
import { concatBytes } from '@noble/hashes/utils.js';
import { tuplesIn } from '../storage/core/memory/reference-rows.ts';
import { CHANGES_BYTES_MAX, type RowChange, weightOf } from '../storage/core/memory/row-changes.ts';

interface HashedChange extends RowChange {
  readonly hash: bigint;
}

interface Step {
  /** The checksum before the changes. */
  readonly base: string;
  readonly changes: readonly HashedChange[];
  readonly bytes: number;
}

/** Two lists of concatenated tuples. No tuple is in both. */
interface Difference {
  readonly removed: Uint8Array;
  readonly added: Uint8Array;
}

export class SpaceHistory {
  #sum = 0n;
  readonly #steps: Step[] = [];
  #bytes = 0;

  /** Starts from all tuples of a space, concatenated. */
  constructor(rows: Uint8Array) {
    for (const tuple of tuplesIn(rows)) this.#sum += hashOf(tuple);
  }

  get checksum(): string {
    return this.#sum.toString(16);
  }

  /** Adds changes, and forgets the oldest ones beyond the limit. */
  add(given: readonly RowChange[]): void {
    const base = this.checksum;
    const changes = given.map(({ tuple, sign }) => ({ tuple, sign, hash: hashOf(tuple) }));
    let bytes = 0;
    for (const change of changes) {
      this.#sum += BigInt(change.sign) * change.hash;
      bytes += weightOf(change.tuple.length);
    }
    if (this.checksum === base) return;
    this.#steps.push({ base, changes, bytes });
    this.#bytes += bytes;
    while (this.#bytes > CHANGES_BYTES_MAX) this.#bytes -= (this.#steps.shift() as Step).bytes;
  }

  /** Returns what has changed since the space had this checksum, or undefined if that is not known. */
  since(checksum: string): Difference | undefined {
    const first = this.#steps.findLastIndex(({ base }) => base === checksum);
    if (first === -1) return undefined;
    const net = new Map<bigint, RowChange>();
    // A tuple enters and leaves in turns, so its second change cancels its first.
    for (const change of this.#steps.slice(first).flatMap(({ changes }) => changes))
      if (!net.delete(change.hash)) net.set(change.hash, change);
    const tuplesOf = (wanted: RowChange['sign']): Uint8Array =>
      concatBytes(
        ...[...net.values()].flatMap(({ tuple, sign }) => (sign === wanted ? [tuple] : [])),
      );
    return { removed: tuplesOf(-1), added: tuplesOf(1) };
  }
}

export function sha256Of(bytes: Uint8Array): string {
  return createHash('sha256').update(bytes).digest('hex');
}

function hashOf(tuple: Uint8Array): bigint {
  return BigInt(`0x${sha256Of(tuple)}`);
}
