/**
 * Measures what `tonearm top` costs a call. Two clusters differ by far more than that from run to run, so the sampler runs
 * alone, on a clock that advances at the measured rate of calls. All keys differ, which is its most expensive case.
 */
import { BusyKeys } from '../../../runtime/src/crud/top/busy-keys.ts';

const SECONDS = 300;

/** Returns the CPU microseconds per call. */
export function samplingMicros(callsPerSecond: number): number {
  let calls = 0;
  const busy = new BusyKeys({ monotonicMs: () => (1000 * calls) / callsPerSecond });
  const before = process.cpuUsage();
  for (; calls < SECONDS * callsPerSecond; calls++)
    if (busy.isDue()) busy.record([`customer-${calls}`], 'shop.checkout');
  const { user, system } = process.cpuUsage(before);
  return (user + system) / calls;
}
