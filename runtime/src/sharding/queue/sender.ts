import type { Clock } from '../../foundation/clock.ts';
import { bucketIdStrCrc32 } from '../core/bucket-id.ts';

const SENDERS = 2 ** 30;
const STEP_MS = 100;

/**
 * Returns a function that identifies this process's monotonic clock to the storages. The id changes when that clock
 * shifts against the wall clock, as after a restart or a suspension, because its calls would otherwise seem delayed.
 */
export function senderOf(instanceUuid: string, clock: Clock): () => number {
  const own = bucketIdStrCrc32(instanceUuid, SENDERS);
  const steps = (): number => (clock.wallMs() - clock.monotonicMs()) / STEP_MS;
  let step = Math.round(steps());
  return () => {
    // Calls keep their order only under one id, so neither rounding nor a pause between the two readings may change it.
    if (Math.abs(steps() - step) >= 1) step = Math.round(steps());
    return (own + step) % SENDERS;
  };
}
