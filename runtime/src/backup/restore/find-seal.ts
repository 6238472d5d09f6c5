/** Finds the cluster in a backup destination that has written a seal, the record that its last write is archived. */
import { ClusterError } from '../../foundation/errors.ts';
import type { Archive } from '../archive.ts';
import { Catalog, uuidsIn } from '../catalog.ts';
import { keys, type SetSeal } from '../core/layout.ts';
import { inParallel } from '../in-parallel.ts';
import { readHead } from '../read-evidence.ts';
import { type ArchivedCluster, readClusters } from './choose-backup.ts';

export interface FoundSeal {
  readonly clusterUuid: string;
  /** The seals of the replica sets that have written one, by the UUID of the set. */
  readonly sets: ReadonlyMap<string, SetSeal>;
}

/**
 * Throws unless exactly one cluster has the seal and has not been taken over yet. A second restore from one seal would
 * lack the writes that the first has accepted since, and would give the data two writable sites.
 */
export async function findSeal(
  archive: Archive,
  name: string,
  cluster: string | undefined,
): Promise<FoundSeal> {
  const clusters = await readClusters(await Catalog.open(archive));
  const named = clusters.filter((one) => [undefined, one.uuid, one.name].includes(cluster));
  const read = await inParallel(named, ({ uuid }) => readSeals(archive, uuid, name));
  const sealed = read.filter(({ sets }) => sets.size > 0);
  const successorOf = ({ clusterUuid }: FoundSeal): ArchivedCluster | undefined =>
    clusters.find(
      ({ restoredFrom: from }) => from?.seal === name && from.clusterUuid === clusterUuid,
    );
  const [found, other] = sealed.filter((one) => successorOf(one) === undefined);
  if (found !== undefined && other === undefined) return found;
  if (found !== undefined && other !== undefined) {
    throw invalidSeal(
      `Two clusters have the seal ${name}: name the cluster to restore by its UUID, ${found.clusterUuid} or ${other.clusterUuid}.`,
    );
  }
  const [successor] = sealed.flatMap((one) => successorOf(one) ?? []);
  throw invalidSeal(
    successor === undefined
      ? `${archive.name} has no seal ${name}. Set spec.seal of the source cluster, and wait for its condition Sealed.`
      : `Cluster ${successor.uuid} has already taken over with the seal ${name}, and may have later writes. Seal that cluster, or restore it without a seal.`,
  );
}

async function readSeals(archive: Archive, clusterUuid: string, name: string): Promise<FoundSeal> {
  const sets = new Map<string, SetSeal>();
  await inParallel(await uuidsIn(archive, keys.allWal(clusterUuid)), async (set) => {
    const { head } = await readHead(archive, clusterUuid, set);
    if (head?.seal?.name === name) sets.set(set, head.seal);
  });
  return { clusterUuid, sets };
}

export function invalidSeal(message: string): ClusterError {
  return new ClusterError('REQUEST_INVALID', { field: 'seal', message });
}
