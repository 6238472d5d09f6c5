/** Bugs that are planted in the scenario `eventual`. */
import type { Disk } from '../../runtime/src/storage/disk.ts';
import type { ClusterWorld } from './cluster-machine.ts';

/**
 * `one-slot`: two instances take the same terms. `no-freeze`: a leader that hands over goes on writing. `rows-dropped`:
 * rows that are cut are kept nowhere. `never-yields`: a leader does not hear that a higher term was promised.
 */
export type EventualBug = 'one-slot' | 'no-freeze' | 'rows-dropped' | 'never-yields';

export function plant(bug: EventualBug | undefined): Partial<ClusterWorld> {
  if (bug === 'no-freeze') {
    return {
      storageFor: (storage) => ({ ...storage, freeze: async () => storage.report().position }),
    };
  }
  if (bug === 'never-yields') {
    // What tells a leader that it is not the only one is not heard.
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
