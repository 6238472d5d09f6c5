/** How far each replica set is with the migrations of its application: `GET /admin/migrations`. */
import { z } from 'zod';
import { uuidSchema } from './cluster-config.ts';

export const migrationStates = ['pending', 'running', 'failed', 'done'] as const;
export type MigrationState = (typeof migrationStates)[number];

export const migrationViewSchema = z.object({
  name: z.string(),
  state: z.enum(migrationStates),
  /** Does the code of the leader have it? */
  isKnown: z.boolean(),
  /** Rows that it has looked at. */
  rows: z.int().min(0),
  /** ISO 8601; null before. */
  began: z.string().nullable(),
  ended: z.string().nullable(),
  /** Why it failed, or why it last did not go on. */
  error: z.string().nullable(),
});
export type MigrationView = z.infer<typeof migrationViewSchema>;

export const migratedReplicaSetSchema = z.object({
  uuid: uuidSchema,
  name: z.string(),
  /** Why nothing is known of it. */
  error: z.string().nullable(),
  migrations: z.array(migrationViewSchema),
});
export type MigratedReplicaSet = z.infer<typeof migratedReplicaSetSchema>;

export const migrationsOverviewSchema = z.object({
  replicaSets: z.array(migratedReplicaSetSchema),
});
export type MigrationsOverview = z.infer<typeof migrationsOverviewSchema>;
