/** What `startCluster` takes. */
import { z } from 'zod';

export interface TestReplicaSet {
  /** Its instances are named `NAME-0`, `NAME-1` and so on. */
  readonly name: string;
  readonly roles: readonly string[];
  /** Default 1. */
  readonly instances?: number;
  /** Default 1 if its roles store buckets, otherwise 0. */
  readonly weight?: number;
  /** Default `default`. */
  readonly vshardGroup?: string;
}

export interface StartClusterOptions {
  /** The application's entry file, which calls `runCluster`. */
  readonly main: string | URL;
  readonly replicaSets: readonly TestReplicaSet[];
  /** Sections of the cluster config. */
  readonly config?: Readonly<Record<string, unknown>>;
  /** Default `stateful`, with a stateboard in the test's process. */
  readonly failover?: 'stateful' | 'raft' | 'eventual' | 'disabled';
  /** Of each vshard group. Default 300. */
  readonly bucketCount?: number;
  /** Environment variables of every instance, in addition to those of the test. */
  readonly env?: Readonly<Record<string, string>>;
  /** How long each wait may take. Default 60000. */
  readonly timeoutMs?: number;
}

const optionsSchema = z.strictObject({
  main: z.union([z.string(), z.instanceof(URL)]),
  replicaSets: z
    .array(
      z.strictObject({
        name: z.string().regex(/^\w[\w-]*$/, 'may only have letters, digits, "_" and "-"'),
        roles: z.array(z.string()),
        instances: z.int().min(1).max(32).default(1),
        weight: z.number().min(0).optional(),
        vshardGroup: z.string().min(1).default('default'),
      }),
    )
    .min(1)
    .refine((sets) => new Set(sets.map(({ name }) => name)).size === sets.length, {
      message: 'two replica sets have the same name',
    }),
  config: z.record(z.string(), z.unknown()).default({}),
  failover: z.enum(['stateful', 'raft', 'eventual', 'disabled']).default('stateful'),
  bucketCount: z.int().min(1).default(300),
  env: z.record(z.string(), z.string()).default({}),
  timeoutMs: z.number().positive().default(60_000),
});

export type ClusterPlan = z.output<typeof optionsSchema>;

export function readClusterOptions(options: StartClusterOptions): ClusterPlan {
  const parsed = optionsSchema.safeParse(options);
  if (parsed.success) return parsed.data;
  throw new TypeError(`invalid options for startCluster:\n${z.prettifyError(parsed.error)}`);
}
