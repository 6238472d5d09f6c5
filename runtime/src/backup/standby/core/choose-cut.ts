/**
 * Decides how far a standby applies the archive, and up to which time it then has every acknowledged write.
 *
 * Like a restore, a standby cuts all replica sets at the latest time that all have archived. The times of single rows are
 * only samples, so the time that it reports is not that of the cut. It comes from the heads that the standby has
 * reached, each of which proves exactly that no earlier write is missing.
 */
import type { Position } from '../../../contract/instance-status.ts';
import type { Chunk, ChunkHeader, Head } from '../../core/layout.ts';

/** The part of a replica set's archived WAL that the standby has not applied. */
export interface PendingWal {
  readonly chunks: readonly Chunk[];
  /** The headers of the notable chunks, and of the one that the cut falls into. */
  readonly headers: ReadonlyMap<string, ChunkHeader>;
  /** The chunks have every row up to this time. It is Infinity if the replica set will write no more. */
  readonly untilMs: number;
}

/** Returns the latest time that every set has archived, and at which it is known which rows had been written. */
export function cutTime(wals: readonly PendingWal[]): number {
  const undated = wals
    .flatMap(({ chunks, headers }) => chunks.flatMap(({ key }) => headers.get(key)?.undated ?? []))
    .toSorted(([, a], [, b]) => b - a);
  let atMs = Math.min(...wals.map(({ untilMs }) => untilMs));
  for (const [sinceMs, byMs] of undated) if (sinceMs < atMs && atMs < byMs) atMs = sinceMs;
  return atMs;
}

/** Returns the chunk that may have rows from both before and after `atMs`, if there is one. */
export function chunkAcross(chunks: readonly Chunk[], atMs: number): Chunk | undefined {
  return chunks[chunks.findLastIndex((chunk) => chunk.atMs <= atMs) + 1];
}

/** Returns the last row that is known to have been written by `atMs`, or 0 if no pending row is. */
export function rowAt({ chunks, headers }: PendingWal, atMs: number): number {
  const whole = chunks.findLast((chunk) => chunk.atMs <= atMs)?.to.sequence ?? 0;
  const marks = headers.get(chunkAcross(chunks, atMs)?.key ?? '')?.marks ?? [];
  return Math.max(whole, marks.findLast(([markMs]) => markMs <= atMs)?.[1] ?? 0);
}

/** Returns the position of a row in these chunks. A chunk has rows of one term. */
export function positionOf(chunks: readonly Chunk[], from: Position, sequence: number): Position {
  if (sequence <= from.sequence) return from;
  return { term: chunks.find(({ to }) => to.sequence >= sequence)?.to.term ?? from.term, sequence };
}

export function hasReached(applied: Position, wanted: Position): boolean {
  return applied.sequence >= wanted.sequence && applied.term >= wanted.term;
}

type Promised = Pick<Head, 'position' | 'untilMs'>;

const HEADS_MAX = 64;

/** Remembers the heads of one replica set that the standby has seen and not reached yet. */
export class SeenHeads {
  #heads: Promised[] = [];

  add({ position, untilMs }: Promised): void {
    const isRepeated = this.#heads.at(-1)?.position.sequence === position.sequence;
    if (isRepeated || this.#heads.length >= HEADS_MAX) this.#heads.pop();
    this.#heads.push({ position, untilMs });
  }

  /** Returns a time before which every acknowledged write is at or before `applied`, or 0 if no head tells. */
  timeAt(applied: Position): number {
    const reached = this.#heads.filter(({ position }) => hasReached(applied, position));
    return Math.max(0, ...reached.map(({ untilMs }) => untilMs));
  }

  forgetUpTo(untilMs: number): void {
    this.#heads = this.#heads.filter((head) => head.untilMs > untilMs);
  }
}
