/**
 * Asks the instances of a replica set to promise a term, which means that they reject the rows of all lower terms from
 * then on. It also tracks the highest term that any instance has promised.
 */

import type { PromiseReport } from '../../config/core/topology/candidate.ts';
import { addressOf } from '../../config/core/topology/leader-order.ts';
import { timeoutScale } from '../../config/core/topology/timeout-scale.ts';
import type { Topology } from '../../contract/cluster-config.ts';
import { within } from '../../foundation/async/within.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { callPeer } from '../../net/peer-method.ts';
import type { Peers } from '../../net/peers.ts';
import type { ReplicaSetSnapshot } from '../core/appointments.ts';
import { judgeRecord } from '../core/lease/lease-observer.ts';
import { leadershipMethods } from '../peer-methods.ts';

export interface CoordinatorPromisesOptions {
  readonly clock: Clock;
  readonly peers: Peers;
  readonly ttlMs: number;
}

export class CoordinatorPromises {
  readonly #options: CoordinatorPromisesOptions;
  readonly #highest = new Map<string, number>();

  constructor(options: CoordinatorPromisesOptions) {
    this.#options = options;
  }

  highest(replicaSetUuid: string): number {
    return this.#highest.get(replicaSetUuid) ?? 0;
  }

  learn(replicaSetUuid: string, term: number): void {
    this.#highest.set(replicaSetUuid, Math.max(this.highest(replicaSetUuid), term));
  }

  forget(replicaSetUuid: string): void {
    this.#highest.delete(replicaSetUuid);
  }

  /**
   * Asks every instance of the replica set to promise `term`, and returns the responses that arrive in time.
   *
   * A former leader whose lease has ended is usually hung, and waiting for its call to time out would delay the
   * failover. So once the calls to the other instances have finished, the former leader gets only a short extra wait.
   */
  async ask(
    topology: Topology,
    set: ReplicaSetSnapshot,
    term: number,
    signal: AbortSignal,
  ): Promise<ReadonlyMap<string, PromiseReport>> {
    const { clock, peers, ttlMs } = this.#options;
    const answers = new Map<string, PromiseReport>();
    const body = { replicaSetUuid: set.uuid, term };
    const ask = async ({ uuid }: { readonly uuid: string }): Promise<void> => {
      const address = addressOf(topology, uuid);
      if (address === undefined) return;
      try {
        const options = { timeoutMs: callTimeoutMs(ttlMs), signal };
        answers.set(uuid, await callPeer(peers, address, leadershipMethods.promise, body, options));
      } catch (error) {
        this.#learnRefusal(set.uuid, error);
      }
    };
    const isVoid =
      judgeRecord(set.observation, set.lease, ttlMs, clock.monotonicMs()).kind !== 'held';
    const former = isVoid ? set.appointment?.leader : undefined;
    const asked = set.members.filter(({ uuid }) => uuid === former).map(ask);
    await Promise.all(set.members.filter(({ uuid }) => uuid !== former).map(ask));
    await within(clock, ttlMs / 40, Promise.all(asked));
    return new Map(answers);
  }

  #learnRefusal(replicaSetUuid: string, error: unknown): void {
    if (!(error instanceof ClusterError) || error.code !== 'STALE_TERM') return;
    const promised = error.details?.['promisedTerm'];
    if (typeof promised === 'number') this.learn(replicaSetUuid, promised);
  }
}

/** Returns how long a coordinator waits for an instance to respond. */
export function callTimeoutMs(ttlMs: number): number {
  return Math.min(ttlMs / 4, 1000 * timeoutScale(ttlMs));
}
