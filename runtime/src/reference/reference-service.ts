/**
 * Keeps the reference spaces of a replica set equal to those of their owner (`docs/reference/reference-spaces.md`).
 *
 * Each leader holds one request at the owner, which responds when its version rises. Three rules keep a sharding key from
 * seeing older rows than it has seen:
 * - A replica set takes only a higher version, and stores it like any other write, so a failover keeps it.
 * - A replica set activates a bucket only when it has the version that the bucket's source had after giving it up. The
 *   same rule makes the destination of the reference key's bucket a complete owner.
 * - A leader that may have lost writes takes the newest copy that it can reach before it serves.
 *
 * - The engine rejects a write without a permit, which only a mutation with the key `$reference` and a migration get.
 * - An owner that meets a higher version, or other rows, raises its own version.
 * - A leader's request has its version and a checksum of each space. The response has the changes since then, or all rows.
 * - A bucket's destination pulls twice. The first pull lets the transfer abort, and the second covers what the source's
 *   keys read before the commit point.
 */

import { type RaisedIssue, raise } from '../contract/issues/issue-codes.ts';
import { WakeUp } from '../foundation/async/wake-up.ts';
import { within } from '../foundation/async/within.ts';
import { backoffMs } from '../foundation/backoff.ts';
import { ClusterError } from '../foundation/errors.ts';
import { type PeerRequest, serve } from '../net/peer-method.ts';
import type { InternalHandlers } from '../net/peers.ts';
import type { ReferenceCopies } from '../sharding/buckets/bucket-storage.ts';
import type { MemoryEngine } from '../storage/core/memory/memory-engine.ts';
import {
  REFERENCE_BYTES_MAX,
  REFERENCE_ROW_OVERHEAD,
  readVersion,
  referenceSpacesOf,
} from '../storage/core/spaces/reference-spaces.ts';
import { hasDiverged } from './core/judge-copy.ts';
import type { Copy } from './core/messages.ts';
import { LocalCopy } from './local-copy.ts';
import { referenceMethods } from './peer-methods.ts';
import type { ReferenceHost } from './reference-host.ts';
import { ReferencePuller } from './reference-puller.ts';

type Pull = PeerRequest<typeof referenceMethods.pull>;

const HOLD_MS = 4000;
const IDLE_MS = 5000;
const RETRY = { firstMs: 50, maxMs: 2000 };
/** After storing a copy, a leader rests this many times as long, so that frequent writes cannot occupy it. */
const REST_RATIO = 9;
const RECOVERY_MS = 2000;
const LAG_MS = 60_000;
const WARNING_SHARE = 0.8;

export class ReferenceService implements ReferenceCopies {
  readonly #host: ReferenceHost;
  readonly #local: LocalCopy;
  readonly #puller: ReferencePuller;
  readonly #wakeUp: WakeUp;
  #preparedTerm = 0;
  #lag: { readonly sinceMs: number; readonly reason: string } | undefined;

  constructor(host: ReferenceHost) {
    this.#host = host;
    this.#local = new LocalCopy();
    this.#puller = new ReferencePuller(host, this.#local);
    this.#wakeUp = new WakeUp(host.clock);
  }

