/** The fast path's view of a cluster with one storage, whose connection the test supplies. */
import {
  type Confirmed,
  FastPathTarget,
  type FastPathTargets,
} from '../../crud/fast-path/fast-path-targets.ts';
import type { PeerConnection } from '../../net/connections/peer-connection.ts';
import type { PeerRequest } from '../../net/connections/peer-request.ts';
import { PeerError } from '../../net/peers.ts';
import { CallsInFlight } from '../../sharding/router/core/calls-in-flight.ts';
import { ReplicaSetGate } from '../../sharding/router/replica-set-gate.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';

export class LoneTarget {
  readonly clock = new SimulatedClock();
  readonly target: FastPathTarget;
  readonly targets: FastPathTargets;
  readonly #send: (request: PeerRequest, timeoutMs: number) => void;
  #gathered: { readonly request: PeerRequest; readonly timeoutMs: number } | undefined;

  /** `confirm` is the storage's answer about any space, and is known at once. */
  constructor(send: (request: PeerRequest, timeoutMs: number) => void, confirm: () => Confirmed) {
    this.#send = send;
    const leader = { uuid: 'u', term: 1 };
    const gate = new ReplicaSetGate({
      clock: this.clock,
      replicaSetUuid: 'set',
      addressOf: () => 'address',
      nameOf: (uuid) => `name-of-${uuid}`,
      peers: { call: () => Promise.reject(new PeerError('not-sent', 'away')) },
      mappedLeader: () => leader,
      budget: { maxCalls: 10, maxBytes: 1000, calls: 0, bytes: 0 },
    });
    const link: Partial<PeerConnection> = {
      send: (request, timeoutMs) => {
        this.flush();
        send(request, timeoutMs);
      },
      gather: (request, timeoutMs) => {
        this.flush();
        this.#gathered = { request, timeoutMs };
      },
      isGathering: (request) => this.#gathered?.request === request,
      joined: () => undefined,
    };
    const sending = { inFlight: new CallsInFlight(), sender: { last: 77 } };
    this.target = new FastPathTarget(gate, leader, link as PeerConnection, sending);
    this.targets = {
      of: () => this.target,
      learn: (target, space) => void target.spaces.set(space, { ...confirm(), heads: new Map() }),
    } as Partial<FastPathTargets> as FastPathTargets;
  }

  /** Sends the batch that is being gathered, if there is one. */
  flush(): void {
    const gathered = this.#gathered;
    this.#gathered = undefined;
    if (gathered !== undefined) this.#send(gathered.request, gathered.timeoutMs);
  }
}
