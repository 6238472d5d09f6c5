/** Finds what earlier clusters of a name have left in a backup destination, before a new one starts to write there. */
import type { DestinationSurvey } from '../../contract/recovery/backup.ts';
import type { Archive } from '../archive.ts';
import { Catalog, timeOf, uuidsIn } from '../catalog.ts';
import { keys } from '../core/layout.ts';
import { inParallel } from '../in-parallel.ts';
import { readHead } from '../read-evidence.ts';
import { listClusters, readClusters } from './choose-backup.ts';

/** Throws if an object that may belong to such a cluster cannot be read, as when its key is missing. */
export async function surveyDestination(
  archive: Archive,
  wanted: string,
): Promise<DestinationSurvey> {
  const catalog = await Catalog.open(archive);
  const all = await readClusters(catalog, await listClusters(catalog));
  const named = all.filter(({ name = wanted }) => name === wanted);
  const clusters = await inParallel(named, async ({ uuid }) => {
    const backup = await catalog.newest(uuid);
    const sets = await uuidsIn(archive, keys.allWal(uuid));
    const heads = await inParallel(sets, (set) => readHead(archive, uuid, set));
    return {
      uuid,
      backupMs: backup === undefined ? null : timeOf(backup),
      archivedMs: Math.max(0, ...heads.map(({ head }) => head?.untilMs ?? 0)),
      intervalMs: Math.max(0, ...heads.map(({ head }) => head?.intervalMs ?? 0)),
    };
  });
  return { destination: archive.name, clusters };
}
