/** Routes calls of role functions (RPC) to any instance that runs the role. */
import type { Topology } from '../contract/cluster-config.ts';
import { within } from '../foundation/async/within.ts';
import type { Clock } from '../foundation/clock.ts';
import { ClusterError } from '../foundation/errors.ts';
import type { Random } from '../foundation/random.ts';
import { receivedFrom, thrownByFunction, withEffect } from '../net/core/effects.ts';
import { isNotExecuted, thrownBefore, withoutMark } from '../net/core/execution-proof.ts';
import { addressOf } from '../net/core/instance-address.ts';
import { callPeer } from '../net/peer-method.ts';
import { PeerError, type Peers } from '../net/peers.ts';
import type { RpcCallOptions } from './api/role-context.ts';
import { rpcMethods } from './peer-methods.ts';
import { currentReadCall } from './read-call.ts';
import type { RoleHost } from './role-host.ts';

export interface RpcServiceOptions {
  readonly ownUuid: string;
  readonly peers: Peers;
  readonly clock: Clock;
  readonly random: Pick<Random, 'fraction'>;
  readonly roles: () => RoleHost;
  readonly topology: () => Topology;
  readonly leaderOf: (replicaSetUuid: string) => { readonly uuid: string } | undefined;
}

interface Call {
  readonly role: string;
  readonly fn: string;
  readonly args: readonly unknown[];
  /** A call that is made during a read call is one too. Default: `write`. */
  readonly mode?: 'read' | undefined;
}

const CALL_TIMEOUT_MS_DEFAULT = 5000;

export class RpcService {
  readonly #options: RpcServiceOptions;

  constructor(options: RpcServiceOptions) {
    this.#options = options;
  }

  readonly handle = async ({ role, fn, args, mode }: Call): Promise<unknown> => {
    const found = this.#find(role, fn, mode);
    try {
      return await found.call(found.context, ...(args as never[]));
    } catch (error) {
      throw thrownByFunction(withoutMark(error), mode ?? 'write');
    }
  };

  async call(
    name: string,
    fn: string,
    args: readonly unknown[],
    { leaderOnly = false, preferLocal = true, timeoutMs }: RpcCallOptions,
  ): Promise<unknown> {
    const { ownUuid, clock, random, topology } = this.#options;
    const role = this.#options.roles().resolve(name);
    const body: Call =
      currentReadCall() === undefined ? { role, fn, args } : { role, fn, args, mode: 'read' };
    const candidates = this.#candidates(role, leaderOnly);
    const others = candidates.filter((uuid) => uuid !== ownUuid);
    const isHere = candidates.length > others.length;
    if (isHere && (preferLocal || others.length === 0)) return this.#callHere(body, timeoutMs);
    if (others.length > 0) {
      // A random starting point spreads the calls evenly over the instances.
      const first = Math.floor(random.fraction() * others.length);
      const inTurn = [...others.slice(first), ...others.slice(0, first)];
      const addresses = inTurn.flatMap((uuid) => addressOf(topology(), uuid) ?? []);
      const endMs = clock.monotonicMs() + (timeoutMs ?? CALL_TIMEOUT_MS_DEFAULT);
      return this.#callAny(addresses, body, endMs);
    }
    const what = leaderOnly ? 'leads a replica set with' : 'runs';
    throw new ClusterError('ROLE_UNKNOWN', {
      message: `No enabled instance ${what} role "${role}".`,
    });
  }

  /** Runs the call locally, with no default timeout. As in a remote call, `undefined` is returned as null. */
  async #callHere({ role, fn, args, mode }: Call, timeoutMs: number | undefined): Promise<unknown> {
    const { call, context } = this.#options.roles().rpcFunction(role, fn, mode);
    try {
      const given = call(context, ...(args as never[]));
      const isLimited = timeoutMs !== undefined && given instanceof Promise;
      if (isLimited && !(await within(this.#options.clock, timeoutMs, given)))
        throw new PeerError(
          'unknown',
          `${fn} of role "${role}" on this instance: no answer in time`,
        );
      return (await given) ?? null;
    } catch (error) {
      throw thrownByFunction(error, mode ?? 'write');
    }
  }

  /** Tries the addresses in order, and moves on only if the failed call certainly had no effect. */
  async #callAny(
    [address = '', ...others]: readonly string[],
    body: Call,
    endMs: number,
  ): Promise<unknown> {
    const { peers, clock } = this.#options;
    try {
      return await callPeer(peers, address, rpcMethods.call, body, {
        timeoutMs: endMs - clock.monotonicMs(),
      });
    } catch (error) {
      const isOver = others.length === 0 || clock.monotonicMs() >= endMs;
      if (!isOver && wasNotDone(error)) return this.#callAny(others, body, endMs);
      throw body.mode === 'read' ? withEffect(error, 'none') : receivedFrom('rpc', error);
    }
  }

  #find(role: string, fn: string, mode: Call['mode']): ReturnType<RoleHost['rpcFunction']> {
    try {
      return this.#options.roles().rpcFunction(role, fn, mode);
    } catch (error) {
      throw thrownBefore(error);
    }
  }

  /** Returns the enabled instances whose replica set has the role, sorted by UUID. */
  #candidates(role: string, leaderOnly: boolean): readonly string[] {
    const roles = this.#options.roles();
    return hostsOf(this.#options.topology())
      .filter(({ asked }) => roles.enabled(asked).includes(role))
      .flatMap(({ instances }) => instances)
      .filter(({ uuid, set }) => !leaderOnly || this.#options.leaderOf(set)?.uuid === uuid)
      .map(({ uuid }) => uuid)
      .sort();
  }
}

/** The enabled instances whose replica sets have the same list of roles. */
interface Hosts {
  readonly asked: readonly string[];
  readonly instances: readonly { readonly uuid: string; readonly set: string }[];
}

/**
 * Caches the instances of each topology, grouped by their list of roles. Every call has to find the instances that run
 * a role, possibly as a dependency. With the groups, it resolves dependencies once per list instead of once per
 * instance, so calls do not get slower as the cluster grows.
 */
const knownHosts = new WeakMap<Topology, readonly Hosts[]>();

function hostsOf(topology: Topology): readonly Hosts[] {
  const known = knownHosts.get(topology);
  if (known !== undefined) return known;
  const enabled = Object.entries(topology.servers).flatMap(([uuid, server]) => {
    if (server === 'expelled' || server.disabled) return [];
    const set = server.replicaset_uuid;
    return [{ uuid, set, asked: topology.replicasets[set]?.roles ?? [] }];
  });
  const groups = Map.groupBy(enabled, ({ asked }) => JSON.stringify(asked));
  const hosts = [...groups.values()].map((instances) => ({
    asked: instances[0]?.asked ?? [],
    instances,
  }));
  knownHosts.set(topology, hosts);
  return hosts;
}

function wasNotDone(error: unknown): boolean {
  if (error instanceof PeerError) return error.kind === 'not-sent';
  return error instanceof ClusterError && isNotExecuted(error);
}
