/**
 * Forwards a request to promote an instance to the active failover coordinator. The sender does not know which
 * coordinator is active, so the request goes to every enabled instance that has the coordinator role.
 */
import { z } from 'zod';
import {
  COORDINATOR_ROLE,
  hasCoordinatorRole,
} from '../../config/core/topology/coordinator-role.ts';
import { addressOf } from '../../config/core/topology/leader-order.ts';
import type { Topology } from '../../contract/cluster-config.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { callPeer } from '../../net/peer-method.ts';
import { PeerError, type Peers } from '../../net/peers.ts';
import type { KnownLeader } from '../leadership-engine.ts';
import { coordinatorMethods } from '../peer-methods.ts';
import { type PromotionRequest, promotionLimitMs } from './manual-promotions.ts';
import { switchoverTimeoutMs } from './voluntary-switchovers.ts';

const troubleSchema = z.object({ trouble: z.string() });

interface Refused {
  readonly name: string;
  readonly error: unknown;
}

export class CoordinatorSearch {
  readonly #peers: Peers;

  constructor(options: { readonly peers: Peers }) {
    this.#peers = options.peers;
  }

  async promote(topology: Topology, request: PromotionRequest): Promise<KnownLeader> {
    const ttlMs = topology.failover.fencing_ttl * 1000;
    const timeoutMs = promotionLimitMs(ttlMs) + switchoverTimeoutMs(ttlMs);
    const refused: Refused[] = [];
    const asked = coordinatorsOf(topology).map(async ({ uuid, name }) => {
      const address = addressOf(topology, uuid) ?? '';
      try {
        return await callPeer(this.#peers, address, coordinatorMethods.promote, request, {
          timeoutMs,
        });
      } catch (error) {
        refused.push({ name, error });
        throw error;
      }
    });
    try {
      return await Promise.any(asked);
    } catch {
      throw whyNobody(refused);
    }
  }
}

export function coordinatorsOf(
  topology: Topology,
): readonly { readonly uuid: string; readonly name: string }[] {
  return Object.entries(topology.servers).flatMap(([uuid, server]) => {
    if (server === 'expelled' || server.disabled) return [];
    const roles = topology.replicasets[server.replicaset_uuid]?.roles ?? [];
    return hasCoordinatorRole(roles) ? [{ uuid, name: server.alias }] : [];
  });
}

/**
 * Picks the error to report when no coordinator accepted a promotion. That is the active coordinator's own error or, if
 * no coordinator was active, an error that explains why none was.
 */
function whyNobody(refused: readonly Refused[]): unknown {
  const said = refused.find(({ error }) => !isAbsence(error));
  if (said !== undefined) return said.error;
  const inactive = refused.flatMap(({ error }) => (error instanceof ClusterError ? [error] : []));
  const troubles = inactive.flatMap(
    ({ details }) => troubleSchema.safeParse(details).data?.trouble ?? [],
  );
  if (troubles[0] !== undefined) {
    return new ClusterError('PROVIDER_UNAVAILABLE', {
      message: `The replica set has no leader to switch over from, and the coordinators cannot reach the state provider: ${troubles[0]}. No leader can be appointed until they can.`,
    });
  }
  const names = refused.map(({ name }) => name).join(', ');
  const why =
    names === ''
      ? `no enabled instance has the role ${COORDINATOR_ROLE}; enable it on a replica set`
      : `none of ${names} is an active coordinator; start one of them, or try again when the coordinator lock has expired`;
  return new ClusterError('NO_COORDINATOR', {
    message: `The replica set has no leader to switch over from, and no coordinator can appoint one: ${why}.`,
  });
}

function isAbsence(error: unknown): boolean {
  if (error instanceof PeerError) return true;
  const codes = ['NO_COORDINATOR', 'NOT_FOUND', 'PEER_UNREACHABLE', 'UNAUTHORIZED'];
  return error instanceof ClusterError && codes.includes(error.code);
}
