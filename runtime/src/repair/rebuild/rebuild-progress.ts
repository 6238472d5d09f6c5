/** Follows a rebuild after its restart: whether the new copy has caught up, and whether it has a leader to copy from. */
import type { InstanceStatus } from '../../contract/instance-status.ts';
import type { Clock } from '../../foundation/clock.ts';
import { comparePositions } from '../../replication/core/in-sync-entries.ts';
import type { StorageService } from '../../replication/storage-service.ts';
import type { AsideService } from '../aside/aside-service.ts';
import { chooseKept } from '../aside/core/plan-aside.ts';
import { describeWithoutSource, type KeptCopy } from './core/plan-put-back.ts';
import { intactLeader, leads, type Member, ROOM_ADVICE } from './core/plan-rebuild.ts';

interface RebuildProgressOptions {
  readonly alias: () => string;
  readonly clock: Clock;
  readonly storage: StorageService;
  readonly aside: AsideService;
  readonly survey: () => Promise<readonly Member[]>;
  readonly isDisabled: () => boolean;
  readonly isDiskFull: () => boolean;
}

export class RebuildProgress {
  readonly #options: RebuildProgressOptions;
  /** The last row that the leader had acknowledged when this instance last asked. */
  #goal = Number.POSITIVE_INFINITY;
  #leaderless: { readonly sinceMs: number; readonly others: readonly Member[] } | undefined;
  #unrecorded: Promise<KeptCopy | undefined> | undefined;
  #kept: KeptCopy | undefined;

  constructor(options: RebuildProgressOptions) {
    this.#options = options;
  }

  /** Whether the new copy is still behind a usable one in `aside/` that nobody has given up. */
  get isBehindOldCopy(): boolean {
    const { aside, storage } = this.#options;
    const old = chooseKept(aside.folders)?.record;
    if (old === undefined || !old.isLoadable || old.isGivenUp) return false;
    return comparePositions(storage.position, old.end) < 0;
  }

  view(): NonNullable<InstanceStatus['repair']> {
    const { alias, storage, isDiskFull } = this.#options;
    const withoutSource = this.#describeWithoutSource();
    if (withoutSource !== undefined) return withoutSource;
    const copy = `The copy of the data on ${alias()} is being rebuilt`;
    if (!isDiskFull() && !storage.copies.hasJoinFailed)
      return { state: 'rebuilding', reason: 'Copying', message: `${copy} from its leader.` };
    const message = `${copy}, but the new one cannot be stored. ${ROOM_ADVICE}`;
    return { state: 'stalled', reason: 'NoRoom', message };
  }

  /** Positions are compared too, because in mode `raft` the in-sync set lists every member that responds. */
  async hasCaughtUp(): Promise<boolean> {
    const { storage, survey, isDisabled } = this.#options;
    const isFollowing = (): boolean =>
      storage.copies.isComplete && (storage.term.isInSync || isDisabled());
    const isThere = (): boolean =>
      storage.isWritable || (isFollowing() && storage.position.sequence >= this.#goal);
    if (isThere()) return true;
    const others = await survey();
    const leader = intactLeader(others)?.status?.replicaSet;
    if (leader?.writable === true && isFollowing()) this.#goal = leader.acknowledged.sequence;
    await this.#noteSource(others);
    return isThere();
  }

  async #noteSource(others: readonly Member[]): Promise<void> {
    const sinceMs = this.#leaderless?.sinceMs ?? this.#options.clock.monotonicMs();
    this.#leaderless = others.some(leads) ? undefined : { sinceMs, others };
    if (this.#leaderless !== undefined) this.#kept = await this.#findKept();
  }

  async #findKept(): Promise<KeptCopy | undefined> {
    const { aside } = this.#options;
    const { name, record } = chooseKept(aside.folders) ?? {};
    if (name !== undefined && record !== undefined)
      return { folder: name, lastRow: record.end, isLoadable: record.isLoadable };
    this.#unrecorded ??= this.#findUnrecorded().catch(() => undefined);
    const found = await this.#unrecorded;
    return aside.folders.some((one) => one.name === found?.folder) ? found : undefined;
  }

  /** The folder of an unfinished rebuild may have no record. */
  async #findUnrecorded(): Promise<KeptCopy | undefined> {
    const newest = (await this.#options.aside.list()).findLast(({ name }) =>
      name.endsWith('-rebuild'),
    );
    if (newest?.setAsideAt !== null || newest.lastRow === null) return undefined;
    return { folder: newest.name, lastRow: newest.lastRow, isLoadable: true };
  }

  #describeWithoutSource(): InstanceStatus['repair'] {
    const { alias, storage, clock } = this.#options;
    if (this.#leaderless === undefined || storage.isWritable) return undefined;
    return describeWithoutSource({
      name: alias(),
      others: this.#leaderless.others,
      kept: this.#kept,
      position: storage.copies.isComplete ? storage.position : undefined,
      leaderlessMs: clock.monotonicMs() - this.#leaderless.sinceMs,
    });
  }
}
