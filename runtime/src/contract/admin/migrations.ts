/** `GET /admin/migrations`: each replica set's progress with the application's migrations. */
import { z } from 'zod';
import { uuidSchema } from '../cluster-config.ts';

export const migrationStates = ['pending', 'running', 'failed', 'done'] as const;
export type MigrationState = (typeof migrationStates)[number];

export const migrationViewSchema = z.object({
  name: z.string(),
  state: z.enum(migrationStates),
  /** Whether the leader's code includes this migration. */
  isKnown: z.boolean(),
  /** The number of rows that the migration has scanned. */
  rows: z.int().min(0),
  /** The start and end times in ISO 8601. Each is null until it has happened. */
  began: z.string().nullable(),
  ended: z.string().nullable(),
  /** Why the migration failed, or why it was last interrupted. */
  error: z.string().nullable(),
});
export type MigrationView = z.infer<typeof migrationViewSchema>;

export const migratedReplicaSetSchema = z.object({
  uuid: uuidSchema,
  name: z.string(),
  /** The error from asking the replica set's leader for its progress, or null if the leader responded. */
  error: z.string().nullable(),
  migrations: z.array(migrationViewSchema),
});
export type MigratedReplicaSet = z.infer<typeof migratedReplicaSetSchema>;

export const migrationsOverviewSchema = z.object({
  replicaSets: z.array(migratedReplicaSetSchema),
});
export type MigrationsOverview = z.infer<typeof migrationsOverviewSchema>;
