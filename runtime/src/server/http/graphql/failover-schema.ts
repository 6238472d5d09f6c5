/** The GraphQL schema for failover and vshard. */
export const failoverTypeDefs = /* GraphQL */ `
extend type Apicluster {
  "Whether the failover mode is other than disabled."
  failover: Boolean!
  failover_params: FailoverAPI!
  "One entry per endpoint of the state provider."
  failover_state_provider_status: [StateProviderStatus]!
  "Tonearm only. Whether failover is paused on any instance."
  failover_paused: Boolean!
  vshard_groups: [VshardGroup!]!
  vshard_known_groups: [String!]!
  "The sum over all groups."
  vshard_bucket_count: Int!
  "Whether a group has storages but no buckets yet."
  can_bootstrap_vshard: Boolean!
}

extend type MutationApicluster {
  "Sets the mode to eventual or disabled. Another enabled mode is kept."
  failover(enabled: Boolean!): Boolean!
  "Changes the parameters that are given."
  failover_params(
    mode: String
    "tarantool (the stateboard) or etcd2 (etcd, through its v3 API). An empty string removes the provider."
    state_provider: String
    tarantool_params: FailoverStateProviderCfgInputTarantool
    etcd2_params: FailoverStateProviderCfgInputEtcd2
    failover_timeout: Float
    fencing_enabled: Boolean
    fencing_timeout: Float
    fencing_pause: Float
    fencing_ttl: Float
    leader_autoreturn: Boolean
    autoreturn_delay: Float
    check_cookie_hash: Boolean
  ): FailoverAPI!
  "Makes an instance the leader, and returns when it accepts writes."
  failover_promote(
    replicaset_uuid: String!
    instance_uuid: String!
    "Promote even if acknowledged writes may be lost."
    force_inconsistency: Boolean
    "Ignored."
    skip_error_on_change: Boolean
  ): Boolean!
  failover_pause: Boolean!
  failover_resume: Boolean!
  "Changes the options that are given; VshardGroup describes them."
  edit_vshard_options(
    name: String!
    "Tonearm only. Accepted until the group is bootstrapped; creates the group if it is new."
    bucket_count: Int
    rebalancer_mode: String
    rebalancer_paused: Boolean
    rebalancer_disbalance_threshold: Float
    rebalancer_max_receiving: Int
    rebalancer_max_sending: Int
    sync_timeout: Float
    sched_ref_quota: Long
    sched_move_quota: Long
    connection_fetch_schema: Boolean
    collect_lua_garbage: Boolean
    collect_bucket_garbage_interval: Float
  ): VshardGroup!
}

"Times are in seconds, and passwords are masked."
type FailoverAPI {
  "disabled, eventual, stateful or raft."
  mode: String!
  "tarantool (the stateboard), etcd2 (etcd) or null."
  state_provider: String
  "Null unless the stateboard is in use."
  tarantool_params: FailoverStateProviderCfgTarantool
  "Null unless etcd is in use."
  etcd2_params: FailoverStateProviderCfgEtcd2
  failover_timeout: Float!
  fencing_enabled: Boolean!
  fencing_timeout: Float!
  fencing_pause: Float!
  "Tonearm only. Lifetime of a leader's lease."
  fencing_ttl: Float!
  leader_autoreturn: Boolean!
  autoreturn_delay: Float!
  check_cookie_hash: Boolean!
}

type FailoverStateProviderCfgTarantool { uri: String!, password: String! }
input FailoverStateProviderCfgInputTarantool { uri: String!, password: String! }

type FailoverStateProviderCfgEtcd2 {
  endpoints: [String!]!
  prefix: String!
  username: String!
  password: String!
  "Same as fencing_ttl."
  lock_delay: Float!
}

"Fields that are left out keep their values."
input FailoverStateProviderCfgInputEtcd2 {
  endpoints: [String!]
  prefix: String
  username: String
  password: String
  "Ignored."
  lock_delay: Float
}

type StateProviderStatus {
  uri: String!
  "Whether it served a read."
  status: Boolean!
}

"Replica sets that share one set of buckets."
type VshardGroup {
  name: String!
  bucket_count: Int!
  bootstrapped: Boolean!
  "auto, manual or off."
  rebalancer_mode: String!
  "Tonearm only."
  rebalancer_paused: Boolean!
  "How far a replica set may be from its share before buckets move, in percent."
  rebalancer_disbalance_threshold: Float!
  "Buckets that a replica set receives at a time. Unlimited by default, shown as bucket_count."
  rebalancer_max_receiving: Int!
  "Replica sets that one sends to at a time. Unlimited by default, shown as the maximum of 15."
  rebalancer_max_sending: Int!
  "Tonearm only. Null if no rebalancer responded."
  rebalancing: Rebalancing
  "Stored, but has no effect."
  sync_timeout: Float!
  "Stored, but has no effect."
  sched_ref_quota: Long!
  "Stored, but has no effect."
  sched_move_quota: Long!
  "Stored, but has no effect."
  connection_fetch_schema: Boolean!
  collect_lua_garbage: Boolean @deprecated(reason: "Stored, but has no effect.")
  collect_bucket_garbage_interval: Float @deprecated(reason: "Stored, but has no effect.")
}

"Progress since the group was last balanced."
type Rebalancing {
  "balanced, moving, waiting, paused or off."
  state: String!
  reason: String!
  moved: Int!
  left: Int!
  seconds_left: Float
  plan: [BucketMove!]!
}

"Buckets to move between two replica sets, which are named by UUID."
type BucketMove { from: String!, to: String!, buckets: Int! }
`;
