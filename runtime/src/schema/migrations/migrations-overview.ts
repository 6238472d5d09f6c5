/** Asks the leader of every replica set how far it is with its migrations. */
import { z } from 'zod';
import {
  type MigratedReplicaSet,
  type MigrationsOverview,
  migrationViewSchema,
} from '../../contract/migrations.ts';
import { askLeader, type Leaders } from '../../failover/ask-leader.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { PeerError } from '../../net/peers.ts';
import { MIGRATIONS_METHOD } from './migration-service.ts';

const answerSchema = z.object({ migrations: z.array(migrationViewSchema) });

export async function migrationsOverview(leaders: Leaders): Promise<MigrationsOverview> {
  const { replicasets } = leaders.topology();
  const replicaSets = await Promise.all(
    Object.entries(replicasets).map(([uuid, { alias }]) => describeOne(leaders, uuid, alias)),
  );
  return { replicaSets: replicaSets.toSorted((a, b) => (a.name < b.name ? -1 : 1)) };
}

async function describeOne(
  leaders: Leaders,
  uuid: string,
  name: string,
): Promise<MigratedReplicaSet> {
  try {
    const answer = answerSchema.parse(await askLeader(leaders, uuid, MIGRATIONS_METHOD, {}));
    return { uuid, name, error: null, migrations: answer.migrations };
  } catch (error) {
    if (!(error instanceof PeerError) && !(error instanceof ClusterError)) throw error;
    return { uuid, name, error: error.message, migrations: [] };
  }
}
