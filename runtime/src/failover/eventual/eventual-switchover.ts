/**
 * The switchover of failover modes `eventual` and `disabled`, which needs no coordinator and loses no row. The leader
 * freezes writes, waits until its successor has the same last WAL row, and asks the successor to take over.
 *
 * If that request has an unknown outcome, the leader by default asks the successor for its promised term (the term
 * below which it rejects rows). A higher term means that the successor took over. If there is again no response, the
 * leader keeps leading. Should there then be two leaders, one steps down as soon as gossip reveals the other.
 */
import { z } from 'zod';
import type { InstanceIdentity } from '../../contract/identity.ts';
import { type Position, positionSchema } from '../../contract/instance-status.ts';
import type { Clock } from '../../foundation/clock.ts';
import type { Logger } from '../../foundation/logger.ts';
import { callPeer } from '../../net/peer-method.ts';
import { PeerError, type Peers } from '../../net/peers.ts';
import { isReached } from '../../replication/core/in-sync-entries.ts';
import type { KnownLeader, TakeRequest } from '../leadership-engine.ts';
import { leadershipMethods } from '../peer-methods.ts';
import type { ReplicaSetStorage } from '../replica-set-storage.ts';

export interface EventualSwitchoverOptions {
  readonly identity: InstanceIdentity;
  readonly replicaSetUuid: string;
  readonly storage: ReplicaSetStorage;
  readonly peers: Peers;
  readonly clock: Clock;
  readonly logger: Logger;
  /**
   * What to do if the request to take over has an unknown outcome. With `give-up`, this instance stops leading. By
   * default, it keeps leading unless the successor reports a higher term.
   */
  readonly inDoubt?: 'give-up';
}

interface Successor {
  readonly uuid: string;
  readonly address: string;
}

/**
 * The longest time for which the leader keeps writes frozen while it waits for its successor to receive the last rows.
 */
const CATCH_UP_MS = 1000;
const LOOK_MS = 10;
const CALL_MS = 1000;
/** The pause after a failed switchover, so that writes are not frozen again and again. */
const REST_MS = 5000;

const reportSchema = z.object({ position: positionSchema, promisedTerm: z.int().min(0) });

export class EventualSwitchover {
  readonly #options: EventualSwitchoverOptions;
  #isUnderWay = false;
  #restsUntilMs = Number.NEGATIVE_INFINITY;

  constructor(options: EventualSwitchoverOptions) {
    this.#options = options;
  }

  get isUnderWay(): boolean {
    return this.#isUnderWay;
  }

  get isDue(): boolean {
    return !this.#isUnderWay && this.#options.clock.monotonicMs() >= this.#restsUntilMs;
  }

  /**
   * Hands leadership over to `successor`. Returns the successor and its new term, or undefined if the switchover was
   * not confirmed.
   */
  async run(
    successor: Successor,
    given: Omit<TakeRequest, 'from' | 'position'>,
  ): Promise<KnownLeader | undefined> {
    const { storage, logger, clock } = this.#options;
    if (this.#isUnderWay) return undefined;
    this.#isUnderWay = true;
    try {
      const position = await storage.freeze();
      await this.#caughtUp(successor, position);
      const taken = await this.#give(successor, { ...given, position });
      logger.info({ ...taken }, 'the switchover succeeded');
      return taken;
    } catch (error) {
      logger.warn({ error, successor: successor.uuid }, 'the switchover failed');
      this.#restsUntilMs = clock.monotonicMs() + REST_MS;
      storage.thaw();
      return undefined;
    } finally {
      this.#isUnderWay = false;
    }
  }

  async #caughtUp(successor: Successor, position: Position): Promise<void> {
    const { clock } = this.#options;
    const untilMs = clock.monotonicMs() + CATCH_UP_MS;
    for (;;) {
      const report = await this.#report(successor);
      if (isReached(report.position, position)) return;
      if (clock.monotonicMs() >= untilMs)
        throw new Error('it did not receive the last rows in time');
      await clock.sleep(LOOK_MS);
    }
  }

  async #give(successor: Successor, given: Omit<TakeRequest, 'from'>): Promise<KnownLeader> {
    const { peers, identity, replicaSetUuid } = this.#options;
    const body = { replicaSetUuid, from: identity.uuid, ...given };
    try {
      const options = { timeoutMs: CALL_MS };
      return await callPeer(peers, successor.address, leadershipMethods.take, body, options);
    } catch (error) {
      const isInDoubt = error instanceof PeerError && error.kind === 'unknown';
      if (isInDoubt && this.#options.inDoubt === 'give-up') {
        return { uuid: successor.uuid, term: given.term };
      }
      const { promisedTerm } = await this.#report(successor);
      if (promisedTerm > given.term) return { uuid: successor.uuid, term: promisedTerm };
      throw error;
    }
  }

  async #report({ address }: Successor): Promise<z.infer<typeof reportSchema>> {
    const { peers, replicaSetUuid } = this.#options;
    const body = { replicaSetUuid };
    const answer = await callPeer(peers, address, leadershipMethods.report, body, {
      timeoutMs: CALL_MS,
    });
    return reportSchema.parse(answer);
  }
}
