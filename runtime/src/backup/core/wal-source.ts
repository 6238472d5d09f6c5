/** What a replica set is restored from at a given time: its part of a backup, and the archived WAL that continues it. */
import { BEFORE_ALL } from '../../storage/wal/core/term-history.ts';
import type { Manifest, Part, SavedConfig } from './layout.ts';
import { type Chain, followChain, type SetArchive } from './wal-chain.ts';

export interface WalSource {
  /** Undefined if the WAL began after the backup: it is archived from its first row. */
  readonly part: Part | undefined;
  readonly chain: Chain;
}

/**
 * A replica set without buckets may have no volume, as routers do. It then starts a new WAL whenever its pod is
 * replaced, which is no gap. For a storage, that is the loss of its data.
 */
export function walSourceOf(
  set: Pick<SavedConfig['sets'][number], 'uuid' | 'isStorage'>,
  { parts, finishedMs }: Manifest,
  archived: SetArchive,
  atMs = Number.POSITIVE_INFINITY,
): WalSource {
  const part = parts.find(({ uuid }) => uuid === set.uuid);
  const starts = archived.chunks
    .filter((chunk) => !set.isStorage && chunk.from.sequence === 0)
    .map((chunk) => chunk.atMs)
    .sort((a, b) => a - b);
  const sinceMs = starts.findLast((startMs) => startMs <= Math.max(atMs, finishedMs)) ?? 0;
  const nextMs = starts.find((startMs) => startMs > sinceMs) ?? Number.POSITIVE_INFINITY;
  const chunks = archived.chunks.filter((chunk) => chunk.atMs >= sinceMs && chunk.atMs < nextMs);
  const head = Number.isFinite(nextMs) ? undefined : archived.head;
  const used = sinceMs > finishedMs ? undefined : part;
  return { part: used, chain: followChain({ chunks, head }, used?.end ?? BEFORE_ALL) };
}
