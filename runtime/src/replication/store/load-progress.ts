/** Measures the loading of a snapshot and of the WAL after it, in bytes. */
import type { Disk } from '../../storage/disk.ts';
import type { SnapshotInfo } from '../../storage/snapshot/snapshot-files.ts';
import { firstOf, LOG_FOLDER, segmentNames } from '../../storage/wal/replica-log-recovery.ts';
import type { RunningWork } from '../../storage/work-progress.ts';

/** Returns the function to call with the size of each block or batch that has been loaded. */
export async function measureLoad(
  { disk, work }: { readonly disk: Disk; readonly work: RunningWork | undefined },
  snapshot: SnapshotInfo | undefined,
): Promise<(bytes: number) => void> {
  if (work === undefined) return () => undefined;
  const names = await segmentNames(disk);
  const start = names.findLastIndex((name) => firstOf(name) <= (snapshot?.start.sequence ?? 0) + 1);
  let [done, total] = [0, snapshot?.bytes ?? 0];
  for (const name of names.slice(Math.max(0, start)))
    total += (await disk.size(`${LOG_FOLDER}/${name}`)) ?? 0;
  return (bytes) => {
    done += bytes;
    work.advance(done, total);
  };
}
