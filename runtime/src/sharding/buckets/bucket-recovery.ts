/**
 * Finishes or aborts abandoned bucket transfers, as `sharding/core/recover-bucket.ts` decides. A transfer is abandoned
 * when a leader changes, or when the other replica set of the transfer does not respond.
 */
import type { BucketStatus } from '../../contract/sharding.ts';
import type { Logger } from '../../foundation/logger.ts';
import type { BucketRow } from '../../storage/core/buckets/bucket-row.ts';
import { type Recovery, recoverBucket, recoverLost } from '../core/recover-bucket.ts';
import { bucketMethods } from '../peer-methods.ts';
import {
  type AwaitCopies,
  acknowledgedRows,
  type BucketStorage,
  type CallLeader,
  changeBuckets,
  type ReferenceCopies,
} from './bucket-storage.ts';

export interface BucketRecoveryOptions {
  readonly storage: BucketStorage;
  readonly logger: Logger;
  readonly callLeader: CallLeader;
  readonly awaitCopies?: AwaitCopies;
  readonly referenceCopies?: ReferenceCopies;
  readonly replicaSetUuid: string;
  readonly term: () => number;
  /** Returns whether the sender or the receiver is still working on the transfer. */
  readonly isUnderWay: (transfer: string) => boolean;
  /** Returns the other replica sets that may own buckets of the same group. */
  readonly otherReplicaSets: () => readonly string[];
  /** Resolves to true if this instance certainly has the newest cluster config, and so knows every replica set. */
  readonly isConfigNewest: () => Promise<boolean>;
  readonly recover?: typeof recoverBucket;
}

/** The statuses of buckets in transit. */
export const unsettled: readonly BucketStatus[] = ['receiving', 'received', 'sending', 'sent'];

const unsure: Recovery = {
  next: 'wait',
  reason: 'this instance may not know all replica sets yet',
};

export class BucketRecovery {
  readonly #options: BucketRecoveryOptions;
  #reason: string | null = null;

  constructor(options: BucketRecoveryOptions) {
    this.#options = options;
  }

  /** Why recovery cannot finish yet, for status reports, or null if it is not waiting for anything. */
  get reason(): string | null {
    return this.#reason;
  }