  /** Runs on a leader before it serves calls. */
  async prepare(): Promise<void> {
    const { storage, clock, followsLoss, isOwner } = this.#host;
    if (!this.#isActive) return;
    const term = storage.term.promisedTerm;
    if (this.#preparedTerm !== term) {
      // Another replica set can catch up later, but an owner that serves replaces the copies that it has missed.
      const retryForMs = followsLoss() && isOwner() ? RECOVERY_MS : 0;
      if (followsLoss() || (await storage.read(readVersion)) === 0)
        await within(clock, RECOVERY_MS, this.#puller.fromNewest(retryForMs));
      if (storage.isWritable) this.#preparedTerm = term;
    }
    this.#wakeUp.wake();
  }

  async run(signal: AbortSignal): Promise<void> {
    const { storage, clock, isOwner } = this.#host;
    for (let retries = 0; !signal.aborted;) {
      if (!this.#isActive || isOwner()) {
        this.#lag = undefined;
        if (this.#isActive) await storage.changes.until(() => !isOwner(), signal, IDLE_MS);
        else await this.#wakeUp.sleep(IDLE_MS, signal);
        continue;
      }
      try {
        this.#puller.applyMs = 0;
        await this.#puller.fromOwner(HOLD_MS, signal);
        [this.#lag, retries] = [undefined, 0];
        await this.#wakeUp.sleep(REST_RATIO * this.#puller.applyMs, signal);
      } catch (error) {
        const reason = error instanceof Error ? error.message : String(error);
        this.#lag = { sinceMs: this.#lag?.sinceMs ?? clock.monotonicMs(), reason };
        await this.#wakeUp.sleep(backoffMs(RETRY, retries++), signal);
      }
    }
  }

  areNeeded(): boolean {
    return this.#isUsed;
  }

  async catchUp(source: string, isNeeded: boolean): Promise<void> {
    if (!isNeeded && !this.#isUsed) return;
    await this.#puller.from(source);
    this.#wakeUp.wake();
  }

  issues(): readonly RaisedIssue[] {
    if (!this.#isActive) return [];
    return this.#host.isOwner()
      ? this.#sizeWarnings().map((message) => raise('warning', 'reference-large', message))
      : this.#lagWarnings().map((message) => raise('warning', 'reference-stale', message));
  }

  handlers(): InternalHandlers {
    const { storage, isOwner } = this.#host;
    return new Map([
      serve(referenceMethods.locate, () =>
        storage.read((reader) => ({ isOwner: isOwner(), version: readVersion(reader) }), ON_LEADER),
      ),
      serve(referenceMethods.pull, (request) => this.#answer(request)),
      serve(referenceMethods.sync, async () => {
        if (!(await storage.read(isOwner, ON_LEADER))) await this.#puller.fromOwner();
        return {};
      }),
    ]);
  }

  get #engine(): MemoryEngine {
    return this.#host.storage.copies.store.engine;
  }

  get #isUsed(): boolean {
    return referenceSpacesOf({ spaces: () => this.#engine.catalog.definitions() }).length > 0;
  }

  get #isActive(): boolean {
    return this.#host.storage.isWritable && this.#isUsed && this.#host.mayCopy();
  }

  async #answer(request: Pull): Promise<Copy> {
    const { storage, isOwner } = this.#host;
    const writes = (): number => this.#engine.memory.references.versionWrites;
    const seen = writes();
    const own = await storage.read(
      (reader) => this.#local.summary(reader, request.hasChecksums),
      ON_LEADER,
    );
    if (isOwner() && hasDiverged(own, request)) await this.#settle(own.version, request);
    else if (own.version === request.version) {
      const hasNews = (): boolean => writes() !== seen || !storage.isWritable || !isOwner();
      const { signal } = new AbortController();
      await storage.changes.until(hasNews, signal, Math.min(request.waitMs, HOLD_MS));
    }
    return storage.read(
      (reader) => ({ ...this.#local.offer(reader, request), isOwner: isOwner() }),
      ON_LEADER,
    );
  }

  /** The owner's rows prevail, unless it has never had any. */
  async #settle(version: number, { from, version: other }: Pull): Promise<void> {
    const { storage, logger, nameOf, isOwner, isServing } = this.#host;
    if (version === 0) {
      await this.#puller.from(from);
      return;
    }
    await storage.write((transaction) => {
      if (!isServing()) throw new ClusterError('NOT_READY');
      if (isOwner() && readVersion(transaction) <= other) transaction.references.outrank(other);
    });
    if (other > version)
      logger.warn(
        { replicaSet: nameOf(from) },
        'a replica set has reference rows that their owner has lost, and they are being replaced',
      );
  }

  #sizeWarnings(): readonly string[] {
    const { catalog } = this.#engine;
    return referenceSpacesOf({ spaces: () => catalog.definitions() }).flatMap(({ name }) => {
      const { tupleBytes, size } = catalog.byName(name);
      const share = (tupleBytes + size * REFERENCE_ROW_OVERHEAD) / REFERENCE_BYTES_MAX;
      if (share < WARNING_SHARE) return [];
      return `Reference space "${name}" has reached ${Math.floor(100 * share)}% of its limit of ${REFERENCE_BYTES_MAX} bytes, beyond which writes fail. Delete rows, or keep them in a sharded space.`;
    });
  }

  #lagWarnings(): readonly string[] {
    const lag = this.#lag;
    if (lag === undefined || this.#host.clock.monotonicMs() - lag.sinceMs < LAG_MS) return [];
    return [
      `This replica set has not refreshed its reference spaces for over ${LAG_MS / 1000} s, so its functions may read old rows. ${lag.reason}`,
    ];
  }
}

/** Such a read fails on a follower, and returns only what a failover cannot undo. */
const ON_LEADER = { consistency: 'acknowledged' } as const;
