/** Tells the gaps that the next upload of the WAL will close from those that a listing must warn of. */
import { lateAfterMs } from './archive-health.ts';
import type { Evidence } from './evidence.ts';
import type { Gap } from './gap.ts';

/** The default of `archive_interval`, for a replica set that has not recorded its own yet. */
const DEFAULT_INTERVAL_MS = 10_000;

/** A backup ends later than the last upload, and can name a replica set that has not finished its first one. */
export function awaitsUpload({ sets }: Evidence, gap: Gap, nowMs: number): boolean {
  const own = sets.find(({ set }) => set.uuid === gap.set?.uuid);
  const isFirst = gap.kind === 'damaged' && own?.hasObjects === false;
  if (gap.kind !== 'behind' && !isFirst) return false;
  const intervals = sets.flatMap(({ head }) => head?.intervalMs ?? []);
  const intervalMs = intervals.length === 0 ? DEFAULT_INTERVAL_MS : Math.max(...intervals);
  return nowMs - gap.fromMs <= lateAfterMs(intervalMs);
}
