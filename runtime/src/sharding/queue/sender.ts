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
  return () => (own + Math.round((clock.wallMs() - clock.monotonicMs()) / STEP_MS)) % SENDERS;
}
