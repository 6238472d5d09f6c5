/** Keeps dead buffers, such as those of WAL batches and snapshot blocks, from taking the process over its memory limit. */
import { getHeapStatistics } from 'node:v8';
import { collectSoon } from '../../foundation/node/collect-soon.ts';
import { residentBytes } from '../../foundation/node/resident-memory.ts';
import { timerMs } from '../../foundation/timer-delay.ts';
import { planCollection } from '../core/plan-collection.ts';

/** Watches the process for as long as it runs. */
export function guardMemory(limitBytes: number): void {
  if (!Number.isFinite(limitBytes)) return;
  let lowBytes = Number.POSITIVE_INFINITY;
  const check = (): void => {
    const bufferBytes = getHeapStatistics().external_memory;
    lowBytes = Math.min(lowBytes, bufferBytes);
    const { collects, nextCheckMs } = planCollection({
      limitBytes,
      residentBytes: residentBytes(),
      grownBytes: bufferBytes - lowBytes,
    });
    if (collects) {
      collectSoon();
      lowBytes = Number.POSITIVE_INFINITY;
    }
    setTimeout(check, timerMs(nextCheckMs)).unref();
  };
  check();
}
