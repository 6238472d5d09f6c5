/**
 * Writes the audit log: an event and a log line for each call of a user or token, or one for many repeats.
 *
 * A repeat costs two map lookups and no I/O. Its count stays in memory for at most a minute, or ten if it repeats a GET
 * exactly, and a crash loses it.
 */
import type { Events } from '../../events/events.ts';
import { WakeUp } from '../../foundation/async/wake-up.ts';
import type { Clock } from '../../foundation/clock.ts';
import type { Logger } from '../../foundation/logger.ts';
import type { KeyDigests } from '../key-digests.ts';
import {
  type AuditEntry,
  type AuditedCall,
  type AuditedKey,
  isAuthenticated,
  type Summary,
  singleEntry,
  summaryEntry,
} from './core/audited-call.ts';
import { Refreshes } from './core/refreshes.ts';
import { Repeats } from './core/repeats.ts';

interface Options {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly record: Events['record'];
  readonly digests: Pick<KeyDigests, 'of' | 'ofText' | 'hasSecret' | 'ensureSecret'>;
  /** Returns whether every enabled instance is up. A commit would otherwise lock the config until it times out. */
  readonly mayCommit: () => boolean;
  /** The option `audit_key_hashes`. */
  readonly hashesKeys: boolean;
}

/** A burst is reported after a whole tick without a call. */
const TICK_MS = 2500;
const TICKS_PER_WINDOW = 24;
/** After the secret for hashes could not be created, entries get no hash for this long. */
const SECRET_RETRY_MS = 30_000;

export class AuditLog {
  readonly #options: Options;
  readonly #repeats = new Repeats();
  readonly #refreshes = new Refreshes();
  readonly #wakeUp: WakeUp;
  /** The calls whose entries wait for the cluster's first use of a hash to create its secret, for at most four ticks. */
  readonly #waiting: { readonly call: AuditedCall; readonly key: AuditedKey }[] = [];
  #secretDueMs = -Infinity;

  constructor(options: Options) {
    this.#options = options;
    this.#wakeUp = new WakeUp(options.clock);
  }

  /** Records a call that has ended. It never throws or waits. */
  record(call: AuditedCall): void {
    if (!isAuthenticated(call.caller)) return;
    const repeats = this.#repeats;
    const nowMs = this.#options.clock.wallMs();
    if (this.#refreshes.count(call, nowMs)) return;
    if (this.#isIdle) this.#wakeUp.wake();
    if (repeats.admit(call, nowMs)) {
      this.#recordSingle(call);
      // Only a call with its own entry is followed, so the limits on those entries also bound the summaries.
      this.#refreshes.follow(call);
    }
    if (repeats.isFull) this.#summarize(repeats.takeAll());
  }

  /** Returns the hash that entries have for a key as a person types it, or undefined if no entry has a hash yet. */
  hashOf(key: string): string | undefined {
    return this.#options.digests.ofText('audit', key);
  }

  get hashesKeys(): boolean {
    return this.#options.hashesKeys;
  }

  /** Writes the summaries as they become due, until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      if (this.#isIdle) await this.#wakeUp.sleep(Infinity, signal);
      for (let tick = 1; tick <= TICKS_PER_WINDOW && !this.#isIdle; tick++) {
        await this.#options.clock.sleep(TICK_MS, signal);
        const isLast = tick === TICKS_PER_WINDOW;
        this.#summarize(isLast ? this.#repeats.endWindow() : this.#repeats.takeQuiet());
        this.#summarize(this.#refreshes.advance(TICK_MS));
        if (tick % 4 === 0) this.#endWaiting();
      }
    }
  }

  /** Writes all that is pending. It must be called when the instance stops. */
  flush(): void {
    this.#endWaiting();
    this.#summarize([...this.#repeats.takeAll(), ...this.#refreshes.takeAll()]);
  }

  get #isIdle(): boolean {
    return this.#repeats.isEmpty && this.#refreshes.isEmpty;
  }

  #recordSingle(call: AuditedCall): void {
    const { digests, hashesKeys } = this.#options;
    const key = hashesKeys ? orUndefined(() => call.key?.()) : undefined;
    if (key === undefined || digests.hasSecret || !this.#mayCreateSecret())
      this.#write(singleEntry(call, this.#hash(key)));
    else if (this.#waiting.push({ call, key }) === 1) void this.#createSecret();
  }

  #mayCreateSecret(): boolean {
    const { clock, mayCommit } = this.#options;
    return clock.monotonicMs() >= this.#secretDueMs && mayCommit();
  }

  async #createSecret(): Promise<void> {
    const { digests, clock, logger } = this.#options;
    try {
      await digests.ensureSecret();
    } catch (error) {
      this.#secretDueMs = clock.monotonicMs() + SECRET_RETRY_MS;
      logger.warn({ error }, 'audit entries get no hashes of keys until the config can be changed');
    }
    this.#endWaiting();
  }

  #endWaiting(): void {
    for (const { call, key } of this.#waiting.splice(0))
      this.#write(singleEntry(call, this.#hash(key)));
  }

  #hash(key: AuditedKey | undefined): string | undefined {
    if (key === undefined) return undefined;
    const { digests } = this.#options;
    return orUndefined(() =>
      typeof key === 'string' ? this.hashOf(key) : digests.of('audit', key),
    );
  }

  #summarize(summaries: readonly Summary[]): void {
    for (const summary of summaries) this.#write(summaryEntry(summary));
  }

  #write({ event, logFields }: AuditEntry): void {
    this.#options.logger.info(logFields, 'admin action');
    this.#options.record(event);
  }
}

/** A call with an invalid key is recorded without one. */
function orUndefined<T>(find: () => T): T | undefined {
  try {
    return find();
  } catch {
    return undefined;
  }
}
