/**
 * Estimates whether migrations fit in memory. `remakeSpace` holds a space and its copy at the same time, so the
 * estimate follows the steps in order and finds the copy that leaves the least room.
 *
 * The estimate errs on the low side, by assuming full pages and index nodes. A migration that it rejects cannot fit,
 * and one that it accepts narrowly may still run out of memory.
 */
import { z } from 'zod';
import { rowMemoryFor } from '../../../contract/capacity/memory-limit.ts';
import { blockBytes } from '../../../storage/core/memory/allocation/arena.ts';
import {
  MEMORY_BYTES_MAX,
  writableBytes,
} from '../../../storage/core/memory/allocation/memory-budget.ts';
import { isHashable } from '../../../storage/core/memory/indexes/raw-hash.ts';
import type { MemoryTransaction } from '../../../storage/core/memory/memory-transaction.ts';
import { completeDefinition } from '../../../storage/core/spaces/space-definition.ts';
import { totalSpaceName } from '../../../storage/core/spaces/total-definition.ts';
import type { SpaceShape } from '../../spaces/core/space-shape.ts';

export const memoryFiguresSchema = z.object({
  /** `memtx_memory`, or null if there is no limit. */
  limitBytes: z.number().nullable(),
  /** What all rows and indexes take, without the reusable memory of deleted rows. */
  usedBytes: z.number(),
  /** The application's in-memory spaces, and its totals. */
  spaces: z.array(
    z.object({
      name: z.string(),
      rows: z.number(),
      tupleBytes: z.number(),
      indexBytes: z.number(),
    }),
  ),
});
export type MemoryFigures = z.infer<typeof memoryFiguresSchema>;

/** The rows of a space, and the memory that they take without indexes. */
export interface RowsSize {
  readonly rows: number;
  readonly bytes: number;
}

/** A step of a migration that may change how much memory a space takes. */
export type RowStep = { readonly migration: string; readonly space: string } & (
  | {
      readonly kind: 'remake';
      readonly shape: SpaceShape;
      /** The size of the converted rows. Default: all rows are kept, and keep their size. */
      readonly measured?: RowsSize | undefined;
    }
  | { readonly kind: 'change-rows' | 'drop' | 'drop-index' | 'drop-total' }
  | { readonly kind: 'rename'; readonly to: string }
);

export interface MemoryFit {
  readonly fits: boolean;
  /** The migration and the space of the copy that leaves the least room. */
  readonly migration: string;
  readonly space: string;
  /** What that copy takes, with its indexes. */
  readonly neededBytes: number;
  /** What is free when that copy starts. */
  readonly availableBytes: number;
  readonly limitBytes: number;
  /**
   * False if the copy may need much less than estimated, because its rows were not measured or an earlier step may
   * free an unknown amount of memory.
   */
  readonly isCertain: boolean;
}

/** The bytes per row of a B+tree with full leaves, and of a hash table whose segments are about to split. */
const TREE_BYTES = 13;
const HASH_BYTES = 11;
/** The advised limit has this much to spare, because the estimate is low and the data may grow. */
const ADVICE_MARGIN = 1.25;
const MIB = 2 ** 20;

export function readMemoryFigures({ memoryUse, spaceStats }: MemoryTransaction): MemoryFigures {
  return {
    limitBytes: Number.isFinite(memoryUse.limitBytes) ? memoryUse.limitBytes : null,
    usedBytes: memoryUse.liveBytes,
    spaces: spaceStats.map(({ name, rows, tupleBytes, indexes }) => ({
      name,
      rows,
      tupleBytes,
      indexBytes: indexes.reduce((sum, { bytes }) => sum + bytes, 0),
    })),
  };
}

type SpaceSize = RowsSize & { readonly indexBytes: number };

const EMPTY: SpaceSize = { rows: 0, bytes: 0, indexBytes: 0 };

