/**
 * Deliberate bugs that the simulation must detect. Each breaks one rule of peer leases, which are the leases that
 * followers grant their leader during a state provider outage.
 */
import { providerKeys, type Seat } from '../../../runtime/src/contract/provider-records.ts';
import { grantAnswerSchema } from '../../../runtime/src/failover/peer-methods.ts';
import type { InternalHandlers, Peers } from '../../../runtime/src/net/peers.ts';
import {
  ProviderError,
  type StateProvider,
} from '../../../runtime/src/state-provider/state-provider.ts';
import type { Disk } from '../../../runtime/src/storage/disk.ts';
import { bound } from './bugs/cluster-bug-ports.ts';

/**
 * Makes a follower forget each peer lease as soon as it has granted it. The follower can then accept a new leader while
 * the old leader's lease is still valid.
 */
export function promiseInGrant(handlers: InternalHandlers): InternalHandlers {
  const grant = handlers.get('leadership.grant');
  const end = handlers.get('leadership.endGrant');
  if (grant === undefined || end === undefined) throw new Error('nobody grants peer leases');
  return new Map([
    ...handlers,
    [
      'leadership.grant',
      async (body: unknown): Promise<unknown> => {
        const answer = await grant(body);
        const { ttlMs: _, ...request } = body as { readonly ttlMs: number };
        await end(request);
        return answer;
      },
    ],
  ]);
}

/** Stops a follower from storing the peer leases that it grants, so that it forgets them when it restarts. */
export function grantForgotten(disk: Disk): Disk {
  return {
    ...disk,
    writeAtomic: (file, bytes) =>
      file === 'peer-lease.json' ? Promise.resolve() : disk.writeAtomic(file, bytes),
  };
}

/** Lets a leader keep writing although one in-sync member has not granted it a peer lease. */
export function someSeats(peers: Peers, seats: () => readonly Seat[]): Peers {
  return {
    call: async (address, method, body, options) => {
      const spared = seats().at(-1);
      if (method !== 'leadership.grant' || address !== spared?.uuid) {
        return peers.call(address, method, body, options);
      }
      return { kind: 'granted', seat: spared };
    },
  };
}

/**
 * Answers each request for a peer lease with the follower's response to the previous request. The leader takes that old
 * grant for a new one, and so believes that its lease lasts longer than it does.
 */
export class GrantFromAnswer {
  readonly #answers = new Map<string, Promise<unknown>>();

  peers(peers: Peers): Peers {
    return {
      call: async (address, method, body, options) => {
        if (method !== 'leadership.grant') return peers.call(address, method, body, options);
        const before = await this.#answers.get(address);
        const asked = peers.call(address, method, body, options).catch(() => undefined);
        this.#answers.set(address, asked);
        const isGranted = grantAnswerSchema.safeParse(before).data?.kind === 'granted';
        return isGranted ? before : asked;
      },
    };
  }
}

/** Makes a follower treat the state provider as unavailable, and so grant peer leases, even when it is reachable. */
export function grantWithoutReading(provider: StateProvider): StateProvider {
  return {
    ...bound(provider),
    get: async (key, options) => {
      if (key !== providerKeys.identity) return provider.get(key, options);
      throw new ProviderError('refused', 'it is said to be away');
    },
  };
}
