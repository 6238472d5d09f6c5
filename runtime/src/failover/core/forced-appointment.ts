/**
 * Forced promotion: an administrator appoints an instance that was not in sync, and accepts losing the rows that only
 * the lost in-sync members have. All other rules still apply.
 *
 * In particular, no other instance may be writable, and an expired lease alone does not prove that. A lease holder that
 * cannot reach the state provider keeps writing while the other in-sync members allow it (peer leases), or while it is
 * the only in-sync member.
 *
 * In a normal failover, an in-sync member stops the holder by promising the new term, that is, by rejecting the rows of
 * older terms. In a forced promotion, no in-sync member is available to do that. So one of these must be true:
 * - The holder has released its lease.
 * - The holder has promised the new term itself.
 * - The administrator has declared the holder permanently stopped.
 */

import type { Candidate, PromiseReport } from '../../config/core/topology/candidate.ts';
import type { Position } from '../../contract/instance-status.ts';
import type { Appointment, Lease, Seat } from '../../contract/provider-records.ts';
import { EXPULSION } from '../../contract/provider-records.ts';
import { comparePositions } from '../../replication/core/in-sync-entries.ts';
import { isIntact } from './intact-members.ts';
import type { RecordVerdict } from './lease/lease-observer.ts';

/** A requested promotion. */
export interface DesiredPromotion {
  /** The instance to promote. If omitted, any eligible instance is chosen. */
  readonly to?: string | undefined;
  readonly force?: ForceRequest | undefined;
}

export interface ForceRequest {
  /** The command that forced the promotion, which is recorded in the appointment. */
  readonly command: string;
  /** The instances that the administrator guarantees will never write again. */
  readonly stopped: readonly string[];
}

export interface ForceSituation {
  readonly term: number;
  readonly members: readonly Candidate[];
  /** Undefined if the state provider has no appointment, or has lost the latest one. */
  readonly appointment: Appointment | undefined;
  readonly holder: string | undefined;
  readonly lease?: Lease | undefined;
  readonly verdict: RecordVerdict;
  readonly promised: ReadonlyMap<string, PromiseReport>;
  /** The highest acknowledged position that the coordinator has heard of. */
  readonly acknowledged: Position | undefined;
}

export type ForceVerdict =
  | { readonly kind: 'appoint'; readonly seat: Seat; readonly forced: Forced }
  /** The promotion is refused, because these instances may still be accepting writes. */
  | { readonly kind: 'not-stopped'; readonly instances: readonly string[] }
  | { readonly kind: 'nobody' };

export type Forced = NonNullable<Appointment['forced']>;

export function judgeForce(
  { to, force }: DesiredPromotion & { readonly force: ForceRequest },
  situation: ForceSituation,
): ForceVerdict {
  const instances = possibleWriters(situation).filter((uuid) => !force.stopped.includes(uuid));
  if (instances.length > 0) return { kind: 'not-stopped', instances };
  const { promised, members, acknowledged, term } = situation;
  const fit = members.flatMap(({ uuid, electable, disabled }) => {
    const report = promised.get(uuid);
    const isFit = electable && !disabled && (to === undefined || uuid === to);
    return isFit && report !== undefined ? [{ uuid, report }] : [];
  });
  const [best] = fit.toSorted((a, b) => comparePositions(b.report.position, a.report.position));
  if (best === undefined) return { kind: 'nobody' };
  const rowsLost = (acknowledged?.sequence ?? 0) - best.report.position.sequence;
  return {
    kind: 'appoint',
    seat: { uuid: best.uuid, incarnation: best.report.logIncarnation },
    forced: {
      term,
      command: force.command,
      missing: missingInSyncEntries(situation).map(({ uuid }) => uuid),
      ...(acknowledged === undefined ? {} : { rowsLost: Math.max(0, rowsLost) }),
    },
  };
}

export interface Expulsion {
  readonly term: number;
  readonly expelled: readonly Seat[];
  readonly hasWeight: boolean;
  /** The sequence number of the next leader's last WAL row. */
  readonly kept: number;
  readonly acknowledged: Position | undefined;
}

/**
 * Describes the rows that were lost by expelling all in-sync members. Returns undefined if there was nothing to lose:
 * the replica set has no weight (no share of the buckets), and its next leader's WAL is empty. That is routine for a
 * router without a volume, which is expelled and replaced by a new instance whenever its pod restarts.
 */
export function givenUpByExpulsion(expulsion: Expulsion): Forced | undefined {
  const { term, expelled, hasWeight, kept, acknowledged } = expulsion;
  if (!hasWeight && kept === 0) return undefined;
  const rowsLost = (acknowledged?.sequence ?? 0) - kept;
  const missing = expelled.map(({ uuid }) => uuid);
  return { term, command: EXPULSION, missing, ...(rowsLost > 0 ? { rowsLost } : {}) };
}

/**
 * Returns the instances that have not promised the new term and could still be writing. A leader can write under its
 * lease in the state provider, or with the consent of the other in-sync members (`peer-lease.ts`).
 */
export function possibleWriters(situation: ForceSituation): readonly string[] {
  const { members, appointment, verdict, promised } = situation;
  const silent = members.map(({ uuid }) => uuid).filter((uuid) => !promised.has(uuid));
  if (appointment === undefined) return silent;
  if (verdict.kind === 'released') return [];
  return silent.filter((uuid) => uuid === (situation.holder ?? appointment.leader));
}

/**
 * Returns the entries of the in-sync set whose instance did not respond, or may have lost the tail of its WAL since it
 * joined the set.
 */
export function missingInSyncEntries({
  appointment,
  promised,
  lease,
}: ForceSituation): readonly Seat[] {
  return (appointment?.inSync ?? []).filter((entry) => !isIntact(entry, promised, lease));
}
