/** Tracks the acknowledged position that a leader stores in its lease. `core/intact-members.ts` explains its use. */
import type { Position } from '../../contract/instance-status.ts';
import type { Lease } from '../../contract/provider-records.ts';
import type { Capabilities } from '../../contract/shared-capabilities.ts';
import { BEFORE_ALL } from '../../storage/wal/core/term-history.ts';
import { isBehind } from '../core/intact-members.ts';
import type { ReplicaSetStorage } from '../replica-set-storage.ts';

interface MarkOptions {
  readonly storage: Pick<ReplicaSetStorage, 'report' | 'progress'>;
  readonly capabilities?: Capabilities | undefined;
}

export class AcknowledgedMark {
  readonly #options: MarkOptions;
  /** The storage's own position goes back when a term begins or ends, so the highest one is kept. */
  #highest = BEFORE_ALL;
  #wasStored = false;

  constructor(options: MarkOptions) {
    this.#options = options;
  }

  /** Returns undefined while the cluster may have an instance of 0.1.0, which rejects a lease with this field. */
  current(): Position | undefined {
    const { storage, capabilities } = this.#options;
    this.#raise(storage.progress().acknowledged);
    if (capabilities === undefined || capabilities.isKnownToLack('tolerant-readers'))
      return undefined;
    return this.#wasStored || capabilities.has('tolerant-readers') ? this.#highest : undefined;
  }

  /** Continues from the position in a stored lease. Returns false if this instance's WAL is behind it. */
  adopt({ acknowledged }: Pick<Lease, 'acknowledged'>): boolean {
    if (isBehind(this.#options.storage.report().position, acknowledged)) return false;
    this.#wasStored = acknowledged !== undefined;
    this.#raise(acknowledged ?? BEFORE_ALL);
    return true;
  }

  #raise(position: Position): void {
    if (isBehind(this.#highest, position)) this.#highest = position;
  }
}
