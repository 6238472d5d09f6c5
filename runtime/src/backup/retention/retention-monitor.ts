/** Reports a failed retention run as an issue. One leader does this for the whole cluster. */

import type { RaisedIssue } from '../../contract/issues/issue-codes.ts';
import { WakeUp } from '../../foundation/async/wake-up.ts';
import { retentionIssues } from '../core/retention-outcomes.ts';
import { checkingSetOf, configuredBackup } from '../core/saved-config.ts';
import type { ArchiveMonitorOptions } from '../wal-archive/archive-monitor.ts';
import type { RetentionRecord } from './retention-record.ts';

type Options = Pick<ArchiveMonitorOptions, 'storage' | 'clock' | 'config' | 'storesBuckets'>;

/** The leader asks the other instances this often, in case it was unreachable when an outcome was sent. */
const SYNC_MS = 60_000;

export class RetentionMonitor {
  readonly #options: Options;
  readonly #record: RetentionRecord;
  readonly #wakeUp: WakeUp;
  #isReporter = false;

  constructor(options: Options, record: RetentionRecord) {
    this.#options = options;
    this.#record = record;
    this.#wakeUp = new WakeUp(options.clock);
  }

  /** Call it after the config or the leadership has changed. */
  wake(): void {
    const { storage, config, storesBuckets } = this.#options;
    const wasReporter = this.#isReporter;
    this.#isReporter =
      storage.term.wasWritable && checkingSetOf(config(), storesBuckets) === storage.replicaSetUuid;
    if (this.#isReporter && !wasReporter) this.#wakeUp.wake();
  }

  async run(signal: AbortSignal): Promise<void> {
    this.wake();
    for (;;) {
      await this.#wakeUp.sleep(this.#isReporter ? SYNC_MS : Number.POSITIVE_INFINITY, signal);
      if (signal.aborted) return;
      await this.#record.load();
      const policy = configuredBackup(this.#options.config().sections)?.retention;
      if (policy !== undefined || this.#record.outcomes.length > 0) await this.#record.sync();
    }
  }

  issues(): readonly RaisedIssue[] {
    const { outcomes } = this.#record;
    if (!this.#isReporter || outcomes.every(({ error }) => error === null)) return [];
    const { config, clock } = this.#options;
    return retentionIssues(outcomes, configuredBackup(config().sections), clock.wallMs());
  }
}
