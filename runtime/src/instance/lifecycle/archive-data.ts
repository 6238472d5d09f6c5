/**
 * Moves the data of an expelled instance aside, so that it next starts as a new, empty instance.
 *
 * A marker file is written before the first file moves, and removed after the last. If the instance finds the marker
 * when it starts, it moves the remaining files without reading them.
 *
 * Only the files that the instance created are moved. By default its working directory is the application's folder,
 * which also holds the application's code.
 */
import { z } from 'zod';
import { type Disk, PROBE_FILE, RESERVE_FILE } from '../../storage/disk.ts';
import { JsonFile } from '../../storage/small-files/json-file.ts';
import { spareOf } from '../../storage/small-files/small-files.ts';

const ARCHIVE = 'expelled';
const schema = z.strictObject({ uuid: z.uuid() });
const MARKER = new JsonFile('expelled.json', {
  schema,
  ifDamaged: {
    damageError:
      'expelled.json is damaged. It records that this instance was expelled, and was moving its data to expelled/. ' +
      'Move the data directory away, so that the instance starts as a new one.',
  },
});
/** The marker is read before `SmallFiles` has restored any file. */
const SPARE_MARKER = new JsonFile(spareOf(MARKER.path), { schema, ifDamaged: 'never-fail' });
/** The files and folders that an instance creates in its working directory, except those that it deletes at startup. */
const OWN_NAMES: ReadonlySet<string> = new Set([
  'aside',
  'backup-destination.json',
  'backup-retention.json',
  'calls.jsonl',
  'config',
  'config.backup',
  'config.decisions.json',
  'config.fetched',
  'config.history',
  'config.prepare',
  'differences.json',
  'disk-rows',
  'doubts.json',
  'events.jsonl',
  'in-sync.json',
  'instance-run.json',
  'instance.json',
  'join',
  'join.json',
  'level.json',
  'log',
  'lost',
  'peer-lease.json',
  'possible-loss.json',
  'promised.json',
  'raft.json',
  'repair.json',
  'reseed.json',
  'snapshot',
  'snapshot-writing',
  'spare',
  'standing.json',
  'wal-end.json',
]);

export async function archiveData(disk: Disk, uuid: string): Promise<void> {
  await MARKER.write(disk, { uuid });
  await moveAll(disk, uuid);
}

/** Finishes an interrupted `archiveData`, if there was one. Call it before reading anything else from the disk. */
export async function finishArchiving(disk: Disk): Promise<void> {
  const marker = await MARKER.read(disk).catch(async (error: unknown) => {
    const spare = await SPARE_MARKER.read(disk);
    if (spare === undefined) throw error;
    return spare;
  });
  if (marker !== undefined) await moveAll(disk, marker.uuid);
}

async function moveAll(disk: Disk, uuid: string): Promise<void> {
  const names = (await disk.list('.')).filter((name) => OWN_NAMES.has(name));
  const folder = `${ARCHIVE}/${uuid}`;
  const taken = new Set(await disk.list(folder));
  for (const name of names) {
    const free = freeName(name, taken);
    await disk.rename(name, `${folder}/${free}`);
    taken.add(free);
  }
  await disk.remove(RESERVE_FILE);
  await disk.remove(PROBE_FILE);
  await disk.remove(MARKER.path);
}

/**
 * Returns a name that is not in `taken`. The folder may already hold a partial archive that was made without a marker,
 * and its files must not be overwritten.
 */
function freeName(name: string, taken: ReadonlySet<string>): string {
  let free = name;
  for (let copy = 2; taken.has(free); copy++) free = `${name}.${copy}`;
  return free;
}
