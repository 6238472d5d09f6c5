/** Collects the progress of the migrations from the leader of every replica set, and from members that have failed. */
import { leaderOrder } from '../../config/core/topology/leader-order.ts';
import {
  type MigratedReplicaSet,
  type MigrationsOverview,
} from '../../contract/admin/migrations.ts';
import { type InstanceStatus, instanceStatusSchema } from '../../contract/instance-status.ts';
import { askLeader, type Leaders } from '../../failover/ask-leader.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { instanceMethods } from '../../membership/peer-methods.ts';
import { addressOf } from '../../net/core/instance-address.ts';
import { callPeer } from '../../net/peer-method.ts';
import { PeerError } from '../../net/peers.ts';
import { schemaMethods } from '../peer-methods.ts';
import { withBlocked } from './core/blocked-migrations.ts';

const MEMBER_TIMEOUT_MS = 2000;

/** `failing` has the UUIDs of the instances in the state `OperationError`. */
export async function migrationsOverview(
  leaders: Leaders,
  failing: ReadonlySet<string>,
): Promise<MigrationsOverview> {
  const topology = leaders.topology();
  const replicaSets = await Promise.all(
    Object.entries(topology.replicasets).map(async ([uuid, { alias }]) => {
      const members = leaderOrder(topology, uuid).filter((member) => failing.has(member.uuid));
      const [set, unfinished] = await Promise.all([
        describeOne(leaders, uuid, alias),
        Promise.all(members.map((member) => unfinishedOf(leaders, member.uuid))),
      ]);
      return { ...set, migrations: withBlocked(set.migrations, unfinished) };
    }),
  );
  return { replicaSets: replicaSets.toSorted((a, b) => (a.name < b.name ? -1 : 1)) };
}

async function describeOne(
  leaders: Leaders,
  uuid: string,
  name: string,
): Promise<MigratedReplicaSet> {
  try {
    const answer = await askLeader(leaders, uuid, schemaMethods.migrations, {});
    return { uuid, name, error: null, migrations: answer.migrations };
  } catch (error) {
    if (!(error instanceof PeerError) && !(error instanceof ClusterError)) throw error;
    return { uuid, name, error: error.message, migrations: [] };
  }
}

async function unfinishedOf(
  { topology, peers }: Leaders,
  uuid: string,
): Promise<InstanceStatus['migration']> {
  const address = addressOf(topology(), uuid);
  if (address === undefined) return undefined;
  try {
    const body = { extended: true, membership: false } as const;
    const options = { timeoutMs: MEMBER_TIMEOUT_MS };
    const status = await callPeer(peers, address, instanceMethods.status, body, options);
    return instanceStatusSchema.shape.migration.parse(status.migration);
  } catch (error) {
    if (!(error instanceof PeerError) && !(error instanceof ClusterError)) throw error;
    return undefined;
  }
}
