/**
 * The options of a vshard group. They have the same names as in Cartridge and vshard, to make migration easier.
 * `docs/guides/scaling.md` sends users here for the list.
 */
import { z } from 'zod';

/** What the rebalancer can even out. */
export const BALANCES = ['size', 'load', 'buckets'] as const;
export type Balance = (typeof BALANCES)[number];

/** The rebalancer's options. All are optional, and the comment on each gives its default. */
export const rebalancerOptions = {
  /** What the rebalancer evens out: the bytes of rows, the run time of calls, or the bucket counts. Default: `size`. */
  rebalancer_balance: z.enum(BALANCES).optional(),
  /** How far a replica set's bucket count may deviate from its share, in percent, before buckets move. Default: 1. */
  rebalancer_disbalance_threshold: z.number().min(0).optional(),
  /**
   * The maximum number of buckets that the rebalancer schedules for one replica set to receive at a time. Default: as
   * many as that replica set lacks.
   */
  rebalancer_max_receiving: z.int().min(1).optional(),
  /** The maximum number of replica sets that one source sends buckets to at a time. Default: all that lack buckets. */
  rebalancer_max_sending: z.int().min(1).max(15).optional(),
  /**
   * Where the rebalancer runs. With `auto`, it runs in the replica set that has the `rebalancer` flag, or else in one
   * that is chosen automatically. With `manual`, it runs only in a flagged replica set, and with `off` nowhere.
   * Default: `auto`.
   */
  rebalancer_mode: z.enum(['auto', 'manual', 'off']).optional(),
  /** While this is true, no new moves start. Default: false. */
  rebalancer_paused: z.boolean().optional(),
};

/**
 * Options of Cartridge and vshard that have no effect here. They are still validated, so that the config stays valid
 * for Cartridge.
 */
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
