/** `GET /admin/migrations`: each replica set's progress with the application's migrations. */
import { z } from 'zod';
import { uuidSchema } from './cluster-config.ts';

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

/** The first migration of an instance's code that its replica set has not completed. */
export const unfinishedMigrationSchema = z.object({
  name: z.string(),
  /**
   * `pending`, `running`, `failed` (on this instance, since it started) or `refused` (by this follower, because it does
   * not fit in memory).
   */
  state: z.string(),
  /** The number of rows that the migration has scanned. */
  rows: z.int().min(0),
  /** Why the migration failed, was refused, or was last interrupted. It has no final period if it failed or was refused. */
  error: z.string().nullable(),
  /** Whether this instance rebuilt, renamed or dropped a space before the failure. The old code may need that space. */
  hasReplacedSpace: z.boolean(),
});
export type UnfinishedMigration = z.infer<typeof unfinishedMigrationSchema>;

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
