/**
 * Chooses the backup that a restore starts from.
 *
 * A destination may have backups of several clusters with the same name. Those clusters count as one only if they ran
 * one after the other, as when a cluster was restored under its old name. If they ran side by side, like staging and
 * production, the newest backup could belong to either, so the user must name a cluster by its UUID. If even their
 * UUIDs are the same, the user must name a backup. A cluster that began empty does not continue its predecessor, and
 * may exist only by accident, so the user must choose between those two as well.
 */

import type { RestoreOrigin, RestoreTarget } from '../../contract/recovery/backup.ts';
import type { Takeover } from '../../contract/recovery/site.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { Archive } from '../archive.ts';
import { archivedUntilMs } from '../archived-until.ts';
import {
  Catalog,
  describeIncomplete,
  type FoundBackup,
  isFinished,
  timeOf,
  uuidsIn,
} from '../catalog.ts';
import { backupDamaged, isKeyMissing } from '../core/failure.ts';
import { archivedConfigSchema, configsOf, isoTime, keys, type Manifest } from '../core/layout.ts';
import type { Members } from '../core/members.ts';
import { lastTakeoverOf, takeoversOf } from '../core/sites.ts';
import { inParallel } from '../in-parallel.ts';
import { readTakeovers } from '../site-records.ts';

export interface Chosen {
  readonly manifest: Manifest;
  /**
   * A warning that a newer backup than the chosen one was skipped because it was never completed, or undefined if none
   * was skipped.
   */
  readonly passedOver: string | undefined;
}

export interface ArchivedCluster {
  readonly uuid: string;
  /** The cluster's name, or undefined if none of its manifests and archived configs records it. */
  readonly name: string | undefined;
  readonly restoredFrom: RestoreOrigin | undefined;
}

const NEVER = Number.POSITIVE_INFINITY;

export async function chooseBackup(
  archive: Archive,
  target: RestoreTarget,
  members?: Members,
): Promise<Chosen> {
  const wantedMs = target.time === undefined ? NEVER : Date.parse(target.time);
  const catalog = await Catalog.open(archive);
  if (target.backup !== undefined) {
    const found = await inParallel(
      catalog.names.filter(({ id }) => id === target.backup),
      (name) => catalog.read(name),
    );
    const chosen = found.find((one) => isFinished(one) && timeOf(one) <= wantedMs);
    if (chosen === undefined) throw whyNone(archive, found, target.backup);
    return { manifest: manifestOf(chosen), passedOver: undefined };
  }
  const { all, records } = await readLineages(catalog, target);
  const takeovers = records.filter(({ at_ms: atMs }) => atMs < wantedMs);
  const selected = select(archive, all, target);
  const clusters = withoutReplaced(selected, takeovers, target);
  const newest = await inParallel(clusters, ({ uuid }) => catalog.newest(uuid, wantedMs, members));
  const [chosen, ...earlier] = newest
    .flatMap((one) => one ?? [])
    .sort((a, b) => timeOf(b) - timeOf(a));
  if (chosen === undefined) {
    const own = await catalog.readAll(({ clusterUuid }) =>
      clusters.some(({ uuid }) => uuid === clusterUuid),
    );
    requireSinceTakeover(own.find(isFinished), selected, takeovers, target);
    throw whyNone(archive, own, 'at all');
  }
  requireSinceTakeover(chosen, selected, takeovers, target);
  const manifest = manifestOf(chosen);
  if (members === undefined) await requireOneCluster(catalog, manifest.clusterUuid, wantedMs);
  for (const other of clusters.filter(({ uuid }) => uuid !== manifest.clusterUuid)) {
    await requireOver(catalog, other, manifest, wantedMs);
  }
  requireContinuation(archive, manifest, earlier);
  const last = catalog.names.find(({ clusterUuid }) => clusterUuid === manifest.clusterUuid);
  if (last === undefined || wantedMs !== NEVER || isFinished(await catalog.read(last))) {
    return { manifest, passedOver: undefined };
  }
  return { manifest, passedOver: describeIncomplete(archive, last) };
}

/**
 * Leaves out the clusters from which a standby has taken over, unless the target names one by its UUID. Such a cluster
 * may go on archiving and taking backups, but it has none of the later writes.
 */
function withoutReplaced(
  clusters: readonly ArchivedCluster[],
  takeovers: readonly Takeover[],
  { cluster }: RestoreTarget,
): readonly ArchivedCluster[] {
  return clusters.filter(
    ({ uuid }) => uuid === cluster || lastTakeoverOf(takeovers, uuid)?.source_uuid !== uuid,
  );
}

