/**
 * Clusters of one name count as one only if they ran one after the other. Staging and production, or a cluster and
 * its restore drill, run side by side, and the newest backup may be of either.
 */
import { ClusterError } from '../../foundation/errors.ts';
import type { Archive } from '../archive.ts';
import { isDamage } from '../core/failure.ts';
import { headSchema, keys, type Manifest } from '../core/layout.ts';

/** `earlier` has the complete backups up to the wanted time, newest first, starting with the chosen one. */
export async function requireOneCluster(
  archive: Archive,
  earlier: readonly Manifest[],
): Promise<void> {
  const [chosen] = earlier;
  if (chosen === undefined) return;
  const { cluster, clusterUuid, finishedMs } = chosen;
  const named = earlier.filter((manifest) => manifest.cluster === cluster);
  const [, previous = chosen] = named.filter((one) => one.clusterUuid === clusterUuid);
  for (const [uuid, [newest]] of Map.groupBy(named, (one) => one.clusterUuid)) {
    if (uuid === clusterUuid || newest === undefined) continue;
    const isBetween = newest.finishedMs > previous.finishedMs;
    if (!isBetween && (await archivedUntilMs(archive, newest)) <= finishedMs) continue;
    throw new ClusterError('REQUEST_INVALID', {
      field: 'cluster',
      message: `${archive.name} has backups of two clusters named ${cluster} that ran at the same time: name the cluster to restore by its UUID, ${clusterUuid} or ${uuid}.`,
    });
  }
}

/** Damage to another cluster's archive does not stop a restore. */
async function archivedUntilMs(archive: Archive, manifest: Manifest): Promise<number> {
  try {
    const heads = await Promise.all(
      manifest.parts.map(({ uuid }) =>
        archive.find(keys.head(manifest.clusterUuid, uuid), headSchema),
      ),
    );
    return Math.max(0, ...heads.map((head) => head?.header.untilMs ?? 0));
  } catch (error) {
    if (!isDamage(error)) throw error;
    return 0;
  }
}
