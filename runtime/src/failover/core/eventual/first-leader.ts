/**
 * Chooses the first leader after a change to failover mode `eventual`, from the members' own reports. Gossip cannot be
 * used yet, because it still describes the old mode. No member follows anyone until there is a first leader, so the WAL
 * positions stand still, and all members make the same choice.
 */
import type { Position } from '../../../contract/instance-status.ts';
import { comparePositions } from '../../../replication/core/in-sync-entries.ts';
import type { OtherMember } from '../configured-leader.ts';
import { inOtherMode } from '../mode-change.ts';

export interface FirstLeaderView {
  readonly own: { readonly uuid: string; readonly position: Position };
  readonly others: readonly OtherMember[];
  /** The members that may lead, in failover priority order. */
  readonly candidates: readonly string[];
}

export type FirstLeaderStep =
  /** This instance begins a term higher than `above`. */
  | { readonly kind: 'lead'; readonly above: number }
  | { readonly kind: 'follow'; readonly uuid: string; readonly term: number }
  /** These members still run another mode. */
  | { readonly kind: 'other-mode'; readonly members: readonly string[] }
  /** A member has not responded, or another member is to lead. */
  | { readonly kind: 'wait' };

export function planFirstLeader({ own, others, candidates }: FirstLeaderView): FirstLeaderStep {
  const heard = others.flatMap(({ uuid, report }) => (report ? [{ uuid, ...report }] : []));
  const members = inOtherMode('eventual', others);
  if (members.length > 0) return { kind: 'other-mode', members };
  const [leader] = heard
    .flatMap(({ uuid, leads }) => (leads === undefined ? [] : [{ uuid, term: leads }]))
    .toSorted((a, b) => b.term - a.term);
  if (leader !== undefined) return { kind: 'follow', ...leader };
  if (others.some(({ isEnabled, report }) => isEnabled && !report)) return { kind: 'wait' };
  const [longest] = candidates
    .flatMap((uuid) => [own, ...heard].filter((member) => member.uuid === uuid))
    .toSorted((a, b) => comparePositions(b.position, a.position));
  if (longest !== own) return { kind: 'wait' };
  return { kind: 'lead', above: Math.max(0, ...heard.map(({ promisedTerm }) => promisedTerm)) };
}
