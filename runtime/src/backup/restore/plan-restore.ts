/** Chooses a backup, and for each replica set the objects to load, its last row and the buckets it owns. */
import { hashJson } from '../../config/core/canonical-json.ts';
import type { RestoredSet, RestorePlan, RestoreTarget } from '../../contract/backup.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { BEFORE_ALL } from '../../storage/wal/core/term-history.ts';
import type { Archive } from '../archive.ts';
import { type FoundBackup, findBackups, History, type SetReach, timeOf } from '../catalog.ts';
import { backupDamaged } from '../core/failure.ts';
import {
  type BucketChange,
  bucketsHeaderSchema,
  type Chunk,
  chunkHeaderSchema,
  chunksOf,
  isoTime,
  keys,
  type Manifest,
  type SavedConfig,
  savedConfigSchema,
} from '../core/layout.ts';
import { type SetHistory, settleBuckets } from '../core/settle-buckets.ts';
import { requireOneCluster } from './require-one-cluster.ts';

interface CutSet extends SetHistory {
  readonly restored: Omit<RestoredSet, 'until' | 'buckets' | 'wal'>;
  readonly chunks: readonly Chunk[];
}

/** A backup by itself uses no archived WAL. */
interface Source extends Pick<SetReach, 'set' | 'part'> {
  readonly chain?: SetReach['chain'];
}

export async function planRestore(archive: Archive, target: RestoreTarget): Promise<RestorePlan> {
  const wantedMs = target.time === undefined ? undefined : Date.parse(target.time);
  const manifest = await chooseBackup(archive, await findBackups(archive), target, wantedMs);
  if (target.backup !== undefined && wantedMs === undefined) return planBackup(archive, manifest);
  const history = await History.open(archive, manifest.clusterUuid);
  const { untilMs, gap } = await history.reachOf(manifest);
  const range = `Backup ${manifest.id} can be restored to a time from ${isoTime(manifest.finishedMs)} to ${isoTime(untilMs)}`;
  if (gap !== undefined && (wantedMs ?? Number.POSITIVE_INFINITY) > untilMs) {
    throw backupDamaged(`${gap} ${range}.`);
  }
  const atMs = wantedMs ?? untilMs;
  if (atMs > untilMs) throw invalid('time', `${range}, and not to ${isoTime(atMs)}.`);
  if (atMs === manifest.finishedMs) return planBackup(archive, manifest);
  const config = await history.configAt(manifest, atMs);
  return planAt(archive, manifest, {
    config,
    atMs,
    sources: history.setsOf(manifest, config, atMs),
  });
}

/** The backup as it was taken. Throws if a bucket would have no owner. */
export async function planBackup(archive: Archive, manifest: Manifest): Promise<RestorePlan> {
  const config = (await archive.read(manifest.config, savedConfigSchema)).header;
  const sources = config.sets.flatMap((set) => {
    const part = manifest.parts.find(({ uuid }) => uuid === set.uuid);
    return part === undefined ? [] : [{ set, part }];
  });
  return planAt(archive, manifest, { config, atMs: manifest.finishedMs, sources });
}

async function planAt(
  archive: Archive,
  { id: backup, cluster, clusterUuid }: Manifest,
  { config, atMs, sources }: { config: SavedConfig; atMs: number; sources: readonly Source[] },
): Promise<RestorePlan> {
  const cut: CutSet[] = [];
  for (const source of sources) cut.push(await cutSet(archive, source, atMs));
  const sets = [...Map.groupBy(cut, ({ restored }) => restored.group)].flatMap(([group, own]) =>
    settleGroup(group, own, backup),
  );
  const id = hashJson([backup, config.version, sets.map(({ name, until }) => [name, until])]);
  const { sections, groups } = config;
  return { id, cluster, clusterUuid, backup, time: isoTime(atMs), sections, groups, sets };
}

function settleGroup(group: string, sets: readonly CutSet[], backup: string): RestoredSet[] {
  const { sets: settled, lost } = settleBuckets(sets);
  if (lost.length > 0) {
    throw backupDamaged(
      `${lost.length} buckets of group ${group}, such as ${lost[0]}, have no owner in backup ${backup}.`,
    );
  }
  return sets.map(({ restored, chunks }, index) => {
    const { until = 0, buckets = [] } = settled[index] ?? {};
    const wal = chunks.filter(({ from }) => from.sequence < until).map(({ key }) => key);
    return { ...restored, wal, until, buckets };
  });
}

