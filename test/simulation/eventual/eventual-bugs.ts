/** Deliberate bugs in the failover mode `eventual`, which the simulation scenario of the same name must detect. */
import type { Disk } from '../../../runtime/src/storage/disk.ts';
import type { ClusterWorld } from '../cluster/cluster-machine.ts';

/**
 * - `one-slot`: two instances choose the same term numbers.
 * - `no-freeze`: a leader keeps writing during a switchover.
 * - `rows-dropped`: rows truncated from the WAL are not saved.
 * - `never-yields`: a leader does not learn that a higher term was promised.
 */
export type EventualBug = 'one-slot' | 'no-freeze' | 'rows-dropped' | 'never-yields';

export function plant(bug: EventualBug | undefined): Partial<ClusterWorld> {
  if (bug === 'no-freeze') {
    return {
      storageFor: (storage) => ({ ...storage, freeze: async () => storage.report().position }),
    };
  }
  if (bug === 'never-yields') {
    // A leader detects a rival by seeing a higher term, so this bug always reports the highest seen term as 0.
    return { storageFor: (storage) => ({ ...storage, seenTerm: () => 0 }) };
  }
  if (bug === 'rows-dropped') return { diskFor: (disk) => ({ ...disk, ...withoutLost(disk) }) };
  return {};
}

function withoutLost(disk: Disk): Pick<Disk, 'writeAtomic'> {
  return {
    writeAtomic: async (file, bytes) => {
      if (!file.startsWith('lost/')) await disk.writeAtomic(file, bytes);
    },
  };
}
