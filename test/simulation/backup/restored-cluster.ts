/** Executes a restore plan as new instances do: each downloads its replica set's files and recovers from them. */
import type { Archive } from '../../../runtime/src/backup/archive.ts';
import { downloadSet } from '../../../runtime/src/backup/restore/download-set.ts';
import type { RestoredSet } from '../../../runtime/src/contract/recovery/backup.ts';
import { silentLogger } from '../../../runtime/src/foundation/logger.ts';
import type { Leadership } from '../../../runtime/src/replication/leadership.ts';
import { StorageService } from '../../../runtime/src/replication/storage-service.ts';
import { SimulatedDisk } from '../../../runtime/src/test-doubles/simulated/simulated-disk.ts';
import { SimulatedRowDatabase } from '../../../runtime/src/test-doubles/simulated/simulated-row-database.ts';
import { SeededRandom } from '../../../runtime/src/testing/seeded-random.ts';
import { SimulatedClock } from '../../../runtime/src/testing/simulated-clock.ts';
import { faultsIn } from '../../bank/bank.ts';
import { instanceUuid, setUuid } from '../cluster/cluster-topology.ts';

export interface RestoredRows {
  readonly name: string;
  readonly owned: readonly number[];
  /** The buckets that this replica set may have rows of but does not own. Its new leader deletes those rows. */
  readonly garbage: readonly number[];
  readonly notes: readonly (readonly [id: string, bucket: number])[];
  /** The inconsistencies found in the accounts of the buckets that this replica set owns. */
  readonly faults: readonly string[];
}

const uuid = instanceUuid(0, 0);
const LEADING: Leadership = {
  ...{ kind: 'leader', term: 1, deadlineMs: Number.POSITIVE_INFINITY },
  inSync: [{ uuid, incarnation: 1 }],
};

export function restoreSet(archive: Archive, set: RestoredSet): Promise<RestoredRows> {
  return withRestored(archive, set, (storage) => readRows(storage, set));
}

/** Recovers a replica set's data, and lets `use` work on it as its leader. */
export async function withRestored<T>(
  archive: Archive,
  set: RestoredSet,
  use: (storage: StorageService) => Promise<T>,
): Promise<T> {
  const clock = new SimulatedClock({ isAlone: true });
  const state = { isDone: false };
  const restoring = downloadAndOpen(archive, set, clock).then((storage) =>
    use(storage).finally(() => storage.close()),
  );
  const end = (): void => void Object.assign(state, { isDone: true });
  restoring.then(end, end);
  while (!state.isDone) {
    if (!(await clock.next()) && !(state.isDone as boolean))
      throw new Error(`the restore of ${set.name} stands still`);
  }
  return restoring;
}

async function downloadAndOpen(
  archive: Archive,
  set: RestoredSet,
  clock: SimulatedClock,
): Promise<StorageService> {
  const disk = new SimulatedDisk({ clock, random: new SeededRandom(1) }).mount();
  await downloadSet({ archive, set, disk, onObject: () => undefined });
  const storage = new StorageService({
    ...{ disk, clock, logger: silentLogger, replicaSetUuid: setUuid(0), logMode: 'write' },
    identity: { uuid, logIncarnation: 1 },
    leadership: {
      current: () => LEADING,
      onChange: () => () => undefined,
      proposeInSync: async () => 'unknown',
    },
    rowDatabase: new SimulatedRowDatabase(),
    defer: (flush) => void clock.sleep(0).then(flush),
    fatal: (error) => {
      throw error;
    },
  });
  await storage.open();
  while (!storage.isWritable) await clock.sleep(1);
  return storage;
}

function readRows(storage: StorageService, set: RestoredSet): Promise<RestoredRows> {
  const { catalog } = storage.copies.store.engine;
  return storage.read((reader): RestoredRows => {
    const owned = storage.buckets.idsOf('active', 'pinned');
    const all = { limit: Number.POSITIVE_INFINITY };
    const notes = catalog.find('notes') === undefined ? [] : reader.select('notes', [], all);
    return {
      ...{ name: set.name, owned, garbage: storage.buckets.hiddenIds() },
      notes: notes.map(([id, bucket]) => [id as string, bucket as number]),
      faults: owned.flatMap((bucket) => faultsIn(reader, bucket)),
    };
  });
}
