// Generated from operations.graphql by `npm run generate`. Do not edit.
/** Internal type. DO NOT USE DIRECTLY. */
type Exact<T extends { [key: string]: unknown }> = { [K in keyof T]: T[K] };
/** Internal type. DO NOT USE DIRECTLY. */
export type Incremental<T> = T | { [P in keyof T]?: P extends ' $fragmentName' | '__typename' ? T[P] : never };
export type EditReplicasetInput = {
  /** Leave it out to create a replica set. */
  uuid?: string | null | undefined;
  alias?: string | null | undefined;
  roles?: Array<string> | null | undefined;
  join_servers?: Array<JoinServerInput | null | undefined> | null | undefined;
  /** Instance UUIDs, preferred leader first. */
  failover_priority?: Array<string> | null | undefined;
  /** Share of the group's buckets. A new storage gets 1 before vshard is bootstrapped, and 0 after. */
  weight?: number | null | undefined;
  vshard_group?: string | null | undefined;
  /** Whether this replica set's leader runs the rebalancer. */
  rebalancer?: boolean | null | undefined;
  /** Tonearm only. A locked replica set neither sends nor receives buckets. */
  locked?: boolean | null | undefined;
  /** Whether followers accept writes. They forward each write to the leader. */
  all_rw?: boolean | null | undefined;
};

export type JoinServerInput = {
  /** The instance's advertise_uri. */
  uri: string;
  /** Optional. An instance picks its own UUID, and any other is rejected. */
  uuid?: string | null | undefined;
  zone?: string | null | undefined;
  labels?: Array<LabelInput | null | undefined> | null | undefined;
  electable?: boolean | null | undefined;
  /** True is rejected: set it on the replica set. */
  rebalancer?: boolean | null | undefined;
};

export type EditServerInput = {
  uuid: string;
  uri?: string | null | undefined;
  /** An empty string removes the zone. */
  zone?: string | null | undefined;
  /** Replaces all labels. */
  labels?: Array<LabelInput | null | undefined> | null | undefined;
  electable?: boolean | null | undefined;
  disabled?: boolean | null | undefined;
  /** Removes the instance permanently. */
  expelled?: boolean | null | undefined;
  /** True is rejected: set it on the replica set. */
  rebalancer?: boolean | null | undefined;
};

export type LabelInput = {
  name: string;
  value: string;
};

export type FailoverStateProviderCfgInputTarantool = {
  uri: string;
  password: string;
};

/** Fields that are left out keep their values. */
export type FailoverStateProviderCfgInputEtcd2 = {
  endpoints?: Array<string> | null | undefined;
  prefix?: string | null | undefined;
  username?: string | null | undefined;
  password?: string | null | undefined;
  /** Ignored. */
  lock_delay?: number | null | undefined;
};

export type InstanceFragment = { uuid: string, uri: string, alias: string | null, status: string, message: string, disabled: boolean | null, electable: boolean | null, zone: string | null, in_sync: boolean | null, lag: number | null, config_version: number | null, labels: Array<{ name: string, value: string } | null> | null, statistics: { quota_size: number, quota_used: number } | null, boxinfo: { general: { version: string, ro: boolean } } | null };

export type ReplicaSetFragment = { uuid: string, alias: string, roles: Array<string> | null, status: string, weight: number | null, vshard_group: string | null, all_rw: boolean, locked: boolean, rebalancer: boolean | null, bucket_count: number | null, leader_state: string | null, active_master: { uuid: string }, servers: Array<{ uuid: string, uri: string, alias: string | null, status: string, message: string, disabled: boolean | null, electable: boolean | null, zone: string | null, in_sync: boolean | null, lag: number | null, config_version: number | null, labels: Array<{ name: string, value: string } | null> | null, statistics: { quota_size: number, quota_used: number } | null, boxinfo: { general: { version: string, ro: boolean } } | null }> };

export type OverviewQueryVariables = Exact<{ [key: string]: never; }>;