/** A promoted standby archives its WAL from the promotion on. Only a backup from after that leads to its later writes. */
function requireSinceTakeover(
  chosen: FoundBackup | undefined,
  selected: readonly ArchivedCluster[],
  takeovers: readonly Takeover[],
  { cluster }: RestoreTarget,
): void {
  const { clusterUuid = selected[0]?.uuid, manifest, damage } = chosen ?? {};
  const last = lastTakeoverOf(takeovers, clusterUuid ?? '');
  if (last === undefined || last.source_uuid === cluster || damage !== undefined) return;
  if (takeoversOf(manifest) >= last.number) return;
  throw invalid(
    'cluster',
    `The standby ${last.cluster} (${last.cluster_uuid}) took over at ${isoTime(last.at_ms)}. Name that cluster once it has finished a backup. To restore the earlier history instead, name ${last.source_uuid}.`,
  );
}

function manifestOf({ manifest, damage }: FoundBackup): Manifest {
  if (manifest !== undefined) return manifest;
  throw backupDamaged(`${damage ?? ''} Name an earlier backup and a time.`);
}

/** Returns the error that explains why no backup fits the request. `found` must be sorted newest first. */
function whyNone(archive: Archive, found: readonly FoundBackup[], wanted: string): ClusterError {
  const oldest = found.findLast(isFinished);
  if (oldest !== undefined) {
    return invalid('time', `The earliest time that can be restored is ${isoTime(timeOf(oldest))}.`);
  }
  const [first] = found;
  if (first === undefined) return invalid('backup', `${archive.name} has no backup ${wanted}.`);
  return backupDamaged(describeIncomplete(archive, first));
}

/**
 * Returns the clusters in the destination, including those that have archived WAL but no backup yet, and their takeovers.
 * A cluster whose key is missing may be the newest of the wanted name, so only a target with a UUID can do without it.
 */
async function readLineages(
  catalog: Catalog,
  { cluster }: RestoreTarget,
): Promise<{ readonly all: readonly ArchivedCluster[]; readonly records: readonly Takeover[] }> {
  const { archive } = catalog;
  const uuids = await listClusters(catalog);
  const isNamed = cluster !== undefined && uuids.includes(cluster);
  try {
    const records = await readTakeovers(archive, { skipsLocked: isNamed });
    return { records, all: await readClusters(catalog, isNamed ? [cluster] : uuids) };
  } catch (error) {
    if (!isKeyMissing(error) || isNamed || uuids.length < 2) throw error;
    const message = `${error.message} If that is another cluster's object, name the cluster to restore by its UUID.`;
    throw new ClusterError(error.code, { message, details: { ...error.details } });
  }
}

/** Returns the UUIDs of the clusters that have a backup or archived WAL. */
export async function listClusters({ archive, names }: Catalog): Promise<readonly string[]> {
  const archiving = await uuidsIn(archive, 'wal/');
  return [...new Set([...names.map(({ clusterUuid }) => clusterUuid), ...archiving])];
}

export async function readClusters(
  catalog: Catalog,
  uuids: readonly string[],
): Promise<readonly ArchivedCluster[]> {
  const { archive } = catalog;
  const read = await inParallel(uuids, async (uuid) => {
    for await (const { manifest } of catalog.finishedBy(uuid, NEVER)) {
      if (manifest) return { uuid, name: manifest.cluster, restoredFrom: manifest.restoredFrom };
    }
    for (const { key } of configsOf(await archive.list(keys.configs(uuid))).toReversed()) {
      const { header } = await archive.inspect(key, archivedConfigSchema);
      if (header) return { uuid, name: header.cluster, restoredFrom: header.restoredFrom, header };
    }
    return { uuid, name: undefined, restoredFrom: undefined };
  });
  // A config archived by 0.2.0 has no cluster name, so the name is guessed from the replica sets, which the operator
  // names after their cluster.
  const known = read.flatMap(({ name }) => name ?? []).sort((a, b) => b.length - a.length);
  return read.map(({ uuid, name, restoredFrom, header }) => {
    const sets = header?.sets.map((set) => set.name);
    const guessed = known.find((one) => sets?.some((set) => set.startsWith(`${one}-`)));
    return { uuid, restoredFrom, name: name ?? guessed };
  });
}

/**
 * Returns the clusters that match the UUID or name in the target. A cluster without a recorded name matches any name.
 * Throws if the target names an unknown cluster, or if it names no cluster and the destination has several names.
 */
function select(
  archive: Archive,
  all: readonly ArchivedCluster[],
  { cluster, preferredName }: RestoreTarget,
): readonly ArchivedCluster[] {
  const byUuid = all.filter(({ uuid }) => uuid === cluster);
  if (byUuid.length > 0) return byUuid;
  const names = [...new Set(all.flatMap(({ name }) => name ?? []))];
  const wanted = cluster ?? names.find((name) => name === preferredName);
  if (wanted === undefined ? names.length <= 1 : names.length === 0) return all;
  if (wanted !== undefined && names.includes(wanted)) {
    return all.filter(({ name }) => (name ?? wanted) === wanted);
  }
  const message = `${archive.name} has backups of ${names.join(', ')}: name the cluster to restore.`;
  throw invalid('cluster', message);
}

