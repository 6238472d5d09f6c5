/**
 * The cluster config, which is identical on every instance of a cluster.
 *
 * It is a set of named sections. A section whose value is a string is stored as a text file, and any other as
 * `<name>.yml`. `meta` identifies the version. Every change names the version and checksum that it is based on, which
 * prevents lost updates. The system sections use Cartridge's snake-case keys, to make migration easier.
 */
import { z } from 'zod';
import { type Json, jsonSchema } from './json.ts';
import { optionsWithoutEffect, rebalancerOptions } from './vshard-options.ts';

export const uuidSchema = z.uuid();

/** Matches a host name, an IPv4 address or a bracketed IPv6 address, followed by a colon and a port. */
export const HOST_PORT = /^(\[[0-9a-fA-F:]+\]|[A-Za-z0-9._-]+):\d{1,5}$/;

export const hostPortSchema = z.string().regex(HOST_PORT, 'must be host:port');

/** A section name is a relative path. It must not contain `..`, an empty part, or a part that starts with a dot. */
export const sectionNameSchema = z
  .string()
  .min(1)
  .max(200)
  .regex(
    /^[A-Za-z0-9_][A-Za-z0-9._-]*(\/[A-Za-z0-9_][A-Za-z0-9._-]*)*$/,
    'must be letters, digits, "_", "-" or ".", not beginning with "." or "-", with "/" between folders',
  )
  .refine((name) => !name.includes('..'), 'must not contain ".."');

export const configVersionSchema = z.strictObject({
  /** The number of committed changes. 0 means that there is no config yet. */
  version: z.int().min(0),
  /** The SHA-256 of the canonical form of all sections, in hex. It is empty for version 0. */
  checksum: z.string().max(64),
});
export type ConfigVersion = z.infer<typeof configVersionSchema>;

export const NO_CONFIG: ConfigVersion = { version: 0, checksum: '' };

export const configMetaSchema = configVersionSchema.extend({
  /** The ID of the change that produced this config. */
  changeId: z.string(),
  clusterUuid: uuidSchema,
  author: z.string(),
  message: z.string(),
  /** The time of the change in ISO 8601, for display only. */
  time: z.string(),
});
export type ConfigMeta = z.infer<typeof configMetaSchema>;

export const sectionsSchema = z.record(sectionNameSchema, jsonSchema);
export type Sections = Readonly<Record<string, Json>>;

export const clusterConfigSchema = z.strictObject({
  meta: configMetaSchema,
  sections: sectionsSchema,
});
export interface ClusterConfig {
  readonly meta: ConfigMeta;
  readonly sections: Sections;
}

/**
 * The section that lists the sections which the operator manages. For each, it records where the operator takes the
 * content from: `spec.config`, a ConfigMap or a Secret.
 */
export const ORIGINS_SECTION = 'tonearm.origins';
/** The section that stores the original text of each YAML section, so that its comments and formatting are kept. */
export const SOURCES_SECTION = 'tonearm.sources';
/**
 * The section that records each restore of a lost replica set: the point in time that was restored, and the instances
 * that start with the restored data.
 */
export const RESTORED_SETS_SECTION = 'tonearm.restored-replica-sets';
/** The section that makes the cluster reject writes for as long as it exists. */
export const READ_ONLY_SECTION = 'tonearm.read-only';

/** The section that makes a cluster a standby of another one. */
export const STANDBY_SECTION = 'tonearm.standby';

/** The section in which a cluster records that it has a standby, or that a standby has taken over from it. */
export const SITE_SECTION = 'tonearm.site';

/** The sections that the system owns. They are never uploaded, downloaded or replaced as user sections. */
export const SYSTEM_SECTIONS: readonly string[] = [
  'topology',
  'vshard_groups',
  'auth',
  'users_acl',
  ORIGINS_SECTION,
  SOURCES_SECTION,
  RESTORED_SETS_SECTION,
  READ_ONLY_SECTION,
  STANDBY_SECTION,
  SITE_SECTION,
];

export const serverSchema = z.strictObject({
  /** The address of the instance's binary protocol port, for clients and peers. */
  uri: hostPortSchema,
  /** The address of its HTTP server, which serves the admin API, the application's routes and internal calls. */
  http_uri: hostPortSchema,
  /** The instance's name. In Kubernetes, this is the pod name. */
  alias: z.string().min(1),
  replicaset_uuid: uuidSchema,
  disabled: z.boolean().default(false),
  electable: z.boolean().default(true),
  zone: z.string().optional(),
  labels: z.record(z.string(), z.string()).default({}),
});
export type Server = z.infer<typeof serverSchema>;

export const replicaSetSchema = z.strictObject({
  alias: z.string().min(1),
  /** The roles that the user enabled, without their dependencies. */
  roles: z.array(z.string()).default([]),
  /** The UUIDs of the instances, with the preferred leader first. */
  failover_priority: z.array(uuidSchema),
  weight: z.number().min(0).default(0),
  vshard_group: z.string().default('default'),
  all_rw: z.boolean().default(false),
  /** Whether the leader merges the rows that a partition has left in `lost/`. Default: false. */
  auto_merge: z.boolean().optional(),
  /** A locked replica set neither sends nor receives buckets. Default: false. */
  locked: z.boolean().optional(),
  /**
   * Whether this replica set's leader runs the rebalancer, which moves buckets within its vshard group. True selects
   * this replica set, and false rules it out. If none is selected, one that omits the field is chosen automatically.
   */
  rebalancer: z.boolean().optional(),
});
export type ReplicaSetConfig = z.infer<typeof replicaSetSchema>;

