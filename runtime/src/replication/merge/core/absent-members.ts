/** A conflict is never judged again, so a merge lists none for lack of rows that an absent member may have. */
import { ClusterError } from '../../../foundation/errors.ts';

export interface AbsentMember {
  readonly uuid: string;
  readonly name: string;
  readonly why: 'does not respond' | 'does not follow the leader yet';
  /** False for a member that was both absent and disabled when the merge began. */
  readonly isAwaited: boolean;
}

/** Throws unless it is certain that no member can supply `needed`. */
export function requireAllAsked(absent: readonly AbsentMember[], needed: string): void {
  const awaited = absent.filter(({ isAwaited }) => isAwaited);
  if (awaited.length === 0) return;
  const reasons = awaited.map(({ name, why }) => `${name} ${why}`).join(', and ');
  const names = awaited.map(({ name }) => name).join(' ');
  throw new ClusterError('STATE_FORBIDS', {
    message:
      `The merge needs ${needed}, which another member may have, but ${reasons}. Merge again once that is fixed. ` +
      `If a member is permanently lost, make sure that it is stopped, and run "tonearm repair disable ${names}". ` +
      'The next merge then lists the affected transactions as conflicts.',
  });
}
