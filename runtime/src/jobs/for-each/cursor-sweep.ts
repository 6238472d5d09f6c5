/**
 * Deletes the cursors of walks that have ended.
 *
 * Each leader asks about the walks whose cursors it has, so no end is missed, whether a bucket was moving or a job was cancelled.
 * The cursors then stay for as long as a receipt would: until no attempt can be accepted, and no restore can bring the job back.
 */
import { receiptExpiry } from '../../functions/core/attempt-times.ts';
import { readJobId } from '../core/job-row.ts';
import { RUNNER_LEASE_MS } from '../core/new-job.ts';
import { pausedBy } from '../core/paused.ts';
import type { JobCalls } from '../job-calls.ts';
import type { WorkHost } from '../work-host.ts';
import { deleteCursors, walksWithCursors } from './core/cursors.ts';

export const SWEEP_EVERY_MS = 10_000;
const KEPT_MS = receiptExpiry(RUNNER_LEASE_MS);
const BATCH_ROWS = 500;
const PAUSE_MS = 10;

export class CursorSweep {
  readonly #host: WorkHost;
  readonly #calls: JobCalls;
  /** When each walk was first found to have ended, on the monotonic clock. */
  #ended = new Map<string, number>();

  constructor(host: WorkHost, calls: JobCalls) {
    this.#host = host;
    this.#calls = calls;
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock, storage, sections, logger } = this.#host;
    if (pausedBy(sections(), 'jobs') === 'read-only') return;
    const before = this.#ended;
    const ids = await storage().read(walksWithCursors, { consistency: 'local' });
    this.#ended = new Map([...before].filter(([id]) => ids.includes(id)));
    for (const id of ids) {
      signal.throwIfAborted();
      const endedMs = this.#ended.get(id);
      if (endedMs !== undefined && clock.monotonicMs() < endedMs + KEPT_MS) continue;
      try {
        // It asks again before it deletes, because the restore of a replica set can bring a job back.
        if (!(await this.#hasEnded(id, signal))) this.#ended.delete(id);
        else if (endedMs === undefined) this.#ended.set(id, clock.monotonicMs());
        else await this.#delete(id, signal);
      } catch (error) {
        logger.debug({ id, error }, 'the cursors of a job were not swept');
      }
    }
  }

  async #hasEnded(id: string, signal: AbortSignal): Promise<boolean> {
    const patience = { timeoutMs: 2000, signal };
    return (await this.#calls.act(readJobId(id), { kind: 'peek' }, patience)).outcome === 'missing';
  }

  async #delete(id: string, signal: AbortSignal): Promise<void> {
    const storage = this.#host.storage();
    const takesWrites = (bucketId: number): boolean => storage.buckets.takesWrites(bucketId);
    while ((await storage.write((rows) => deleteCursors(rows, id, BATCH_ROWS, takesWrites))) > 0)
      await this.#host.clock.sleep(PAUSE_MS, signal);
  }
}