export type OverviewQuery = { replicasets: Array<{ uuid: string, alias: string, roles: Array<string> | null, status: string, weight: number | null, vshard_group: string | null, all_rw: boolean, locked: boolean, rebalancer: boolean | null, bucket_count: number | null, leader_state: string | null, active_master: { uuid: string }, servers: Array<{ uuid: string, uri: string, alias: string | null, status: string, message: string, disabled: boolean | null, electable: boolean | null, zone: string | null, in_sync: boolean | null, lag: number | null, config_version: number | null, labels: Array<{ name: string, value: string } | null> | null, statistics: { quota_size: number, quota_used: number } | null, boxinfo: { general: { version: string, ro: boolean } } | null }> } | null> | null, servers: Array<{ uri: string, alias: string | null, status: string } | null> | null, cluster: { managed_by_operator: boolean, can_bootstrap_vshard: boolean, failover_paused: boolean, self: { uri: string, uuid: string | null, alias: string | null, state: string | null, error: string | null } | null, known_roles: Array<{ name: string, dependencies: Array<string> | null, implies_router: boolean, implies_storage: boolean }>, failover_params: { mode: string, state_provider: string | null }, vshard_groups: Array<{ name: string, bucket_count: number, bootstrapped: boolean, rebalancer_mode: string, rebalancer_paused: boolean, rebalancer_disbalance_threshold: number, rebalancing: { state: string, moved: number, left: number, seconds_left: number | null } | null }>, issues: Array<{ level: string, topic: string, message: string, instance_uuid: string | null }> | null, suggestions: { refine_uri: Array<{ uuid: string, uri_old: string, uri_new: string }> | null, force_apply: Array<{ uuid: string }> | null, disable_servers: Array<{ uuid: string }> | null, restart_replication: Array<{ uuid: string }> | null } | null } | null };

export type InstanceDetailsQueryVariables = Exact<{
  uuid: string;
}>;


export type InstanceDetailsQuery = { servers: Array<{ http_uri: string | null, clock_delta: number | null, boxinfo: { general: { version: string, pid: number, uptime: number, work_dir: string | null, ro: boolean, ro_reason: string | null }, cartridge: { state: string, rocks: Array<string | null> | null }, storage: { wal_mode: string | null }, membership: { status: string | null, incarnation: number | null }, replication: { replication_info: Array<{ uuid: string, lsn: number | null, upstream_status: string | null, upstream_lag: number | null, upstream_message: string | null, downstream_status: string | null, downstream_lag: number | null, downstream_message: string | null } | null> | null }, vshard_storage: { vshard_group: string | null, buckets_active: number | null, buckets_pinned: number | null, buckets_sending: number | null, buckets_receiving: number | null, buckets_garbage: number | null, rebalancer_enabled: boolean | null } | null, vshard_router: Array<{ vshard_group: string | null, buckets_available_rw: number | null, buckets_available_ro: number | null, buckets_unreachable: number | null, buckets_unknown: number | null } | null> | null } | null } | null> | null };

export type FailoverQueryVariables = Exact<{ [key: string]: never; }>;


export type FailoverQuery = { cluster: { failover_state_provider_status: Array<{ uri: string, status: boolean } | null>, failover_params: { mode: string, state_provider: string | null, failover_timeout: number, fencing_enabled: boolean, fencing_timeout: number, fencing_pause: number, fencing_ttl: number, leader_autoreturn: boolean, autoreturn_delay: number, tarantool_params: { uri: string, password: string } | null, etcd2_params: { endpoints: Array<string>, prefix: string, username: string, password: string } | null } } | null };

