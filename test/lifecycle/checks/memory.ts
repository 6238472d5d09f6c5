/** Checks that no storage exceeds its memory limit. `tonearm up` does not enforce limits, but Kubernetes would kill the pod. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { environmentOf, unreclaimableBytes } from '../../support/processes.ts';
import type { LocalWorld } from '../local-world.ts';
import { isoTime } from '../patience.ts';

const WATCH_MS = 50;
/** A new peak above this share of the limit is printed, to show which step came close. */
const TOLD_SHARE = 0.9;
const MIB = 2 ** 20;

/** Samples the memory of each storage's processes, and rejects if it is above the limit with which they were started. */
export async function watchMemory(world: LocalWorld, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    const running = world.incarnations.filter(
      ({ cluster }) => cluster.isRunning || cluster === world.cluster,
    );
    for (const pid of running.flatMap(({ cluster }) => cluster.pids())) {
      const { TONEARM_INSTANCE_NAME: pod = '', TONEARM_MEMORY_LIMIT: limit } = environmentOf(pid);
      if (!pod.includes('-storage-')) continue;
      const [usedMib, limitMib] = [Math.ceil(unreclaimableBytes(pid) / MIB), Number(limit) / MIB];
      const name = `peak MiB of ${limitMib}`;
      const peakMib = world.counts[name] ?? 0;
      if (usedMib > Math.max(peakMib, TOLD_SHARE * limitMib))
        world.tell(`${isoTime(Date.now()).slice(11)} ${pod} uses ${usedMib} of ${limitMib} MiB.`);
      world.counts[name] = Math.max(peakMib, usedMib);
      assert.ok(
        usedMib <= limitMib,
        `${pod} uses ${usedMib} MiB, and its limit is ${limitMib} MiB.`,
      );
    }
    await sleep(WATCH_MS);
  }
}
