/** Syncs the WAL in the background, a few seconds after an append. An idle instance has no timer and does no I/O. */
import { Alarm } from '../../foundation/async/alarm.ts';
import type { Clock } from '../../foundation/clock.ts';
import type { Logger } from '../../foundation/logger.ts';
import type { ReplicaLog } from './replica-log.ts';

const SYNC_DELAY_MS = 3000;

interface WalSyncerOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly log: () => ReplicaLog;
  /** Receives the error of a failed sync, after which the kernel may have dropped the rows. */
  readonly onFailure: (error: unknown) => void;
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
    if (this.#state !== 'idle' || this.#options.log().isEndRecorded) return;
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

  async #round(): Promise<void> {
    this.#options.log().ageCache();
    await this.#sync(false);
    if (this.#state === 'due') this.start();
  }

  async #sync(isFinal: boolean): Promise<void> {
    const { logger, onFailure } = this.#options;
    const log = this.#options.log();
    try {
      await log.sync();
    } catch (error) {
      onFailure(error);
      return;
    }
    // The previous record stays true, so a full disk need not stop the instance.
    await log.recordEnd(isFinal).catch((error: unknown) => {
      logger.warn({ error }, 'the end of the WAL could not be recorded');
    });
  }
}
