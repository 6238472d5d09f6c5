/** Reads every object that a restore could need, and plans a restore from every backup. */

import { z } from 'zod';
import type { RestorePlan } from '../contract/backup.ts';
import type { Archive } from './archive.ts';
import { type FoundBackup, findBackups, History } from './catalog.ts';
import { isDamage } from './core/failure.ts';
import { chunksOf, configsOf, keys, objectsOf } from './core/layout.ts';
import { planRestore } from './restore/plan-restore.ts';

export interface Verified {
  /** IDs of the complete backups that were read. */
  readonly backups: readonly string[];
  readonly objects: number;
  /** Each names an object. Empty if all is well. */
  readonly problems: readonly string[];
  /** Interrupted backups, and WAL gaps that a later backup has closed. */
  readonly warnings: readonly string[];
}

export interface VerifyOptions {
  /** Only this backup, without the archived WAL. */
  readonly backup?: string | undefined;
  readonly onProgress?: (objects: number, total: number) => void;
}

export async function verifyArchive(
  archive: Archive,
  { backup, onProgress }: VerifyOptions = {},
): Promise<Verified> {
  const found = (await findBackups(archive)).filter(({ id }) => (backup ?? id) === id);
  const manifests = found.flatMap(({ manifest }) => manifest ?? []);
  const problems = new Set(found.flatMap(({ damage }) => damage ?? []));
  const warnings = new Set(incomplete(archive, found));
  if (manifests.length === 0) {
    for (const warning of warnings) problems.add(warning);
    warnings.clear();
    if (problems.size === 0) problems.add(`${archive.name} has no backup ${backup ?? 'at all'}.`);
  }
  const check = async (work: () => Promise<unknown>): Promise<void> => {
    await work().catch((error: unknown) => {
      if (!isDamage(error)) throw error;
      problems.add(error.message);
    });
  };
  const archived = backup === undefined ? await archivedObjects(archive) : [];
  const objects = [...manifests.flatMap(objectsOf), ...archived];
  for (const [index, key] of objects.entries()) {
    await check(() => archive.read(key, z.unknown()));
    onProgress?.(index + 1, objects.length);
  }
  for (const { id, clusterUuid } of manifests) {
    await check(() => planRestore(archive, { cluster: clusterUuid, backup: id }));
  }
  const clusters = Map.groupBy(backup === undefined ? manifests : [], (one) => one.clusterUuid);
  for (const [cluster, own] of clusters) {
    await check(async () => {
      const history = await History.open(archive, cluster);
      for (const manifest of own) {
        const { gap } = await history.reachOf(manifest);
        if (gap === undefined || problems.has(gap)) continue;
        (manifest === own[0] || gap.endsWith('is missing.') ? problems : warnings).add(gap);
      }
    });
  }
  const backups = manifests.map(({ id }) => id);
  return { backups, objects: objects.length, problems: [...problems], warnings: [...warnings] };
}

/** Reads the objects of one restore. Throws at the first that is missing or corrupt. */
export async function verifyPlan(
  archive: Archive,
  { sets }: RestorePlan,
  onProgress: VerifyOptions['onProgress'],
): Promise<void> {
  const objects = sets.flatMap(({ snapshot, wal }) => [...snapshot, ...wal]);
  for (const [index, key] of objects.entries()) {
    await archive.read(key, z.unknown());
    onProgress?.(index + 1, objects.length);
  }
}

function incomplete(archive: Archive, found: readonly FoundBackup[]): readonly string[] {
  return found
    .filter(({ manifest, damage }) => manifest === undefined && damage === undefined)
    .map(({ clusterUuid, id }) => {
      return `Backup ${id} is incomplete: ${archive.nameOf(keys.manifest(clusterUuid, id))} is missing.`;
    });
}

async function archivedObjects(archive: Archive): Promise<readonly string[]> {
  const chunks = chunksOf(await archive.list('wal/'));
  return [...chunks, ...configsOf(await archive.list('config/'))].map(({ key }) => key);
}
