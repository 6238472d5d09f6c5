/**
 * Stores the tuples of a run of inserts or replaces (`request-run.ts`), in order, and each as a transaction of its own.
 *
 * The tuples are first checked, and looked up in the unique indexes, all together. A tuple whose unique keys are sure to
 * be new is then stored without further checks. Any other tuple takes the engine's general statement, which decides.
 */
import { requestType } from '../../../../net/core/iproto/protocol.ts';
import { type RequestRun, RUN_MAX } from '../../../../net/core/iproto/request-run.ts';
import type { MemoryIndex } from '../indexes/memory-index.ts';
import { KEY_BYTES_MAX, SortKey } from '../indexes/sort-key.ts';
import type { MemoryRows } from '../memory-rows.ts';
import type { MemorySpace } from '../memory-space.ts';

export class RunWrites {
  #stored = 0;
  /** The hash of each tuple's primary key, if the primary index has a hash table. */
  readonly #hashes = new Uint32Array(RUN_MAX);
  /** Is 1 for each tuple that the lookups in trees have left to the general statement. */
  readonly #mayCollide = new Uint8Array(RUN_MAX);
  /** The tuples whose key must be searched for in a tree, and the leaf of each. */
  readonly #searched = new Uint8Array(RUN_MAX);
  readonly #leaves = new Int32Array(RUN_MAX);
  readonly #digests = new Int32Array(RUN_MAX);
  readonly #key = new SortKey();

  /** Stores the tuples up to the first that is rejected or unusual, and returns their number. */
  store(engine: MemoryRows, space: MemorySpace, run: RequestRun): number {
    this.#stored = 0;
    if (!takesRuns(space)) return 0;
    try {
      space.requireWritable();
      this.#admit(space, run);
      if (space.hasOnlyUsualRules && engine.capture.streamsOf(space) === undefined)
        this.#storeLookedUp(engine, space, run);
      else while (this.#stored < run.count) this.#storeGenerally(engine, space, run);
    } catch {
      // A rejected write changes nothing, and meets the same error when it is executed by itself.
    }
    return this.#stored;
  }

  /** Ends the run before the first tuple that does not fit the format or its bucket, and hashes the others. */
  #admit(space: MemorySpace, run: RequestRun): void {
    const { bytes, starts, ends } = run;
    const { check, sharding } = space;
    const primary = space.primary();
    const { order, isHashed } = primary;
    let count = 0;
    for (; count < run.count; count++) {
      if (!check.admit(bytes, starts[count] as number, ends[count] as number)) break;
      if (sharding?.acceptsNew(bytes, check.positions) === false) break;
      this.#mayCollide[count] = 0;
      if (!isHashed) continue;
      order.probeTuple(bytes, check.positions);
      this.#hashes[count] = order.hashOfProbe();
    }
    run.count = count;
    if (isHashed) primary.prefetchHashes(this.#hashes, count);
  }

  #storeLookedUp(engine: MemoryRows, space: MemorySpace, run: RequestRun): void {
    const { bytes, view, starts, ends, count } = run;
    for (const index of space.indexes) {
      const { id, unique } = index.definition;
      if (unique && !(id === 0 && index.isHashed)) this.#lookUp(space, index, run);
    }
    for (let i = 0; i < count; i++) {
      const at = starts[i] as number;
      const end = ends[i] as number;
      const isStored =
        this.#mayCollide[i] === 0 &&
        engine.insertIfNew(space, bytes, view, at, end, this.#hashes[i] as number);
      if (isStored) this.#endTransaction(engine);
      else this.#storeGenerally(engine, space, run);
    }
  }

  /** Marks the tuples whose key is in the tree of a unique index, or may be that of an earlier tuple. */
  #lookUp(space: MemorySpace, index: MemoryIndex, run: RequestRun): void {
    const { order, tree } = index;
    const searched = this.#searched;
    let keys = 0;
    let searches = 0;
    for (let i = 0; i < run.count; i++) {
      probe(space, index, run, i);
      // A unique index may have any number of keys with nil.
      if (!index.isExact && order.hasNil()) continue;
      order.writeProbe(this.#key, KEY_BYTES_MAX);
      if (this.#noteDigest(keys++) || this.#needsGeneralPath(space, i)) this.#mayCollide[i] = 1;
      else if (!tree.endsBeforeProbe()) searched[searches++] = i;
    }
    const setProbe = (search: number): void => probe(space, index, run, searched[search] as number);
    tree.findLeaves(setProbe, searches, true, this.#leaves);
    for (let search = 0; search < searches; search++) {
      setProbe(search);
      if (tree.hasProbeIn(this.#leaves[search] as number))
        this.#mayCollide[searched[search] as number] = 1;
    }
  }

  /** Whether a key of the tuple is already known to collide, as in most replaces. Its other keys then need no search. */
  #needsGeneralPath(space: MemorySpace, i: number): boolean {
    const primary = space.primary();
    if (this.#mayCollide[i] === 1) return true;
    return primary.isHashed && primary.hasHash(this.#hashes[i] as number);
  }

  /**
   * Records a digest of `#key` after `count` earlier ones, and returns whether one of those is the same. Equal keys have
   * equal sort keys, and so equal digests.
   */
  #noteDigest(count: number): boolean {
    const { words, length } = this.#key;
    const digests = this.#digests;
    let digest = 0;
    for (let at = 0; 4 * at < length; at++) {
      digest = Math.imul(digest ^ (words[at] as number), 0x9e37_79b1);
      digest ^= digest >>> 15;
    }
    digests[count] = digest;
    for (let earlier = 0; earlier < count; earlier++) if (digests[earlier] === digest) return true;
    return false;
  }

  /** Stores the next tuple, or throws. */
  #storeGenerally(engine: MemoryRows, space: MemorySpace, run: RequestRun): void {
    const at = run.starts[this.#stored] as number;
    const end = run.ends[this.#stored] as number;
    space.check.locate(run.bytes, at);
    if (run.type === requestType.INSERT) engine.insert(space, run.bytes, at, end);
    else engine.replace(space, run.bytes, at, end);
    this.#endTransaction(engine);
  }

  #endTransaction({ rows }: MemoryRows): void {
    rows.endTransaction();
    this.#stored += 1;
  }
}

/** A sequence changes the tuple and needs a transaction. A write to a disk space may take long. */
function takesRuns({ sequenceField, overlay }: MemorySpace): boolean {
  return sequenceField < 0 && overlay === undefined;
}

/** Makes the key of the tuple at position `i` the search key of an index. */
function probe({ check }: MemorySpace, { order }: MemoryIndex, run: RequestRun, i: number): void {
  check.locate(run.bytes, run.starts[i] as number);
  order.probeTuple(run.bytes, check.positions);
  order.narrowToOwnParts();
}
