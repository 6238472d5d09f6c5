/** Checks that no storage exceeds its memory limit. `tonearm up` does not enforce limits, but Kubernetes would kill the pod. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { environmentOf, unreclaimableBytes } from '../../support/processes.ts';
import type { World } from '../world.ts';

const WATCH_MS = 50;
const MIB = 2 ** 20;

/** Samples the memory of each storage's processes, and rejects if it is above the limit with which they were started. */
export async function watchMemory(world: World, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    const running = world.incarnations.filter(
      ({ cluster }) => cluster.isRunning || cluster === world.cluster,
    );
    for (const pid of running.flatMap(({ cluster }) => cluster.pids())) {
      const { TONEARM_INSTANCE_NAME: pod = '', TONEARM_MEMORY_LIMIT: limit } = environmentOf(pid);
      if (!pod.includes('-storage-')) continue;
      const [usedMib, limitMib] = [Math.ceil(unreclaimableBytes(pid) / MIB), Number(limit) / MIB];
      const name = `peak MiB of ${limitMib}`;
      world.counts[name] = Math.max(world.counts[name] ?? 0, usedMib);
      assert.ok(
        usedMib <= limitMib,
        `${pod} uses ${usedMib} MiB, and its limit is ${limitMib} MiB.`,
      );
    }
    await sleep(WATCH_MS);
  }
}
