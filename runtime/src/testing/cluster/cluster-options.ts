/** Defines and validates the options of `startCluster`. */
import { z } from 'zod';

export interface TestReplicaSet {
  /** The name of the replica set. Its instances are named `NAME-0`, `NAME-1` and so on. */
  readonly name: string;
  readonly roles: readonly string[];
  /** The number of instances. Default: 1. */
  readonly instances?: number;
  /** The set's relative share of the buckets. Default: 1 if its roles store buckets, otherwise 0. */
  readonly weight?: number;
  /** The vshard group that the set belongs to. Default: `default`. */
  readonly vshardGroup?: string;
}

export interface StartClusterOptions {
  /** The application's entry file, which calls `runCluster`. */
  readonly main: string | URL;
  readonly replicaSets: readonly TestReplicaSet[];
  /** The initial sections of the cluster config. */
  readonly config?: Readonly<Record<string, unknown>>;
  /** The failover mode. Default: `stateful`, with a stateboard that runs in the test's process. */
  readonly failover?: 'stateful' | 'raft' | 'eventual' | 'disabled';
  /** The number of buckets in each vshard group. Default: 300. */
  readonly bucketCount?: number;
  /** Environment variables to set for every instance, in addition to those inherited from the test. */
  readonly env?: Readonly<Record<string, string>>;
  /** The timeout of each wait, such as `waitUntilHealthy`, in milliseconds. Default: 60000. */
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
      error: 'two replica sets have the same name',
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