/** Returns undefined if there is no memory limit, or if no step copies any rows into memory. */
export function judgeMemoryFit(
  figures: MemoryFigures,
  steps: readonly RowStep[],
): MemoryFit | undefined {
  const { limitBytes } = figures;
  if (limitBytes === null) return undefined;
  const sizes = new Map(figures.spaces.map((space) => [space.name, sizeOf(space)]));
  const copies: MemoryFit[] = [];
  let freeBytes = writableBytes(limitBytes) - figures.usedBytes;
  let isCertain = true;
  for (const step of steps) {
    const { migration, space } = step;
    const before = sizes.get(space) ?? EMPTY;
    if (step.kind === 'remake') {
      const copy = copySize(step.shape, step.measured ?? before);
      // A total of the copy is taken to have as many groups as the present one of its name.
      const totalBytes = (step.shape.totals ?? [])
        .map(({ name }) => totalOf(sizes.get(totalSpaceName(space, name)) ?? EMPTY))
        .reduce((sum, bytes) => sum + bytes, 0);
      const neededBytes = totalOf(copy) + totalBytes;
      const availableBytes = Math.max(0, Math.floor(freeBytes));
      const fits = neededBytes <= availableBytes;
      isCertain &&= step.measured !== undefined;
      copies.push({ fits, migration, space, neededBytes, availableBytes, limitBytes, isCertain });
      sizes.set(space, copy);
      freeBytes += totalOf(before) - totalOf(copy);
    } else if (step.kind === 'drop') {
      sizes.delete(space);
      freeBytes += totalOf(before);
    } else if (step.kind === 'rename') {
      sizes.delete(space);
      sizes.set(step.to, before);
    } else isCertain = false;
  }
  const spare = (fit: MemoryFit): number => fit.availableBytes - fit.neededBytes;
  return copies
    .filter(({ neededBytes }) => neededBytes > 0)
    .toSorted((a, b) => spare(a) - spare(b))[0];
}

function sizeOf({ rows, tupleBytes, indexBytes }: MemoryFigures['spaces'][number]): SpaceSize {
  const bytes = rows === 0 ? 0 : rows * blockBytes(Math.floor(tupleBytes / rows));
  return { rows, bytes, indexBytes };
}

function copySize(shape: SpaceShape, { rows, bytes }: RowsSize): SpaceSize {
  if (shape.engine === 'disk') return EMPTY;
  const perRow = completeDefinition(shape).indexes.map((index, at) => {
    if (index.parts.some(({ excludeNull }) => excludeNull === true)) return 0;
    const hasHash = (at === 0 || index.type === 'hash') && isHashable(index);
    return TREE_BYTES + (hasHash ? HASH_BYTES : 0);
  });
  return { rows, bytes, indexBytes: rows * perRow.reduce((sum, each) => sum + each, 0) };
}

/** Returns the least that this many new indexes take, and what is free. It is undefined if there is no memory limit. */
export function roomForIndexes(
  { limitBytes, usedBytes, spaces }: MemoryFigures,
  space: string,
  count: number,
): Pick<MemoryFit, 'neededBytes' | 'availableBytes'> | undefined {
  if (limitBytes === null) return undefined;
  const rows = spaces.find(({ name }) => name === space)?.rows ?? 0;
  const availableBytes = Math.max(0, writableBytes(limitBytes) - usedBytes);
  return { neededBytes: rows * count * TREE_BYTES, availableBytes };
}

function totalOf({ bytes, indexBytes }: SpaceSize): number {
  return Math.floor(bytes + indexBytes);
}

/** Says why a copy does not fit, and what to do instead. The text has no final period. */
export function explainMisfit(fit: MemoryFit): string {
  const { space, neededBytes, availableBytes, limitBytes } = fit;
  const peakBytes = writableBytes(limitBytes) - availableBytes + neededBytes;
  const wantedMib = roundUp((ADVICE_MARGIN * peakBytes) / MIB);
  let containerMib = wantedMib - (wantedMib % 64);
  while (rowMemoryFor(containerMib * MIB) < wantedMib * MIB) containerMib += 64;
  const advice =
    wantedMib * MIB > MEMORY_BYTES_MAX
      ? 'One instance holds at most 64 GiB, so add replica sets'
      : `Raise the memory limit to ${containerMib}Mi (or memtx_memory, if it is set, to ${wantedMib * MIB})`;
  return (
    `the copy of "${space}" needs at least ${Math.ceil(neededBytes / MIB)} MiB, and ${Math.floor(availableBytes / MIB)} MiB are free. ` +
    `${advice} before this rollout. ` +
    'A field that is renamed with storedAs, or added with a constant default, needs no copy'
  );
}

/** Rounds up to two significant digits, so that the advice does not change with every write. */
function roundUp(value: number): number {
  const step = 10 ** Math.max(0, String(Math.ceil(value)).length - 2);
  return Math.ceil(value / step) * step;
}
