/** Sizes and operation counts of an engine, for metrics. Nothing here scans rows. */
import { isOwnSpace } from '../spaces/own-spaces.ts';
import type { MemoryRows } from './memory-rows.ts';

export interface SpaceStats {
  readonly name: string;
  readonly rows: number;
  readonly tupleBytes: number;
  readonly indexes: readonly { readonly name: string; readonly bytes: number }[];
}

export interface EngineStats {
  readonly operations: Readonly<MemoryRows['operations']>;
  /** The total size of the memory pages that are allocated for tuples. */
  readonly tuplePageBytes: number;
  /** How many bytes of `tuplePageBytes` are occupied by tuples. */
  readonly tupleLiveBytes: number;
  /** The application's in-memory spaces, and the totals of all its spaces. */
  readonly spaces: readonly SpaceStats[];
  /** The application's disk spaces. Their bytes are not memory, and their indexes are not measured. */
  readonly diskSpaces: readonly SpaceStats[];
}

export function engineStats(engine: MemoryRows): EngineStats {
  const { usedBytes, liveBytes } = engine.memory.arena;
  return {
    operations: engine.operations,
    tuplePageBytes: usedBytes,
    tupleLiveBytes: liveBytes,
    spaces: memorySpaceStats(engine),
    diskSpaces: diskSpaceStats(engine),
  };
}

export function memorySpaceStats({ catalog }: MemoryRows): readonly SpaceStats[] {
  return catalog
    .withTotals()
    .toSorted((a, b) => a.id - b.id)
    .filter(({ name, overlay }) => overlay === undefined && !isOwnSpace(name))
    .map(({ name, size, tupleBytes, indexes }) => ({
      name,
      rows: size,
      tupleBytes,
      indexes: indexes.map((index) => ({ name: index.definition.name, bytes: index.usedBytes })),
    }));
}

/** Returns nothing while the store does not match the engine, as during a load. */
function diskSpaceStats({ catalog, disk }: MemoryRows): readonly SpaceStats[] {
  if (disk === undefined || disk.isLoading || disk.isStale || disk.failure !== undefined) return [];
  return catalog
    .inOrder()
    .flatMap(({ name, overlay }) =>
      overlay === undefined || isOwnSpace(name) ? [] : { name, ...overlay.measure(), indexes: [] },
    );
}