async function cutSet(archive: Archive, source: Source, atMs: number): Promise<CutSet> {
  const { set, part } = source;
  const { until, archived } = await cutAt(archive, source, atMs);
  const chunks = [...chunksOf(part?.wal ?? []), ...archived];
  const { changes, bucketSpace } = await readChanges(archive, chunks);
  const { name, group, isStorage } = set;
  const common = { name, group, isStorage };
  if (part === undefined) {
    const empty = { snapshot: [], snapshotStart: BEFORE_ALL, snapshotEnd: 0, bucketSpace };
    return { restored: { ...common, ...empty }, chunks, changes, until, runs: [], floor: 0 };
  }
  const { snapshot, snapshotStart, snapshotEnd, floor } = part;
  const { runs } = (await archive.read(part.buckets, bucketsHeaderSchema)).header;
  const copied = { snapshot, snapshotStart, snapshotEnd };
  const restored = { ...common, ...copied, bucketSpace: part.bucketSpace ?? bucketSpace };
  return { restored, chunks, changes, until, runs, floor };
}

/** The last row that is known to have been acknowledged by then, and the archived chunks up to it. */
async function cutAt(
  archive: Archive,
  { part, chain }: Source,
  atMs: number,
): Promise<{ until: number; archived: readonly Chunk[] }> {
  const chunks = chain?.chunks ?? [];
  const whole = chunks.findLastIndex((chunk) => chunk.atMs <= atMs) + 1;
  const partial = chunks[whole];
  const marks = partial && (await archive.read(partial.key, chunkHeaderSchema)).header.marks;
  const marked = marks?.findLast(([markMs]) => markMs <= atMs)?.[1] ?? 0;
  const until = Math.max(part?.end.sequence ?? 0, chunks[whole - 1]?.to.sequence ?? 0, marked);
  return { until, archived: chunks.slice(0, whole + 1) };
}

async function readChanges(
  archive: Archive,
  chunks: readonly Chunk[],
): Promise<{ changes: readonly BucketChange[]; bucketSpace: number | null }> {
  const changes: BucketChange[] = [];
  let bucketSpace: number | null = null;
  for (const { key } of chunks.filter(({ movesBuckets }) => movesBuckets)) {
    const { header } = await archive.read(key, chunkHeaderSchema);
    const known = changes.at(-1)?.[1] ?? 0;
    for (const change of header.bucketChanges) if (change[1] > known) changes.push(change);
    bucketSpace = header.bucketSpace;
  }
  return { changes, bucketSpace };
}

async function chooseBackup(
  archive: Archive,
  all: readonly FoundBackup[],
  target: RestoreTarget,
  wantedMs = Number.POSITIVE_INFINITY,
): Promise<Manifest> {
  const { backup } = target;
  const own =
    backup === undefined ? ofCluster(archive, all, target) : all.filter(({ id }) => id === backup);
  const finished = own.filter(({ manifest, damage }) => (manifest ?? damage) !== undefined);
  const earlier = finished.filter((found) => timeOf(found) <= wantedMs);
  const [chosen] = earlier;
  if (chosen?.manifest !== undefined) {
    await requireOneCluster(
      archive,
      earlier.flatMap(({ manifest }) => manifest ?? []),
    );
    return chosen.manifest;
  }
  if (chosen !== undefined) throw backupDamaged(`${chosen.damage} Name another backup.`);
  const oldest = finished.at(-1);
  if (oldest !== undefined) {
    const earliest = isoTime(timeOf(oldest));
    throw invalid('time', `The earliest time that can be restored is ${earliest}.`);
  }
  const [first] = own;
  if (first === undefined) {
    throw invalid('backup', `${archive.name} has no backup ${backup ?? 'at all'}.`);
  }
  const manifest = archive.nameOf(keys.manifest(first.clusterUuid, first.id));
  throw backupDamaged(`Backup ${first.id} is incomplete: ${manifest} is missing.`);
}

/** Clusters of one name count as one: a cluster that was restored under its old name continues the first. */
function ofCluster(
  archive: Archive,
  all: readonly FoundBackup[],
  { cluster, preferredName }: RestoreTarget,
): readonly FoundBackup[] {
  const manifests = all.flatMap(({ manifest }) => manifest ?? []);
  const nameOf = new Map(manifests.map((manifest) => [manifest.clusterUuid, manifest.cluster]));
  const names = [...new Set(nameOf.values())];
  const wanted = cluster ?? names.find((name) => name === preferredName);
  if (wanted === undefined && names.length <= 1) return all;
  const own = all.filter(({ clusterUuid: uuid }) => uuid === wanted || nameOf.get(uuid) === wanted);
  if (wanted !== undefined && (own.length > 0 || all.length === 0)) return own;
  throw invalid(
    'cluster',
    `${archive.name} has backups of ${names.join(', ')}: name the cluster to restore.`,
  );
}

function invalid(field: string, message: string): ClusterError {
  return new ClusterError('REQUEST_INVALID', { field, message });
}
