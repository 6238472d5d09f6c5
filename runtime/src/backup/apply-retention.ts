/** Deletes the objects of one cluster that its retention policy no longer keeps. */
import type { BackupRetention } from '../contract/backup.ts';
import type { Archive } from './archive.ts';
import { findBackups } from './catalog.ts';
import { keys } from './core/layout.ts';
import { planRetention } from './core/retention.ts';

export interface RetentionScope {
  readonly clusterUuid: string;
  readonly nowMs: number;
  /** IDs of the backups that are being taken. */
  readonly running: readonly string[];
}

export async function applyRetention(
  archive: Archive,
  policy: BackupRetention,
  { clusterUuid, nowMs, running }: RetentionScope,
): Promise<void> {
  const found = await findBackups(archive, clusterUuid);
  const data = await archive.list(keys.allData(clusterUuid));
  const { manifests, others } = planRetention(policy, {
    nowMs,
    manifests: found.flatMap(({ manifest }) => manifest ?? []),
    unreadable: found.filter(({ damage }) => damage !== undefined).map(({ id }) => id),
    data: data.filter((key) => !running.some((id) => key.includes(`/${id}/`))),
    wal: await archive.list(keys.allWal(clusterUuid)),
    configs: await archive.list(keys.configs(clusterUuid)),
  });
  await archive.remove(manifests);
  await archive.remove(others);
}
