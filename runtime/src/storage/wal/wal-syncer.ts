/**
 * Records the WAL's end in the background, a few seconds after a write. In mode `write`, it first syncs the WAL. An idle
 * instance has no timer and does no I/O.
 */
import { Alarm } from '../../foundation/async/alarm.ts';
import type { Clock } from '../../foundation/clock.ts';
import type { Logger } from '../../foundation/logger.ts';
import type { ReplicaLog } from './replica-log.ts';

const SYNC_DELAY_MS = 3000;

interface WalSyncerOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly log: () => ReplicaLog;
  /** Returns the last row that is known to be acknowledged. */
  readonly acknowledged: () => number;
}

export class WalSyncer {
  readonly #options: WalSyncerOptions;
  readonly #alarm: Alarm;
  #state: 'stopped' | 'idle' | 'due' = 'stopped';

  constructor(options: WalSyncerOptions) {
    this.#options = options;
    this.#alarm = new Alarm(options.clock, () => void this.#round());
  }

  /** Call this once the WAL has been recovered. */
  start(): void {
    this.#state = 'idle';
    this.appended();
  }

  appended(): void {
    if (this.#state !== 'idle' || this.#isRecorded) return;
    this.#state = 'due';
    this.#alarm.set(this.#options.clock.monotonicMs() + SYNC_DELAY_MS);
  }

  stop(): void {
    this.#state = 'stopped';
    this.#alarm.clear();
  }

  /** Syncs the WAL and records its end as final, unless the syncer is stopped. Nothing may be appended afterwards. */
  async finish(): Promise<void> {
    if (this.#state === 'stopped') return;
    this.stop();
    await this.#sync(true);
  }

  get #isRecorded(): boolean {
    const { record, written } = this.#options.log();
    const { sequence, acknowledged = 0 } = record.stored;
    return (
      sequence >= written.sequence &&
      acknowledged >= Math.min(sequence, this.#options.acknowledged())
    );
  }

  async #round(): Promise<void> {
    this.#options.log().ageCache();
    await this.#sync(false);
    if (this.#state === 'due') this.start();
  }

  async #sync(isLast: boolean): Promise<void> {
    const { logger, acknowledged } = this.#options;
    const log = this.#options.log();
    try {
      await log.sync();
    } catch {
      // The WAL has reported the failure to its owner.
      return;
    }
    // The previous record stays true, so a full disk need not stop the instance.
    await log.recordEnd(acknowledged(), isLast).catch((error: unknown) => {
      logger.warn({ error }, 'the end of the WAL could not be recorded');
    });
  }
}
