/** Deletes the objects of one cluster that its retention policy no longer keeps. */

import type { BackupRetention } from '../contract/backup.ts';
import type { Archive } from './archive.ts';
import { Catalog } from './catalog.ts';
import { keys } from './core/layout.ts';
import { planRetention } from './core/retention.ts';
import { siteKeys } from './core/sites.ts';
import { inParallel } from './in-parallel.ts';
import { readTimeline } from './read-evidence.ts';
import { readStandbyNotes } from './site-records.ts';

export interface RetentionScope {
  readonly clusterUuid: string;
  readonly nowMs: number;
  /** The IDs of the backups that are still being taken, whose objects must not be deleted. */
  readonly running: readonly string[];
}

export async function applyRetention(
  archive: Archive,
  policy: BackupRetention,
  { clusterUuid, nowMs, running }: RetentionScope,
): Promise<void> {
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
  const { receipts, manifests, others } = planRetention(policy, {
    nowMs,
    manifests: readable,
    unusable: unusable.flat(),
    unreadable: unreadable.map(({ id }) => id),
    data: data.filter((key) => !running.some((id) => key.includes(`/${id}/`))),
    wal: await archive.list(keys.allWal(clusterUuid)),
    standbys: [...(await readStandbyNotes(archive, clusterUuid, notes)).values()],
    configs: await archive.list(keys.configs(clusterUuid)),
  });
  await archive.remove(receipts);
  await archive.remove(manifests);
  await archive.remove(others);
}
