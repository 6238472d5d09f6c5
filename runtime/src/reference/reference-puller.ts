/** Fetches newer reference rows from other replica sets, and stores them in one transaction. */
import { within } from '../foundation/async/within.ts';
import { ClusterError } from '../foundation/errors.ts';
import type { MemoryTransaction } from '../storage/core/memory/memory-transaction.ts';
import { readVersion } from '../storage/core/spaces/reference-spaces.ts';
import type { Copy } from './core/messages.ts';
import type { LocalCopy } from './local-copy.ts';
import { referenceMethods } from './peer-methods.ts';
import type { ReferenceHost } from './reference-host.ts';

const LOCATE_MS = 1500;
const PULL_MS = 5000;
/** The next holder of a version is asked for its rows when the one before has failed, or has taken this long. */
const HEAD_START_MS = 250;
const RETRY_MS = 100;

export class ReferencePuller {
  /** How long the last copy took to store. */
  applyMs = 0;
  readonly #host: ReferenceHost;
  readonly #local: LocalCopy;
  #owner: string | undefined;

  constructor(host: ReferenceHost, local: LocalCopy) {
    this.#host = host;
    this.#local = local;
  }

  /** Resolves when this replica set has what the owner had after this call began. */
  async fromOwner(waitMs = 0, signal?: AbortSignal): Promise<void> {
    const owner = this.#owner ?? (await this.#locate());
    try {
      const { isOwner } = await this.from(owner, waitMs, signal);
      if (!isOwner) throw noOwner();
      this.#owner = owner;
    } catch (error) {
      this.#owner = undefined;
      throw error;
    }
  }

  /** Takes the newest rows that a responding replica set has, and repeats failed requests for `retryForMs`. It never rejects. */
  async fromNewest(retryForMs: number): Promise<void> {
    const { others, logger, clock, nameOf } = this.#host;
    const lastTryMs = clock.monotonicMs() + retryForMs - RETRY_MS;
    const turns = new Map<number, Promise<unknown>>();
    const take = async (uuid: string): Promise<void> => {
      try {
        await this.#takeInTurn(uuid, turns);
      } catch (error) {
        if (clock.monotonicMs() < lastTryMs) return clock.sleep(RETRY_MS).then(() => take(uuid));
        const level = retryForMs > 0 ? 'warn' : 'debug';
        logger[level](
          { error, replicaSet: nameOf(uuid) },
          'a replica set did not send its reference rows',
        );
      }
    };
    await Promise.allSettled(others().map(take));
  }

  /** For each version, `turns` has a promise that resolves when its next holder may be asked. */
  async #takeInTurn(uuid: string, turns: Map<number, Promise<unknown>>): Promise<void> {
    const { storage, clock } = this.#host;
    const { version } = await this.#ask(uuid);
    const turn = turns.get(version) ?? Promise.resolve();
    const taken = turn.then(async () => {
      if ((await storage.read(readVersion)) < version) await this.from(uuid);
    });
    turns.set(
      version,
      turn.then(() => within(clock, HEAD_START_MS, Promise.allSettled([taken]))),
    );
    return taken;
  }

  /** Resolves when this replica set has at least the version that `source` had after this call began, or is the owner. */
  async from(source: string, waitMs = 0, signal?: AbortSignal): Promise<Pick<Copy, 'isOwner'>> {
    const { storage, ask, replicaSetUuid: from } = this.#host;
    const options = { timeoutMs: waitMs + PULL_MS, signal };
    const hasChecksums = this.#host.capabilities?.has('reference-changes') ?? true;
    let first: Copy | undefined;
    for (;;) {
      const own = await storage.read((reader) => this.#local.summary(reader, hasChecksums));
      if (first !== undefined && own.version >= first.version) return first;
      const request = { ...own, from, waitMs: first === undefined ? waitMs : 0 };
      const copy = await ask(source, referenceMethods.pull, request, options);
      first ??= copy;
      if (copy.version <= own.version) return first;
      if (await storage.write((rows) => this.#store(rows, own.version, copy))) return first;
    }
  }

  /** Returns false if another pull has changed the rows meanwhile, because `copy` holds only what differed before. */
  #store(transaction: MemoryTransaction, askedVersion: number, copy: Copy): boolean {
    const { isOwner, isServing, clock } = this.#host;
    const version = readVersion(transaction);
    // An owner that has served may have acknowledged writes that no other replica set has.
    if (isOwner() && isServing() && version > 0) return true;
    if (version !== askedVersion) return false;
    const beganMs = clock.monotonicMs();
    this.#local.apply(transaction, copy);
    this.applyMs = clock.monotonicMs() - beganMs;
    return true;
  }

  async #locate(): Promise<string> {
    const answers = this.#host.others().map(async (uuid) => {
      if (!(await this.#ask(uuid)).isOwner) throw noOwner();
      return uuid;
    });
    return Promise.any(answers).catch(() => Promise.reject(noOwner()));
  }

  #ask(uuid: string): Promise<Pick<Copy, 'isOwner' | 'version'>> {
    return this.#host.ask(uuid, referenceMethods.locate, {}, { timeoutMs: LOCATE_MS });
  }
}

function noOwner(): ClusterError {
  return new ClusterError('NO_LEADER', {
    message: 'No leader that responds has the bucket of the reference spaces.',
  });
}
