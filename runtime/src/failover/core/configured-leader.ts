/**
 * Decides an instance's next step in failover mode `disabled`, from the reports of the other members of its replica
 * set. In this mode the cluster config names the leader (the "configured leader").
 *
 * When the config names a new leader, the old leader keeps leading until the new one has all of its rows, and then
 * switches over. That holds even if the config disables the old leader: leadership is never taken from an instance that
 * is writing. If nobody leads, the configured leader begins a term, but only if no other member can have rows that the
 * configured leader lacks. If a member does have more rows, that member is asked to lead until they have been copied.
 */
import { disableCommand } from '../../config/core/topology/names.ts';
import type { Position } from '../../contract/instance-status.ts';
import type { Appointment, Seat } from '../../contract/provider-records.ts';
import { comparePositions, sameInSyncEntry } from '../../replication/core/in-sync-entries.ts';
import { BEFORE_ALL } from '../../storage/wal/core/term-history.ts';
import { describeModeWait, inOtherMode, type ReportingMember } from './mode-change.ts';

export interface MemberReport {
  readonly position: Position;
  readonly promisedTerm: number;
  /** The term that the member currently leads, if it leads. */
  readonly leads?: number | undefined;
  /** True if this member was the last leader as far as it knows, and still has all the rows that it had as leader. */
  readonly ledLast: boolean;
  readonly configVersion: number;
  /** The failover mode that the member runs, which lags behind its config while it applies a change. */
  readonly mode?: string | undefined;
}

export interface OwnView extends MemberReport {
  readonly uuid: string;
  /**
   * True if this instance was the last leader, as far as it knows. Unlike `ledLast`, this stays true if the instance
   * may have lost the tail of its WAL.
   */
  readonly wasLast: boolean;
}

export interface OtherMember extends ReportingMember {
  /** The member's report, or undefined if it did not respond. */
  readonly report: MemberReport | undefined;
}

export interface ConfiguredView {
  readonly own: OwnView;
  readonly others: readonly OtherMember[];
  /** The leader that the config names. */
  readonly wanted: string | undefined;
  /** True during the grace period in which this instance waits for unresponsive members before it starts to lead. */
  readonly isPatient: boolean;
}

export type ConfiguredStep =
  /** This instance keeps leading its current term. */
  | { readonly kind: 'stay' }
  /** This instance begins a term higher than `above`. */
  | { readonly kind: 'lead'; readonly above: number }
  | { readonly kind: 'follow'; readonly uuid: string; readonly term: number }
  /** This instance asks `uuid`, which has more rows, to lead until this instance has copied those rows. */
  | { readonly kind: 'ask'; readonly uuid: string; readonly above: number }
  /** Nobody leads. The `missing` members must respond first. */
  | { readonly kind: 'wait'; readonly missing: readonly string[] }
  /** Nobody leads. These members run another failover mode, in which one of them may be about to lead. */
  | { readonly kind: 'other-mode'; readonly members: readonly string[] }
  /**
   * The instance `uuid` still leads although the config disables it, and it may lack rows that this instance wrote. An
   * administrator must decide which instance's rows to keep.
   */
  | { readonly kind: 'dispute'; readonly uuid: string };

/**
 * Returns whether this instance was the last leader and still has all the rows that it had as leader. `last` is the
 * newest appointment saved on this instance's disk. `own` is this instance's UUID and current WAL incarnation. If `own`
 * differs from the in-sync entry in `last`, the WAL may have lost rows since.
 */
export function hasLedLast(
  last: Appointment | undefined,
  own: Seat,
  promisedTerm: number,
): boolean {
  if (last === undefined || last.leader !== own.uuid || last.term < promisedTerm) return false;
  return last.inSync.some((entry) => sameInSyncEntry(entry, own));
}

/**
 * Returns whether a member has every acknowledged row of the WAL that ends at `longest`. The last leader has them even
 * if a follower is ahead of it, because a leader acknowledges only rows that it has synced itself.
 */
export function hasAcknowledgedRows(
  { position, ledLast }: MemberReport,
  longest: Position,
): boolean {
  return ledLast ? position.term === longest.term : comparePositions(position, longest) === 0;
}

type Heard = MemberReport & Pick<OtherMember, 'uuid' | 'isEnabled'>;
type Leader = Heard & { readonly term: number };