export type EditFailoverMutationVariables = Exact<{
  mode?: string | null | undefined;
  state_provider?: string | null | undefined;
  tarantool_params?: FailoverStateProviderCfgInputTarantool | null | undefined;
  etcd2_params?: FailoverStateProviderCfgInputEtcd2 | null | undefined;
  failover_timeout?: number | null | undefined;
  fencing_enabled?: boolean | null | undefined;
  fencing_timeout?: number | null | undefined;
  fencing_pause?: number | null | undefined;
  fencing_ttl?: number | null | undefined;
  leader_autoreturn?: boolean | null | undefined;
  autoreturn_delay?: number | null | undefined;
}>;


export type EditFailoverMutation = { cluster: { failover_params: { mode: string } } | null };

export type EditTopologyMutationVariables = Exact<{
  replicasets?: Array<EditReplicasetInput | null | undefined> | EditReplicasetInput | null | undefined;
  servers?: Array<EditServerInput | null | undefined> | EditServerInput | null | undefined;
}>;


export type EditTopologyMutation = { cluster: { edit_topology: { __typename: 'EditTopologyResult' } | null } | null };

export type EditGroupMutationVariables = Exact<{
  name: string;
  bucket_count?: number | null | undefined;
  rebalancer_mode?: string | null | undefined;
  rebalancer_paused?: boolean | null | undefined;
  threshold?: number | null | undefined;
}>;


export type EditGroupMutation = { cluster: { edit_vshard_options: { name: string } } | null };

export type ProbeMutationVariables = Exact<{
  uri: string;
}>;


export type ProbeMutation = { probe_server: boolean | null };

export type BootstrapMutationVariables = Exact<{ [key: string]: never; }>;


export type BootstrapMutation = { bootstrap_vshard: boolean | null };

export type PauseFailoverMutationVariables = Exact<{ [key: string]: never; }>;


export type PauseFailoverMutation = { cluster: { failover_pause: boolean } | null };

export type ResumeFailoverMutationVariables = Exact<{ [key: string]: never; }>;


export type ResumeFailoverMutation = { cluster: { failover_resume: boolean } | null };

export type ReapplyMutationVariables = Exact<{
  uuids?: Array<string | null | undefined> | string | null | undefined;
}>;


export type ReapplyMutation = { cluster: { config_force_reapply: boolean } | null };

export type RestartReplicationMutationVariables = Exact<{
  uuids?: Array<string> | string | null | undefined;
}>;


export type RestartReplicationMutation = { cluster: { restart_replication: boolean | null } | null };

export type PromoteMutationVariables = Exact<{
  set: string;
  instance: string;
  force?: boolean | null | undefined;
}>;


export type PromoteMutation = { cluster: { failover_promote: boolean } | null };

export interface Operations {
  Overview: { data: OverviewQuery; variables: OverviewQueryVariables };
  InstanceDetails: { data: InstanceDetailsQuery; variables: InstanceDetailsQueryVariables };
  Failover: { data: FailoverQuery; variables: FailoverQueryVariables };
  EditFailover: { data: EditFailoverMutation; variables: EditFailoverMutationVariables };
  EditTopology: { data: EditTopologyMutation; variables: EditTopologyMutationVariables };
  EditGroup: { data: EditGroupMutation; variables: EditGroupMutationVariables };
  Probe: { data: ProbeMutation; variables: ProbeMutationVariables };
  Bootstrap: { data: BootstrapMutation; variables: BootstrapMutationVariables };
  PauseFailover: { data: PauseFailoverMutation; variables: PauseFailoverMutationVariables };
  ResumeFailover: { data: ResumeFailoverMutation; variables: ResumeFailoverMutationVariables };
  Reapply: { data: ReapplyMutation; variables: ReapplyMutationVariables };
  RestartReplication: { data: RestartReplicationMutation; variables: RestartReplicationMutationVariables };
  Promote: { data: PromoteMutation; variables: PromoteMutationVariables };
}

