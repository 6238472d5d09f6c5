/** Names the errors that the tests' own faults and changes can cause. Any other error fails a test. */
import { isOneOf, UNANSWERED, UNREACHABLE } from '../support/wait-until.ts';

/** An instance is down, frozen or starting, or its replica set is changing its leader. */
export const FAILING_OVER =
  /\b(NO_LEADER|NOT_LEADER|NOT_READY|PEER_UNREACHABLE|OUTCOME_UNKNOWN|REQUEST_EXPIRED)\b/;
/** The bucket is on its way to another replica set. */
export const REBALANCING = /\b(BUCKET_MOVING|WRONG_BUCKET)\b/;
/** A new or restarted instance does not have its roles and spaces yet. */
const STARTING = /\b(ROLE_UNKNOWN|ROLE_FUNCTION_UNKNOWN|SCHEMA_MISSING)\b/;
const SCHEMA_STALE = /\bSCHEMA_STALE\b/;

/** What a client can get while instances are killed, frozen, restarted, added or removed. */
export const DISRUPTIONS = [FAILING_OVER, REBALANCING, STARTING, SCHEMA_STALE] as const;

/** The storage has too many calls, or was stalled until one could no longer meet its deadline. */
export const OVERLOADED = /\bOVERLOADED\b/;
export const MEMORY_FULL = /\bMEMORY_FULL\b/;
export const DISK_FULL = /\bDISK_FULL\b/;

/** The config change has met another one, or an instance that is unavailable. */
export const CONFIG_BUSY = /\bCONFIG_(LOCKED|STALE_BASE|ABORTED|UNDECIDED)\b/;
/** The pod has no process at the moment, or has never been given a port. */
export const POD_DOWN = /has no (process|port)\.|\bESRCH\b/;
/** What an admin request can get while its router is down, frozen, cut off or starting. */
export const ROUTER_DOWN = [
  POD_DOWN,
  UNREACHABLE,
  UNANSWERED,
  // A router without a volume has no config from its restart until it has joined again.
  /the cluster is not bootstrapped; join instances first/,
] as const;
export const READ_ONLY = /\bREAD_ONLY\b/;
/** The replica set that owned the bucket has lost its data, or has not yet been asked by a new router. */
const NO_ROUTE = /\bNO_ROUTE_TO_BUCKET\b/;

/** What a late write or read gets. Most of these codes have other causes too, so `isExpected` asks for evidence. */
export const TIMED_OUT = [
  /\b(OUTCOME_UNKNOWN|REQUEST_EXPIRED|PEER_UNREACHABLE)\b/,
  // A call gets this code when its leader is too late with the greeting, the login or the response, or a follower with its confirmation.
  /\bNO_LEADER\b.*( in time\b|may be what blocks the instance)/,
  OVERLOADED,
] as const;
/** What the load can get while replica sets or their members are added or removed. */
export const SCALING = [FAILING_OVER, REBALANCING, STARTING, NO_ROUTE] as const;
/** What it can get while instances restart. The router may then get another port, and the test a new client. */
export const RESTARTING = [
  FAILING_OVER,
  STARTING,
  NO_ROUTE,
  POD_DOWN,
  /The client was closed/,
] as const;
/** What it can get while instances restart with other declarations or migrations. */
export const EVOLVING = [...RESTARTING, SCHEMA_STALE] as const;

/** The words with which an error says that its call ran out of time. */
const SAYS_LATE =
  / in time\b|could not end before its deadline|may be what blocks the instance|\bREQUEST_EXPIRED\b/;
/** No call of the load is given up sooner. A storage sheds a call that has waited this long in its queue. */
const GIVEN_UP_MS = 800;

interface FailedCall {
  /** The errors that the current steps and faults can cause. */
  readonly allowed: readonly RegExp[];
  readonly tookMs: number;
  /** Whether a busy machine can stall the cluster, which it cannot on virtual time. */
  readonly mayStall: boolean;
}

/** Any call may time out while instances fail over. Otherwise that takes a real machine, and evidence that the call was late. */
export function isExpected(error: unknown, { allowed, tookMs, mayStall }: FailedCall): boolean {
  if (isOneOf(allowed, error)) return true;
  if (!isOneOf(TIMED_OUT, error)) return false;
  if (allowed.includes(FAILING_OVER)) return true;
  return mayStall && (tookMs >= GIVEN_UP_MS || isOneOf([SAYS_LATE], error));
}
