/**
 * A term that this instance leads without being appointed by a coordinator, as in modes `disabled` and `eventual`. The
 * term is saved on this instance's disk before it takes effect. The in-sync set is saved only there too, so that this
 * instance can start from it when it next leads.
 */
import type { InstanceIdentity } from '../contract/identity.ts';
import type { Seat } from '../contract/provider-records.ts';
import type { InSyncFile } from '../replication/acknowledgement/in-sync-file.ts';
import { unionOfInSyncSets } from '../replication/core/in-sync-entries.ts';
import type { InSyncOutcome } from '../replication/leadership.ts';

export interface LocalTermOptions {
  readonly identity: InstanceIdentity;
  readonly file: InSyncFile;
  /** Called when the term or the in-sync set has changed. */
  readonly onChange: () => void;
}

export interface Led {
  readonly term: number;
  readonly inSync: readonly Seat[];
  /** As in an appointment. */
  readonly intactSince?: number;
}

export class LocalTerm {
  readonly #options: LocalTermOptions;
  #led: Led | undefined;

  constructor(options: LocalTermOptions) {
    this.#options = options;
  }

  get led(): Led | undefined {
    return this.#led;
  }

  get ownEntry(): Seat {
    const { uuid, logIncarnation } = this.#options.identity;
    return { uuid, incarnation: logIncarnation };
  }

  end(): void {
    this.#led = undefined;
  }

  /** Stores the term, and then leads it if `isWanted` still returns true. */
  async begin(led: Led, reason: string, isWanted: () => boolean): Promise<void> {
    await this.#store(led, reason);
    if (!isWanted()) return;
    this.#led = led;
    this.#options.onChange();
  }

  async proposeInSync(inSyncEntries: readonly Seat[], reason: string): Promise<InSyncOutcome> {
    const led = this.#led;
    if (led === undefined) return 'lost';
    this.#led = { ...led, inSync: unionOfInSyncSets(led.inSync, inSyncEntries) };
    this.#options.onChange();
    await this.#store({ ...led, inSync: inSyncEntries }, reason);
    if (this.led?.term !== led.term) return 'lost';
    this.#led = { ...led, inSync: inSyncEntries };
    this.#options.onChange();
    return 'stored';
  }

  #store(led: Led, reason: string): Promise<void> {
    const { identity, file } = this.#options;
    return file.store({ v: 1, ...led, inSync: [...led.inSync], leader: identity.uuid, reason });
  }
}
