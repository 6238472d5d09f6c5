/** Which objects of one cluster a retention policy deletes. */
import type { BackupRetention } from '../../contract/backup.ts';
import { backupOfKey, chunksOf, configsOf, keys, type Manifest, startOfBackup } from './layout.ts';

const DAY_MS = 86_400_000;
/** A backup has every row that is this much older than itself: far more than clocks differ. */
const SKEW_MS = 3_600_000;

export interface RetentionFacts {
  readonly nowMs: number;
  /** The readable ones. */
  readonly manifests: readonly Manifest[];
  /** IDs of backups whose manifest exists and cannot be read: a later release may have written it. */
  readonly unreadable: readonly string[];
  readonly data: readonly string[];
  readonly wal: readonly string[];
  readonly configs: readonly string[];
}

/** Manifests go first, so that an interrupted deletion leaves no backup that seems complete. */
export function planRetention(
  policy: BackupRetention,
  facts: RetentionFacts,
): { readonly manifests: readonly string[]; readonly others: readonly string[] } {
  const all = facts.manifests.toSorted((a, b) => b.finishedMs - a.finishedMs);
  const kept = all.slice(0, keptCount(policy, all, facts.nowMs));
  const expired = all.slice(kept.length);
  const known = new Set([...kept.map(({ id }) => id), ...facts.unreadable]);
  const data = facts.data.filter((key) => {
    const id = backupOfKey(key)?.id;
    if (id === undefined || known.has(id)) return false;
    return expired.some((one) => one.id === id) || startOfBackup(id) < facts.nowMs - DAY_MS;
  });
  const archive = facts.unreadable.length > 0 ? [] : unneededArchive(kept, facts);
  return {
    manifests: expired.map(({ clusterUuid, id }) => keys.manifest(clusterUuid, id)),
    others: [...data, ...archive],
  };
}

/** A window of days needs the newest backup from before it. */
function keptCount(
  { count, days }: BackupRetention,
  newestFirst: readonly Manifest[],
  nowMs: number,
): number {
  if (days === undefined) return count ?? newestFirst.length;
  const within = newestFirst.filter(({ finishedMs }) => finishedMs > nowMs - days * DAY_MS);
  return Math.max(count ?? 1, within.length + 1);
}

function unneededArchive(kept: readonly Manifest[], facts: RetentionFacts): readonly string[] {
  if (kept.length === 0) return [];
  const chunks = chunksOf(facts.wal).filter(({ key, to, atMs }) =>
    kept.every(({ clusterUuid, parts, startedMs, finishedMs }) => {
      const part = parts.find(({ uuid }) => key.startsWith(keys.wal(clusterUuid, uuid)));
      if (atMs < startedMs - SKEW_MS) return true;
      // A later chunk with such low rows may belong to a new WAL.
      if (part === undefined || atMs > finishedMs) return false;
      return to.sequence <= part.end.sequence && to.term <= part.end.term;
    }),
  );
  const configs = configsOf(facts.configs).filter(({ version }) =>
    kept.every(({ configVersion }) => version < configVersion),
  );
  return [...chunks, ...configs].map(({ key }) => key);
}
