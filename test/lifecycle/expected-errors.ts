/** Names the errors that the tests' own faults and changes can cause. Any other error fails a test. */

/** An instance is down, frozen or starting, or its replica set is changing its leader. */
export const FAILING_OVER =
  /\b(NO_LEADER|NOT_LEADER|NOT_READY|PEER_UNREACHABLE|OUTCOME_UNKNOWN|REQUEST_EXPIRED)\b/;
/** The bucket is on its way to another replica set. */
export const REBALANCING = /\b(BUCKET_MOVING|WRONG_BUCKET)\b/;
/** A new or restarted instance does not have its roles and spaces yet. */
const ROLLING_OUT = /\b(ROLE_UNKNOWN|ROLE_FUNCTION_UNKNOWN|SCHEMA_MISSING|SCHEMA_STALE)\b/;

/** What a client can get while instances are killed, frozen, restarted, added or removed. */
export const DISRUPTIONS = [FAILING_OVER, REBALANCING, ROLLING_OUT] as const;

/** The storage has too many calls, or was stalled until one could no longer meet its deadline. */
export const OVERLOADED = /\bOVERLOADED\b/;
export const MEMORY_FULL = /\bMEMORY_FULL\b/;
export const DISK_FULL = /\bDISK_FULL\b/;

/** The config change has met another one, or an instance that is unavailable. */
export const CONFIG_BUSY = /\bCONFIG_(LOCKED|STALE_BASE|ABORTED|UNDECIDED)\b/;
/** The pod has no process at the moment, or has never been given a port. */
export const POD_DOWN = /has no (process|port)\.|\bESRCH\b/;
