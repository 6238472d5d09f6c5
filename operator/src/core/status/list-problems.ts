/** Chooses the problems that the condition `Degraded` shows, and their order. */
import type { Cluster } from '../../api/v1alpha1/cluster.ts';
import { namespaceOf } from '../resources/names.ts';
import type { Reason } from '../verdict.ts';
import { completeCommands, hasRemedy } from './commands.ts';
import { MESSAGE_LENGTH_MAX, shorten } from './conditions.ts';
import { BUCKETS_LOCKED } from './locked-buckets.ts';

/** The number of ordinary problems that are shown. Further ones appear as the first are fixed. */
const ORDINARY_SHOWN = 3;
/** No single problem, such as a role's long error, takes the room of all others. */
const PROBLEM_LENGTH_MAX = 1800;
/** The room for the last sentence, which counts the hidden problems. */
const COUNT_LENGTH_MAX = 20;
/** The urgency of a critical issue with a remedy. */
const URGENCY_MAX = 3;
/** The remedy for these is an edit of the spec, which their messages describe without a command. */
const NEEDS_EDIT: readonly Reason['reason'][] = [
  'DataExceedsMemoryLimit',
  'NoCoordinator',
  'OOMKilled',
  'RolledBack',
  'RolloutFailed',
];

/**
 * The problems with a remedy come first, and then critical issues. Both are hidden only if they alone overflow the condition,
 * and then as a whole, because a command must not lose its warning. The first problem gives the condition its reason,
 * so it is always shown.
 */
export function listProblems(problems: readonly Reason[], cluster: Cluster): string {
  const { name } = cluster.metadata;
  const all = problems.map(({ reason, message }, at) => {
    const text = shorten(completeCommands(message, namespaceOf(cluster), name), PROBLEM_LENGTH_MAX);
    // The remedy for a lock begins with a command that only lists, but clients fail until it is followed.
    if (reason === BUCKETS_LOCKED) return { text, at, urgency: URGENCY_MAX };
    const isWayOut = hasRemedy(text) || NEEDS_EDIT.includes(reason);
    return { text, at, urgency: 2 * Number(isWayOut) + Number(reason === 'CriticalIssue') };
  });
  const wanted = all
    .filter(({ at, urgency }) => at < ORDINARY_SHOWN || urgency > 0)
    .toSorted((a, b) => Number(b.at === 0) - Number(a.at === 0) || b.urgency - a.urgency);
  const shown: typeof all = [];
  let room = MESSAGE_LENGTH_MAX - COUNT_LENGTH_MAX;
  for (const problem of wanted) {
    room -= problem.text.length + 2;
    if (room >= 0) shown.push(problem);
  }
  const texts = shown
    .toSorted((a, b) => b.urgency - a.urgency || a.at - b.at)
    .map(({ text }) => text);
  if (shown.length < all.length) texts.push(`And ${all.length - shown.length} more.`);
  // A problem may end with a command, which the next sentence must not seem to continue.
  return texts.reduce((list, text) => `${list}${/[.!?]$/.test(list) ? '' : ';'} ${text}`);
}