  /** True if any bucket is in transit, including those of active transfers. */
  get isNeeded(): boolean {
    return unsettled.some((status) => this.#options.storage.buckets.countOf(status) > 0);
  }

  /** Makes one attempt to recover every abandoned transfer. */
  async recover(): Promise<void> {
    const { storage, isUnderWay } = this.#options;
    const ids = storage.buckets.idsOf(...unsettled).filter((id) => {
      const transfer = storage.buckets.row(id)?.transfer;
      return transfer == null || !isUnderWay(transfer);
    });
    if (ids.length === 0) {
      this.#reason = null;
      return;
    }
    const rows = (await acknowledgedRows(storage, ids)).flatMap((row) => row ?? []);
    const reasons = await Promise.all(groupsOf(rows).map((group) => this.settle(group)));
    this.#reason = reasons.find((reason) => reason !== null) ?? null;
  }

  /**
   * Finishes or aborts one transfer, given the acknowledged `_bucket` rows of its buckets. Returns the reason why
   * recovery must wait, or null if it need not.
   */
  async settle(rows: readonly BucketRow[]): Promise<string | null> {
    const { recover = recoverBucket } = this.#options;
    try {
      const others = await this.#ask(rows);
      const recoveries = new Map(rows.map((row, index) => [row.id, recover(row, others[index])]));
      const lost = rows.filter(({ id }) => recoveries.get(id)?.next === 'search');
      const knowsAll = lost.length === 0 || (await this.#options.isConfigNewest());
      for (const row of lost) recoveries.set(row.id, knowsAll ? await this.#search(row) : unsure);
      await this.#catchUp(rows, recoveries);
      await this.#apply(rows, recoveries);
      const waiting = [...recoveries.values()].find(({ next }) => next === 'wait');
      return waiting?.reason ?? null;
    } catch (error) {
      return error instanceof Error ? error.message : String(error);
    }
  }

  /**
   * Fetches the `_bucket` rows of these buckets from the other replica set of the transfer. If this replica set is the
   * source, the same request tells the destination whether the transfer was committed or aborted.
   */
  async #ask(rows: readonly BucketRow[]): Promise<readonly (BucketRow | undefined)[]> {
    const { callLeader, replicaSetUuid, term, otherReplicaSets } = this.#options;
    const [{ status, peer, transfer }] = rows as readonly [BucketRow];
    const to = peer ?? '';
    // The other replica set is not queried in two cases:
    // - The buckets are still `receiving`. They are discarded whatever it would say.
    // - It is missing from the config. It then has no buckets, because only an empty replica set can be removed.
    // In the second case, this instance's config might just be outdated. `settle` rules that out before it decides
    // that the other side has lost a bucket.
    if (status === 'receiving' || !otherReplicaSets().includes(to)) return [];
    if (status === 'sent')
      await Promise.all([this.#options.awaitCopies?.(), this.#options.storage.sync?.()]);
    const ids = rows.map(({ id }) => id);
    const answer =
      status === 'received'
        ? await callLeader(to, bucketMethods.rows, { replicaSetUuid: to, ids })
        : await callLeader(to, bucketMethods.outcome, {
            to,
            from: replicaSetUuid,
            term: term(),
            transfer: transfer ?? '',
            ids,
            outcome: status === 'sent' ? 'sent' : 'kept',
          });
    return answer.map((row) => row ?? undefined);
  }

  /** Fetches the source's reference rows before received buckets become active. */
  async #catchUp(
    [first]: readonly BucketRow[],
    recoveries: ReadonlyMap<number, Recovery>,
  ): Promise<void> {
    const { referenceCopies, otherReplicaSets } = this.#options;
    const source = first?.status === 'received' ? first.peer : null;
    if (source === null || !otherReplicaSets().includes(source)) return;
    if ([...recoveries.values()].some(({ next }) => next === 'active'))
      await referenceCopies?.catchUp(source, false);
  }

  async #search(own: BucketRow): Promise<Recovery> {
    const { callLeader, otherReplicaSets } = this.#options;
    const answers = await Promise.all(
      otherReplicaSets().map(async (replicaSetUuid) => {
        const body = { replicaSetUuid, ids: [own.id] };
        const [row] = await callLeader(replicaSetUuid, bucketMethods.rows, body);
        return row ?? undefined;
      }),
    );
    return recoverLost(own, answers);
  }

  async #apply(
    rows: readonly BucketRow[],
    recoveries: ReadonlyMap<number, Recovery>,
  ): Promise<void> {
    const seen = new Map(rows.map((row) => [row.id, row]));
    const changed = await changeBuckets(this.#options.storage, [...seen.keys()], (row, id) => {
      const before = seen.get(id);
      const isSame = row?.status === before?.status && row?.transfer === before?.transfer;
      return row !== undefined && isSame ? recovered(row, recoveries.get(id)) : undefined;
    });
    for (const { id, status, transfer } of changed) {
      const reason = recoveries.get(id)?.reason;
      this.#options.logger.debug({ bucket: id, status, transfer, reason }, 'a move has ended');
    }
  }
}

function recovered(row: BucketRow, recovery: Recovery | undefined): BucketRow | undefined {
  const next = recovery?.next ?? 'wait';
  if (next === 'wait' || next === 'search') return undefined;
  return next === 'active' ? activated(row) : { ...row, status: next };
}

/**
 * Returns the bucket's `_bucket` row with status `active`. On the source, this means that the transfer is undone. The
 * row's transfer id is then cleared, because code that still runs the transfer changes only rows with that id. If the
 * bucket was already marked `sent`, taking it back counts as another transfer, and so raises its generation.
 */
function activated(row: BucketRow): BucketRow {
  if (row.status === 'received') return { ...row, status: 'active' };
  const generation = row.status === 'sent' ? row.generation + 1 : row.generation;
  return { ...row, status: 'active', generation, peer: null, transfer: null };
}

/** Groups buckets by transfer and status, so that each group needs one request. */
function groupsOf(rows: readonly BucketRow[]): readonly (readonly BucketRow[])[] {
  const groups = new Map<string, BucketRow[]>();
  for (const row of rows) {
    const key = `${row.status} ${row.transfer}`;
    const group = groups.get(key);
    if (group === undefined) groups.set(key, [row]);
    else group.push(row);
  }
  return [...groups.values()];
}
