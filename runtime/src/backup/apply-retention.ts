/** Deletes the objects of one cluster that its retention policy no longer keeps. */

import type { BackupRetention } from '../contract/recovery/backup.ts';
import type { Archive } from './archive.ts';
import { Catalog } from './catalog.ts';
import { messageOf } from './core/failure.ts';
import { backupOfKey, keys } from './core/layout.ts';
import { planRetention, type RetentionFacts } from './core/retention.ts';
import { siteKeys } from './core/sites.ts';
import { Deletion } from './deletion.ts';
import { inParallel } from './in-parallel.ts';
import { readTimeline } from './read-evidence.ts';
import { readStandbyNotes } from './site-records.ts';

export interface RetentionScope {
  readonly clusterUuid: string;
  readonly nowMs: number;
  /** The IDs of the backups that are still being taken, whose objects must not be deleted. */
  readonly running: readonly string[];
  /** The `leftovers` of the last run, if it was incomplete. */
  readonly leftovers?: readonly string[];
}

export class IncompleteRetention extends Error {
  /** The IDs of the expired backups that still have objects. */
  readonly leftovers: readonly string[];

  constructor({ left, firstError }: Deletion) {
    const more = left.length > 1 ? ` (${left.length} objects are left)` : '';
    super(`${messageOf(firstError)}${more}`, { cause: firstError });
    this.leftovers = backupsOf(left);
  }
}

/** Deletes as much as it safely can, and then throws `IncompleteRetention` if anything is left. */
export async function applyRetention(
  archive: Archive,
  policy: BackupRetention,
  scope: RetentionScope,
): Promise<void> {
  const facts = await readFacts(archive, scope);
  const deletion = new Deletion(archive, () => archive.list(keys.manifests(scope.clusterUuid)));
  for (const group of ['receipts', 'manifests', 'others'] as const) {
    const plan = planRetention(policy, { ...facts, undeletable: backupsOf(deletion.left) });
    await deletion.remove(plan[group]);
  }
  if (deletion.left.length > 0) throw new IncompleteRetention(deletion);
}

function backupsOf(objects: readonly string[]): readonly string[] {
  return [...new Set(objects.flatMap((key) => backupOfKey(key)?.id ?? []))];
}

async function readFacts(
  archive: Archive,
  { clusterUuid, nowMs, running, leftovers = [] }: RetentionScope,
): Promise<RetentionFacts> {
  const found = await (await Catalog.open(archive, clusterUuid)).readAll();
  const readable = found.flatMap(({ manifest }) => manifest ?? []);
  const unusable = await inParallel(readable, async (manifest) => {
    const timeline = await readTimeline(archive, manifest, { untilMs: 0 });
    return timeline.unusable === undefined ? [] : [manifest.id];
  });
  const present = new Set(await archive.list(keys.manifests(clusterUuid)));
  const unreadable = found.filter(
    ({ id, manifest }) => manifest === undefined && present.has(keys.manifest(clusterUuid, id)),
  );
  const data = await archive.list(keys.allData(clusterUuid));
  const notes = await archive.list(siteKeys.standbys(clusterUuid));
  return {
    nowMs,
    leftovers,
    manifests: readable,
    unusable: unusable.flat(),
    unreadable: unreadable.map(({ id }) => id),
    data: data.filter((key) => !running.some((id) => key.includes(`/${id}/`))),
    wal: await archive.list(keys.allWal(clusterUuid)),
    standbys: [...(await readStandbyNotes(archive, clusterUuid, notes)).values()],
    configs: await archive.list(keys.configs(clusterUuid)),
  };
}
