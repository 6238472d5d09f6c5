import { setTimeout as delay } from 'node:timers/promises';
import { type Clock, systemClock } from '../../foundation/clock.ts';
import { silentLogger } from '../../foundation/logger.ts';
import { ReplicaStore } from '../../replication/store/replica-store.ts';
import type { ReplicaStoreOptions } from '../../replication/store/replica-store-options.ts';
import { MemoryEngine } from '../../storage/core/memory/memory-engine.ts';
import type { Disk } from '../../storage/disk.ts';
import { defaultIndexBuildLimits } from '../../storage/index-builds.ts';

export const smallStoreLimits: ReplicaStoreOptions['limits'] = {
  ...defaultIndexBuildLimits,
  segmentBytes: 300,
  recentBytes: 100,
};

const BACKGROUND_MS = 2000;

/** A store that a test abandons on a failed disk keeps retrying its sync, which must not keep the process alive. */
const clock: Clock = {
  ...systemClock,
  sleep: (ms, signal) =>
    ms < BACKGROUND_MS
      ? systemClock.sleep(ms, signal)
      : delay(ms, undefined, { signal, ref: false }),
};

/** Opens a real `ReplicaStore` whose WAL segments hold only a few rows. */
export async function openReplicaStore(
  disk: Disk,
  changed: Partial<ReplicaStoreOptions> = {},
): Promise<ReplicaStore> {
  const store = new ReplicaStore({
    disk,
    clock,
    logger: silentLogger,
    logMode: 'write',
    identity: { logIncarnation: 1 },
    limits: smallStoreLimits,
    createEngine: () => new MemoryEngine(),
    defer: setImmediate,
    onLogged: () => undefined,
    fatal: () => undefined,
    ...changed,
  });
  await store.open();
  return store;
}