export const stateProviderSchema = z.discriminatedUnion('kind', [
  z.strictObject({
    kind: z.literal('etcd'),
    endpoints: z.array(z.url({ protocol: /^https?$/ })).min(1),
    /** The prefix of all of this cluster's keys. It contains the cluster's UUID. */
    prefix: z.string().startsWith('/'),
    username: z.string().optional(),
    password: z.string().optional(),
  }),
  z.strictObject({
    kind: z.literal('stateboard'),
    uri: hostPortSchema,
    prefix: z.string().startsWith('/'),
    password: z.string().default(''),
    /** Whether the stateboard uses HTTPS. It is omitted for plain HTTP. */
    tls: z.boolean().optional(),
  }),
]);
export type StateProviderConfig = z.infer<typeof stateProviderSchema>;

/** A duration in seconds. It is limited to one day, because a Node.js timer overflows at about 25 days. */
const secondsSchema = z.number().min(0).max(86_400);

/**
 * The settings for choosing leaders (see `docs/reference/failover.md`). Times are in seconds. The rules that involve
 * several fields are in `config/core/topology/validate-failover.ts`.
 */
export const failoverSchema = z
  .strictObject({
    mode: z.enum(['disabled', 'eventual', 'stateful', 'raft']).default('disabled'),
    state_provider: stateProviderSchema.optional(),
    /** How long an instance can be suspected of having failed before it is declared dead. It applies in every mode. */
    failover_timeout: secondsSchema.default(2),
    /** In mode `eventual`, makes a leader step down if it cannot reach a majority of its replica set. */
    fencing_enabled: z.boolean().default(false),
    fencing_timeout: secondsSchema.default(10),
    fencing_pause: secondsSchema.positive().default(2),
    /** How long a lease is valid after its renewal was sent. In mode `stateful`, an instance needs a lease to lead. */
    fencing_ttl: z.number().min(0.2).max(3600).default(2),
    leader_autoreturn: z.boolean().default(false),
    autoreturn_delay: secondsSchema.default(300),
    /** Rejects a state provider that is already used by a cluster with a different cookie (shared secret). */
    check_cookie_hash: z.boolean().default(true),
    /** Suspends automatic failover in a replica set for a while if its leader changes too often. */
    enable_failover_suppressing: z.boolean().default(false),
    failover_suppress_threshold: z.int().min(1).max(1_000_000).default(5),
    failover_suppress_timeout: secondsSchema.positive().default(60),
    /**
     * For this long after appointing a leader, the failover coordinator does not replace it, even if it seems
     * unhealthy.
     */
    immunity_timeout: secondsSchema.default(15),
    /** If several instances can lead, one in this zone is preferred. */
    preferred_zone: z.string().min(1).optional(),
    /** Spreads the leaders of different replica sets over zones or nodes. */
    spread_leaders: z.enum(['none', 'zone', 'node']).default('none'),
    /** In mode `raft`, makes replica sets with one or two enabled instances behave as if failover were disabled. */
    disable_raft_on_small_clusters: z.boolean().default(true),
  })
  .refine((failover) => failover.mode !== 'stateful' || failover.state_provider !== undefined, {
    path: ['state_provider'],
    error: 'is required by mode "stateful": name the etcd or stateboard that keeps leadership',
  });
export type FailoverConfig = z.infer<typeof failoverSchema>;

export const topologySchema = z.strictObject({
  servers: z.record(uuidSchema, z.union([z.literal('expelled'), serverSchema])).default({}),
  replicasets: z.record(uuidSchema, replicaSetSchema).default({}),
  failover: failoverSchema.prefault({}),
});
export type Topology = z.infer<typeof topologySchema>;

/** A contiguous range of buckets, both ends included. */
export const bucketRangeSchema = z.strictObject({
  /**
   * The replica set that received this range at bootstrap, or `expelled` if that replica set has since been removed
   * after its buckets moved elsewhere.
   */
  replicaset_uuid: z.union([uuidSchema, z.literal('expelled')]),
  first: z.int().min(1),
  last: z.int().min(1),
});
export type BucketRange = z.infer<typeof bucketRangeSchema>;

/** A range of lost buckets, and the replica set that recreates them empty (`sharding/core/remake-buckets.ts`). */
export const remadeRangeSchema = z.strictObject({
  replicaset_uuid: uuidSchema,
  first: z.int().min(1),
  last: z.int().min(1),
  /**
   * The generation number to give the recreated buckets. Of two copies of a bucket, the one with the higher generation
   * takes precedence. This number is higher than any known generation of the lost buckets, so a lost copy that
   * reappears cannot displace the new one.
   */
  generation: z.int().min(2),
});
export type RemadeRange = z.infer<typeof remadeRangeSchema>;

export const vshardGroupSchema = z.strictObject({
  bucket_count: z.int().min(1).max(1_000_000),
  bootstrapped: z.boolean().default(false),
  /** The initial owners of the buckets, as set at bootstrap. Only the leaders know the current owners. */
  assignment: z.array(bucketRangeSchema).default([]),
  remade: z.array(remadeRangeSchema).optional(),
  ...rebalancerOptions,
  /** Whether the operator has set `rebalancer_balance`, and removes it with the Cluster's `balanceBy`. */
  is_balance_declared: z.boolean().optional(),
  ...optionsWithoutEffect,
});
export type VshardGroup = z.infer<typeof vshardGroupSchema>;

export const vshardGroupsSchema = z.record(z.string(), vshardGroupSchema);
export type VshardGroups = z.infer<typeof vshardGroupsSchema>;

/** The instance label in which the operator lists the settings that come from the manifest's `spec.instances`. */
export const DECLARED_LABEL = 'tonearm.dev/declared';

export function declaredSettings({ labels }: Server): readonly string[] {
  return labels[DECLARED_LABEL]?.split(',') ?? [];
}