export const documents: Record<keyof Operations, string> = {
  Overview: "fragment Instance on Server{uuid uri alias status message disabled electable zone labels{name value}in_sync lag config_version statistics{quota_size quota_used}boxinfo{general{version ro}}}fragment ReplicaSet on Replicaset{uuid alias roles status weight vshard_group all_rw locked rebalancer bucket_count leader_state active_master{uuid}servers{...Instance}}query Overview{replicasets{...ReplicaSet}servers{uri alias status}cluster{self{uri uuid alias state error}managed_by_operator known_roles{name dependencies implies_router implies_storage}can_bootstrap_vshard failover_paused failover_params{mode state_provider}vshard_groups{name bucket_count bootstrapped rebalancer_mode rebalancer_paused rebalancer_disbalance_threshold rebalancing{state moved left seconds_left}}issues{level topic message instance_uuid}suggestions{refine_uri{uuid uri_old uri_new}force_apply{uuid}disable_servers{uuid}restart_replication{uuid}}}}",
  InstanceDetails: "query InstanceDetails($uuid:String!){servers(uuid:$uuid){http_uri clock_delta boxinfo{general{version pid uptime work_dir ro ro_reason}cartridge{state rocks}storage{wal_mode}membership{status incarnation}replication{replication_info{uuid lsn upstream_status upstream_lag upstream_message downstream_status downstream_lag downstream_message}}vshard_storage{vshard_group buckets_active buckets_pinned buckets_sending buckets_receiving buckets_garbage rebalancer_enabled}vshard_router{vshard_group buckets_available_rw buckets_available_ro buckets_unreachable buckets_unknown}}}}",
  Failover: "query Failover{cluster{failover_state_provider_status{uri status}failover_params{mode state_provider tarantool_params{uri password}etcd2_params{endpoints prefix username password}failover_timeout fencing_enabled fencing_timeout fencing_pause fencing_ttl leader_autoreturn autoreturn_delay}}}",
  EditFailover: "mutation EditFailover($mode:String$state_provider:String$tarantool_params:FailoverStateProviderCfgInputTarantool$etcd2_params:FailoverStateProviderCfgInputEtcd2$failover_timeout:Float$fencing_enabled:Boolean$fencing_timeout:Float$fencing_pause:Float$fencing_ttl:Float$leader_autoreturn:Boolean$autoreturn_delay:Float){cluster{failover_params(mode:$mode state_provider:$state_provider tarantool_params:$tarantool_params etcd2_params:$etcd2_params failover_timeout:$failover_timeout fencing_enabled:$fencing_enabled fencing_timeout:$fencing_timeout fencing_pause:$fencing_pause fencing_ttl:$fencing_ttl leader_autoreturn:$leader_autoreturn autoreturn_delay:$autoreturn_delay){mode}}}",
  EditTopology: "mutation EditTopology($replicasets:[EditReplicasetInput]$servers:[EditServerInput]){cluster{edit_topology(replicasets:$replicasets servers:$servers){__typename}}}",
  EditGroup: "mutation EditGroup($name:String!$bucket_count:Int$rebalancer_mode:String$rebalancer_paused:Boolean$threshold:Float){cluster{edit_vshard_options(name:$name bucket_count:$bucket_count rebalancer_mode:$rebalancer_mode rebalancer_paused:$rebalancer_paused rebalancer_disbalance_threshold:$threshold){name}}}",
  Probe: "mutation Probe($uri:String!){probe_server(uri:$uri)}",
  Bootstrap: "mutation Bootstrap{bootstrap_vshard}",
  PauseFailover: "mutation PauseFailover{cluster{failover_pause}}",
  ResumeFailover: "mutation ResumeFailover{cluster{failover_resume}}",
  Reapply: "mutation Reapply($uuids:[String]){cluster{config_force_reapply(uuids:$uuids)}}",
  RestartReplication: "mutation RestartReplication($uuids:[String!]){cluster{restart_replication(uuids:$uuids)}}",
  Promote: "mutation Promote($set:String!$instance:String!$force:Boolean){cluster{failover_promote(replicaset_uuid:$set instance_uuid:$instance force_inconsistency:$force)}}",
};
