import type { Issue } from '../../../contract/instance-status.ts';
import { lostTailIssue } from '../lost-tail.ts';

export interface RaftTrouble {
  /** The enabled instances of the replica set. */
  readonly voters: readonly string[];
  /**
   * The voters that have not responded in the current election. Undefined if no issue about a missing leader should be
   * reported.
   */
  readonly silent: readonly string[] | undefined;
  /**
   * The term of an election that may have lost acknowledged rows, or undefined if there was none. In such an election,
   * too few WALs were known to be intact, so all instances had to vote, and some voter's WAL may have lost its tail.
   */
  readonly termAfterLoss: number | undefined;
}

export function raftIssues({ voters, silent, termAfterLoss }: RaftTrouble): readonly Issue[] {
  const issues: Issue[] = [];
  if (silent !== undefined) {
    const who = silent.length > 0 ? ` ${silent.join(', ')} did not answer.` : '';
    const message =
      `No leader could be elected.${who} An election needs a majority of the ${voters.length} enabled instances, or all of them ` +
      'until a majority has caught up under a leader in mode "raft". Start those that are missing, or expel those that are permanently lost.';
    issues.push({ level: 'critical', topic: 'failover', message });
  }
  if (termAfterLoss !== undefined) {
    issues.push(
      lostTailIssue(
        `Before term ${termAfterLoss}, too many instances had lost the end of their WAL.`,
      ),
    );
  }
  return issues;
}