export function planConfigured(view: ConfiguredView): ConfiguredStep {
  const { own } = view;
  const heard = view.others.flatMap(({ uuid, isEnabled, report }): Heard[] =>
    report === undefined ? [] : [{ uuid, isEnabled, ...report }],
  );
  const above = Math.max(
    ...[own, ...heard].flatMap(({ promisedTerm, position }) => [promisedTerm, position.term]),
  );
  const leader = highestLeader(heard);
  const outdated = findOutdated(view, leader);
  if (own.leads !== undefined && (own.leads > (leader?.term ?? 0) || outdated !== undefined)) {
    // If some member has promised a term higher than the one that this instance leads, that member rejects this
    // instance's rows. This instance must then begin a new term.
    return above > own.leads ? { kind: 'lead', above } : { kind: 'stay' };
  }
  if (outdated !== undefined && own.wasLast) return { kind: 'dispute', uuid: outdated.uuid };
  if (leader !== undefined) return { kind: 'follow', uuid: leader.uuid, term: leader.term };
  return begin(view, heard, above);
}

/**
 * Returns the current leader if it is leading under an outdated config: this instance's config disables that leader,
 * and names this instance as the leader instead. Such a leader has restarted with an old config, or has not received
 * the new one yet. A leader whose config is newer than this instance's is not returned.
 */
function findOutdated(
  { own, wanted }: ConfiguredView,
  leader: Leader | undefined,
): Leader | undefined {
  if (wanted !== own.uuid || leader?.isEnabled !== false) return undefined;
  return leader.configVersion <= own.configVersion ? leader : undefined;
}

function highestLeader(heard: readonly Heard[]): Leader | undefined {
  const leaders = heard.flatMap((one) =>
    one.leads === undefined ? [] : [{ ...one, term: one.leads }],
  );
  return leaders.toSorted((a, b) => b.term - a.term)[0];
}

function begin(
  { own, others, wanted, isPatient }: ConfiguredView,
  heard: readonly Heard[],
  above: number,
): ConfiguredStep {
  // This instance waits if a member has a newer config, which may name another leader that is starting its term now.
  const isOutdated = heard.some(({ configVersion }) => configVersion > own.configVersion);
  if (wanted !== own.uuid || isOutdated) return { kind: 'wait', missing: [] };
  const members = inOtherMode('disabled', others);
  if (members.length > 0) return { kind: 'other-mode', members };
  const [longest = own] = [own, ...heard].toSorted((a, b) =>
    comparePositions(b.position, a.position),
  );
  const knowsLast = [own, ...heard].some(
    (report) => report.ledLast && hasAcknowledgedRows(report, longest.position),
  );
  const missing = others.filter(({ report }) => report === undefined);
  // Disabled members normally need not respond. But if no responding member has any rows, a disabled member may have
  // the only copy of the data, so this instance waits for disabled members too.
  const isEmpty = comparePositions(longest.position, BEFORE_ALL) === 0;
  const needed = knowsLast ? [] : missing.filter(({ isEnabled }) => isEnabled || isEmpty);
  if (needed.length > 0 || (missing.length > 0 && isPatient)) {
    return { kind: 'wait', missing: needed.map(({ uuid }) => uuid) };
  }
  if (longest.uuid === own.uuid) return { kind: 'lead', above };
  return { kind: 'ask', uuid: longest.uuid, above };
}

/** Explains why the configured leader is not leading, for its list of issues. */
export function whyNotLeading(
  step: ConfiguredStep,
  isPatient: boolean,
  nameOf: (uuid: string) => string,
): string | undefined {
  if (step.kind === 'dispute') {
    const name = nameOf(step.uuid);
    return `${name} leads, although it is disabled in the config, and may lack rows that were written here. Stop it to make this instance the leader with its own rows, or enable it to continue with the rows of ${name}. The discarded rows are kept in lost/.`;
  }
  if (isPatient) return undefined;
  if (step.kind === 'other-mode') return describeModeWait(step.members.map(nameOf));
  const asked = step.kind === 'ask' ? [step.uuid] : [];
  const missing = step.kind === 'wait' ? step.missing : asked;
  if (missing.length === 0) return undefined;
  const names = missing.map(nameOf).join(', ');
  return `This instance should lead, but is waiting: ${names} may have rows that it lacks, and has not sent them. Start the missing instance. To continue without its rows, run ${disableCommand(missing.map(nameOf))}, or expel it if it is already disabled.`;
}