/**
 * Checks that the choice of backup is unambiguous when the destination holds several clusters with the same name.
 * `other` is one such cluster, and `chosen` is a backup of a different one. Throws unless `other` stopped archiving
 * before `chosen` finished, or did not exist until after `wantedMs`.
 */
async function requireOver(
  catalog: Catalog,
  other: ArchivedCluster,
  chosen: Manifest,
  wantedMs: number,
): Promise<void> {
  const { archive } = catalog;
  const { cluster, clusterUuid, finishedMs } = chosen;
  const backup = await catalog.newest(other.uuid, wantedMs);
  if (backup === undefined) {
    const [first] = configsOf(await archive.list(keys.configs(other.uuid)));
    if ((first?.atMs ?? 0) > wantedMs || (await archivedUntilMs(archive, other.uuid)) <= finishedMs)
      return;
    throw backupDamaged(describeUnbacked(other, chosen, wantedMs));
  }
  const previous = await catalog.newest(clusterUuid, finishedMs - 1);
  const isBetween = previous !== undefined && timeOf(backup) > timeOf(previous);
  if (!isBetween && (await archivedUntilMs(archive, other.uuid)) <= finishedMs) return;
  throw invalid(
    'cluster',
    `${archive.name} has backups of two clusters named ${cluster} that ran at the same time: name the cluster to restore by its UUID, ${clusterUuid} or ${other.uuid}.`,
  );
}

/**
 * Throws if the chosen backup is of a cluster that began empty, although its name had backups. `earlier` has the newest
 * backup of each other cluster, newest first. A manifest of 0.2.0 does not say how its cluster began.
 */
function requireContinuation(
  archive: Archive,
  { cluster, clusterUuid, restoredFrom, archivesWal, finishedMs }: Manifest,
  earlier: readonly FoundBackup[],
): void {
  if (earlier.length === 0 || restoredFrom !== undefined || archivesWal === undefined) return;
  const others = earlier.map(
    (one) => `${one.clusterUuid} (last backup at ${isoTime(timeOf(one))})`,
  );
  throw invalid(
    'cluster',
    `The newest cluster named ${cluster} in ${archive.name} began empty, so it has none of the earlier rows: name the cluster to restore by its UUID. The newest is ${clusterUuid} (last backup at ${isoTime(finishedMs)}), and before it ran ${others.join(', ')}.`,
  );
}

/**
 * Throws if several clusters with this UUID had backups by `wantedMs`. That takes a request for each backup, so only a
 * UUID of version 5, which is derived from the cookie, is checked.
 */
async function requireOneCluster(catalog: Catalog, uuid: string, wantedMs: number): Promise<void> {
  if (uuid.split('-')[2]?.startsWith('5') !== true) return;
  const names = catalog.names.filter(({ clusterUuid }) => clusterUuid === uuid);
  const read = await inParallel(names, (name) =>
    catalog.read(name).catch((error: unknown) => {
      if (isKeyMissing(error)) return [];
      throw error;
    }),
  );
  const finished = read.flat().filter((one) => one.manifest && timeOf(one) <= wantedMs);
  const clusters = await catalog.byCluster(finished);
  if (clusters.length < 2) return;
  const choices = clusters
    .flatMap(([newest]) => newest?.manifest ?? [])
    .map(({ id, cluster, parts }) => {
      const [part] = parts;
      return `${id} of ${cluster}${part ? ` (replica set ${part.uuid} on ${part.instance})` : ''}`;
    });
  throw invalid(
    'backup',
    `${catalog.archive.name} has backups of several clusters with the UUID ${uuid}, which comes from their cookie: name the backup to restore, ${choices.join(' or ')}. To restore the WAL after it too, add a time from "tonearm backup list".`,
  );
}

function describeUnbacked(other: ArchivedCluster, chosen: Manifest, wantedMs: number): string {
  const { uuid, restoredFrom: origin } = other;
  const what = origin
    ? `was restored from ${origin.clusterUuid} as of ${origin.time}`
    : 'ran later';
  const when = wantedMs === NEVER ? '' : ` from before ${isoTime(wantedMs)}`;
  return `Cluster ${uuid} ${what} and has no backup${when}, so its writes cannot be restored. To restore the history of the other cluster named ${chosen.cluster} instead, name that cluster by its UUID, ${chosen.clusterUuid}.`;
}

function invalid(field: string, message: string): ClusterError {
  return new ClusterError('REQUEST_INVALID', { field, message });
}
