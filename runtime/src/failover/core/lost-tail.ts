/** The warning that a leader was chosen although too many members had rebooted, and so may lack the end of their WAL. */
import type { Issue } from '../../contract/instance-status.ts';

const OUTCOME = 'The instance with the longest WAL leads; the most recent writes may be missing.';

export function lostTailIssue(cause: string): Issue {
  return { level: 'critical', topic: 'failover', message: `${cause} ${OUTCOME}` };
}

export function isLostTailIssue({ message }: Issue): boolean {
  return message.endsWith(OUTCOME);
}
