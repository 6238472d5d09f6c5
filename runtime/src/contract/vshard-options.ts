/**
 * Options of a group of replica sets, under the names that they have in the ancestor, because people migrate. `docs/guides/rebalancing.md` has a table of them.
 */
import { z } from 'zod';

/** What is left out behaves as its default says. */
export const rebalancerOptions = {
  /** By how many percent of its share a replica set may be off before buckets move. Default 1. */
  rebalancer_disbalance_threshold: z.number().min(0).optional(),
  /** How many buckets one replica set is told to take at a time. Default: as many as it lacks. */
  rebalancer_max_receiving: z.int().min(1).optional(),
  /** To how many replica sets one gives buckets at a time. Default: to all that lack some. */
  rebalancer_max_sending: z.int().min(1).max(15).optional(),
  /**
   * Who balances: with `auto`, the default, one instance by itself or one of the replica set with the flag `rebalancer`;
   * with `manual` only the latter; with `off` nobody.
   */
  rebalancer_mode: z.enum(['auto', 'manual', 'off']).optional(),
  /** Moves begin no more until this is taken back. Default false. */
  rebalancer_paused: z.boolean().optional(),
};

/** Of the ancestor; nothing here needs them. They are checked, so that a config can go back there. */
export const optionsWithoutEffect = {
  sync_timeout: z.number().min(0).optional(),
  sched_ref_quota: z.number().min(0).optional(),
  sched_move_quota: z.number().min(0).optional(),
  connection_fetch_schema: z.boolean().optional(),
  connection_outdate_delay: z.number().min(0).optional(),
  discovery_mode: z.enum(['on', 'off', 'once']).optional(),
  failover_ping_timeout: z.number().positive().optional(),
  failover_interval: z.number().positive().optional(),
  failover_sequential_fail_count: z.int().min(1).optional(),
  failover_replica_lag_limit: z.number().positive().optional(),
  rebalancer_bucket_send_timeout: z.number().positive().optional(),
  box_cfg_mode: z.enum(['auto', 'manual']).optional(),
  schema_management_mode: z.enum(['auto', 'manual_access']).optional(),
  identification_mode: z.enum(['uuid_as_key', 'name_as_key']).optional(),
  collect_lua_garbage: z.boolean().optional(),
  collect_bucket_garbage_interval: z.number().positive().optional(),
  shard_index: z
    .literal('bucket_id', 'is always "bucket_id": give the index of each space that name')
    .optional(),
};
