/** The warning that a leader was chosen although every candidate may lack the end of its WAL. */
import type { Issue } from '../../contract/instance-status.ts';

/** Versions up to 0.4.0 use the same words, so their warnings are recognized too. */
const OUTCOME = 'the most recent writes may be missing.';

export function lostTailIssue(cause: string): Issue {
  const message = `${cause} The instance with the longest WAL became the leader; ${OUTCOME}`;
  return { level: 'critical', topic: 'failover', message };
}

export function isLostTailIssue({ message }: Issue): boolean {
  return message.includes(OUTCOME);
}
