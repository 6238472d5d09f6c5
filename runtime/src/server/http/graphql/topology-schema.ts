/**
 * The GraphQL schema for servers and replica sets. It follows Cartridge's, and descriptions mark Tonearm's additions.
 */
export const topologyTypeDefs = /* GraphQL */ `
"An integer that may exceed 32 bits."
scalar Long
"Any JSON value."
scalar JSON

type Query {
  cluster: Apicluster
  "Instances sorted by URI, including unconfigured ones that were probed."
  servers(uuid: String): [Server]
  "Replica sets sorted by alias."
  replicasets(uuid: String): [Replicaset]
}

type Mutation {
  cluster: MutationApicluster
  "Looks for an instance at its advertise_uri and adds it to the servers."
  probe_server(uri: String!): Boolean
  "Creates the buckets of every vshard group that has storages."
  bootstrap_vshard: Boolean
  "Shorthand for edit_topology. The replica set's arguments apply only to a new one; timeout is ignored."
  join_server(
    uri: String!
    instance_uuid: String
    replicaset_uuid: String
    replicaset_alias: String
    replicaset_weight: Float
    roles: [String!]
    vshard_group: String
    zone: String
    labels: [LabelInput]
    timeout: Float
  ): Boolean
  "Shorthand for edit_topology."
  edit_server(uuid: String!, uri: String, labels: [LabelInput]): Boolean
  "Shorthand for edit_topology; master is the failover priority."
  edit_replicaset(
    uuid: String!
    alias: String
    roles: [String!]
    master: [String!]
    weight: Float
    vshard_group: String
    all_rw: Boolean
  ): Boolean
  "Shorthand for edit_topology."
  expel_server(uuid: String!): Boolean
}

type Apicluster {
  "The instance that serves this request."
  self: ServerShortInfo
  "The roles that can be enabled."
  known_roles: [Role!]!
  "Tonearm only. Whether an operator manages the cluster and rejects edits to what the manifest declares."
  managed_by_operator: Boolean!
  "Pages that the Web UI hides."
  webui_blacklist: [String!]
  "Problems of the whole cluster, critical ones first."
  issues: [Issue!]
  suggestions: Suggestions
  "Always an empty list: Tonearm does not compress fields."
  cluster_compression: ClusterCompressionInfo!
}

type MutationApicluster {
  "Edits servers and replica sets in one config change, and returns those that it touched."
  edit_topology(
    replicasets: [EditReplicasetInput]
    servers: [EditServerInput]
    "Tonearm only. Groups to create, or to resize before they are bootstrapped."
    vshard_groups: [VshardGroupInput!]
  ): EditTopologyResult
  "Takes instances out of config changes, replication and leadership."
  disable_servers(uuids: [String!]): [Server]
  enable_servers(uuids: [String!]): [Server]
  "Makes followers abandon their pending request and ask their leader again."
  restart_replication(uuids: [String!]): Boolean
}

input EditReplicasetInput {
  "Leave it out to create a replica set."
  uuid: String
  alias: String
  roles: [String!]
  join_servers: [JoinServerInput]
  "Instance UUIDs, preferred leader first."
  failover_priority: [String!]
  "Share of the group's buckets. A new storage gets 1 before vshard is bootstrapped, and 0 after."
  weight: Float
  vshard_group: String
  "Whether this replica set's leader runs the rebalancer."
  rebalancer: Boolean
  "Tonearm only. A locked replica set neither sends nor receives buckets."
  locked: Boolean
  "Whether followers accept writes. They forward each write to the leader."
  all_rw: Boolean
}

input JoinServerInput {
  "The instance's advertise_uri."
  uri: String!
  "Optional. An instance picks its own UUID, and any other is rejected."
  uuid: String
  zone: String
  labels: [LabelInput]
  electable: Boolean
  "True is rejected: set it on the replica set."
  rebalancer: Boolean
}

input EditServerInput {
  uuid: String!
  uri: String
  "An empty string removes the zone."
  zone: String
  "Replaces all labels."
  labels: [LabelInput]
  electable: Boolean
  disabled: Boolean
  "Removes the instance permanently."
  expelled: Boolean
  "True is rejected: set it on the replica set."
  rebalancer: Boolean
}

input VshardGroupInput { name: String!, bucket_count: Int }
input LabelInput { name: String!, value: String! }
type Label { name: String!, value: String! }
type EditTopologyResult { replicasets: [Replicaset]!, servers: [Server]! }

type Role {
  name: String!
  dependencies: [String!]
  "Whether it enables vshard-router."
  implies_router: Boolean!
  "Whether it enables vshard-storage."
  implies_storage: Boolean!
}

type ServerShortInfo {
  uri: String!
  "Null until the instance has joined."
  uuid: String
  alias: String
  instance_name: String
  app_name: String
  state: String
  error: String
  "Always null."
  demo_uri: String
}

type Replicaset {
  uuid: String!
  alias: String!
  "Enabled roles, with their dependencies."
  roles: [String!]
  "healthy if every server is, otherwise unhealthy."
  status: String!
  "The first in the failover priority in modes disabled and eventual, otherwise active_master."
  master: Server!
  "The current leader. Without one, a placeholder whose uuid, uri and status are void."
  active_master: Server!
  "In failover priority."
  servers: [Server!]!
  "Null unless it is a storage."
  weight: Float
  "Null unless it is a storage."
  vshard_group: String
  rebalancer: Boolean
  "Whether followers accept writes. They forward each write to the leader."
  all_rw: Boolean!
  "Tonearm only. Whether its buckets are locked in place."
  locked: Boolean!
  "Tonearm only. Buckets that it serves; null if it is no storage or its leader did not respond."
  bucket_count: Int
  "Tonearm only. writable, peer-leases, read-only, silent or none."
  leader_state: String
  "Tonearm only. The leader's term."
  term: Long
}

type Server {
  "Empty until the instance has joined."
  uuid: String!
  uri: String!
  alias: String
  "healthy, unconfigured, unreachable, not found, warning or error."
  status: String!
  "Why it is not healthy, or its running recovery, join or index build with a percentage."
  message: String!
  replicaset: Replicaset
  "Position in the failover priority, from 1."
  priority: Int
  disabled: Boolean
  electable: Boolean
  zone: String
  labels: [Label]
  "Seconds by which its clock is ahead of the serving instance's."
  clock_delta: Float
  "Always null: the flag belongs to the replica set."
  rebalancer: Boolean
  "Null if the instance did not respond."
  statistics: ServerStat
  "Null if the instance did not respond."
  boxinfo: ServerInfo
  "Tonearm only. Address of its HTTP port."
  http_uri: String
  "Tonearm only. Whether it has every acknowledged write."
  in_sync: Boolean
  "Tonearm only. Seconds behind its leader; null for a leader."
  lag: Float
  "Tonearm only. Version of the cluster config that it has."
  config_version: Int
}

"Memory for rows and indexes, in bytes. The two are counted together, so items equal arena."
type ServerStat {
  "The limit, memtx_memory."
  quota_size: Long!
  "Allocated, including space that deleted rows left free."
  quota_used: Long!
  quota_used_ratio: String!
  "Same as quota_used."
  arena_size: Long!
  "In use by live rows and indexes."
  arena_used: Long!
  arena_used_ratio: String!
  items_size: Long!
  items_used: Long!
  items_used_ratio: String!
  "Null unless it is a storage."
  vshard_buckets_count: Int
}

type ServerInfo {
  general: ServerInfoGeneral!
  cartridge: ServerInfoCartridge!
  replication: ServerInfoReplication!
  storage: ServerInfoStorage!
  network: ServerInfoNetwork!
  membership: ServerInfoMembership!
  "Null without the role vshard-storage."
  vshard_storage: ServerInfoVshardStorage
  "One entry per bootstrapped group; null without the role vshard-router."
  vshard_router: [VshardRouter]
}

type ServerInfoGeneral {
  "Version of the Tonearm runtime."
  version: String!
  instance_uuid: String!
  replicaset_uuid: String!
  pid: Int!
  "Seconds."
  uptime: Float!
  listen: String
  http_host: String
  http_port: Int
  work_dir: String
  "Same as work_dir."
  memtx_dir: String
  "Same as work_dir."
  vinyl_dir: String
  "Same as work_dir."
  wal_dir: String
  "Whether it rejects writes."
  ro: Boolean!
  "follower, or no lease for a leader that cannot write."
  ro_reason: String
  "candidate or voter in failover mode raft, otherwise off."
  election_mode: String!
  "leader or follower."
  election_state: String
  "The leader's id in replication_info, or 0."
  synchro_queue_owner: Int!
  "Always null."
  election_leader_idle: Float
  "Always null."
  app_version: String
  "Always null."
  webui_prefix: String
  "Always null."
  worker_pool_threads: Int
}

"Sharding and DDL are part of the runtime, so all three versions are the runtime's."
type ServerInfoCartridge {
  version: String!
  vshard_version: String
  ddl_version: String
  state: String!
  error: Error
  "The Node.js version, as the only entry."
  rocks: [String]
}

type Error {
  message: String!
  "The error state of the instance."
  class_name: String
  "Always null."
  stack: String
}

"The replication_ settings other than replication_info are Tarantool's, and are null."
type ServerInfoReplication {
  "One entry: a replica set has a single log."
  vclock: [Long]
  "The members of the replica set, as seen from this instance."
  replication_info: [ReplicaStatus]
  replication_connect_quorum: Int
  replication_connect_timeout: Float
  replication_skip_conflict: Boolean
  replication_sync_lag: Float
  replication_sync_timeout: Float
  replication_threads: Float
  replication_timeout: Float
}

"Rows flow from the leader only: a follower has one upstream, and a leader has downstreams. Times are in seconds."
type ReplicaStatus {
  uuid: String!
  "Position among the members sorted by UUID, from 1."
  id: Int
  "The last row in that member's log."
  lsn: Long
  "follow, sync (catching up) or disconnected."
  upstream_status: String
  upstream_peer: String
  upstream_lag: Float
  upstream_idle: Float
  upstream_message: String
  "follow, sync (catching up) or stopped."
  downstream_status: String
  downstream_lag: Float
  downstream_message: String
}

"Fields without a description are Tarantool settings, and are null."
type ServerInfoStorage {
  "Memory limit for rows and indexes, in bytes."
  memtx_memory: Long
  "Size limit of a row, in bytes."
  memtx_max_tuple_size: Long
  "write or fsync."
  wal_mode: String
  "Size of a WAL segment, in bytes."
  wal_max_size: Long
  memtx_allocator: String
  memtx_min_tuple_size: Long
  rows_per_wal: Long
  too_long_threshold: Float
  vinyl_bloom_fpr: Float
  vinyl_cache: Long
  vinyl_max_tuple_size: Long
  vinyl_memory: Long
  vinyl_page_size: Long
  vinyl_range_size: Long
  vinyl_read_threads: Int
  vinyl_run_count_per_level: Int
  vinyl_run_size_ratio: Float
  vinyl_timeout: Float
  vinyl_write_threads: Int
  wal_cleanup_delay: Long
  wal_dir_rescan_delay: Float
  wal_queue_max_size: Long
}

"Tarantool settings; all are null."
type ServerInfoNetwork { io_collect_interval: Float, net_msg_max: Long, readahead: Long }

"Gossip."
type ServerInfoMembership {
  "alive, suspect, dead or left, as the serving instance has heard."
  status: String
  "How many times the instance has started."
  incarnation: Int
  PROTOCOL_PERIOD_SECONDS: Float
  ACK_TIMEOUT_SECONDS: Float
  ANTI_ENTROPY_PERIOD_SECONDS: Float
  SUSPECT_TIMEOUT_SECONDS: Float
  NUM_FAILURE_DETECTION_SUBGROUPS: Int
}

type ServerInfoVshardStorage {
  vshard_group: String
  buckets_total: Int
  buckets_active: Int
  buckets_pinned: Int
  buckets_sending: Int
  buckets_receiving: Int
  buckets_garbage: Int
  "Whether the rebalancer runs on this instance."
  rebalancer_enabled: Boolean
}

"The router's buckets, by the health of the replica set that it expects them on."
type VshardRouter {
  vshard_group: String
  buckets_available_rw: Int
  buckets_available_ro: Int
  buckets_unreachable: Int
  buckets_unknown: Int
}

type Issue {
  "warning or critical."
  level: String!
  topic: String!
  message: String!
  instance_uuid: String
  replicaset_uuid: String
}

"Each list is null when it would be empty."
type Suggestions {
  "Repair with edit_topology, setting uri to uri_new."
  refine_uri: [RefineUriSuggestion!]
  "Repair with config_force_reapply."
  force_apply: [ForceApplySuggestion!]
  "Repair with disable_servers, passing all of them at once."
  disable_servers: [DisableServerSuggestion!]
  "Repair with restart_replication."
  restart_replication: [RestartReplicationSuggestion!]
}

"An instance runs at another address than the config has."
type RefineUriSuggestion { uuid: String!, uri_old: String!, uri_new: String! }
"An instance has an outdated config, holds a config lock, or failed to apply its roles."
type ForceApplySuggestion {
  uuid: String!
  config_mismatch: Boolean!
  config_locked: Boolean!
  operation_error: Boolean!
}
"An instance is down, and blocks the config changes that need every instance. Offered only with a state provider, without the operator, and if another member can lead."
type DisableServerSuggestion { uuid: String! }
"A running follower has stopped asking its leader for rows."
type RestartReplicationSuggestion { uuid: String! }

type ClusterCompressionInfo { compression_info: [InstanceCompressionInfo!]! }
type InstanceCompressionInfo {
  instance_id: String!
  instance_compression_info: [SpaceCompressionInfo!]!
}
type SpaceCompressionInfo { space_name: String!, fields_be_compressed: [FieldCompressionInfo!]! }
type FieldCompressionInfo {
  field_name: String!
  compression_percentage: Int!
  compression_time: Int!
}
`;
