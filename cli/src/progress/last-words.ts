/** Finds out why a pod's process exited. During development, that is usually an error in the application. */
import { relative } from '../console.ts';
import { listAt, numberAt, textAt, valueAt } from '../embedded/api/json.ts';
import { entriesIn, logFileOf, readLog } from './pod-logs.ts';

/**
 * For this long after a crashed process has restarted, it is not yet considered recovered, because it may crash again.
 */
const TRIAL_MS = 10_000;

/**
 * Returns `ended` if the pod's process has exited with an error, `tried-again` if it has just been restarted after such
 * an exit, and otherwise undefined.
 */
export function failureOf(pod: unknown, nowMs: number): 'ended' | 'tried-again' | undefined {
  for (const status of listAt(pod, 'status', 'containerStatuses')) {
    const exitCode = numberAt(status, 'lastState', 'terminated', 'exitCode') ?? 0;
    if (exitCode === 0 || valueAt(status, 'ready') === true) continue;
    if (valueAt(status, 'state', 'waiting') !== undefined) return 'ended';
    const startedMs = Date.parse(textAt(status, 'state', 'running', 'startedAt'));
    if (nowMs - startedMs < TRIAL_MS) return 'tried-again';
  }
  return undefined;
}

const BAD_OPTION_EXIT_CODE = 2;

/** The messages that the runtime logs just before its process exits. */
const FATAL_MESSAGES = [
  'unhandled rejection',
  'uncaught exception',
  'the instance cannot start',
  'the instance cannot go on',
];

/**
 * Returns the error that ended the process, with its source line if Node printed one, or undefined if the log has none.
 */
export function lastWords(log: string, exitCode?: number): string | undefined {
  const error = fatalEntry(log) ?? log.match(/^\w*Error(?: \[\w+\])?: .*$/gm)?.at(-1);
  // An instance rejects its options before it has a logger, so that line is not JSON.
  if (error === undefined && exitCode === BAD_OPTION_EXIT_CODE)
    return log.match(/^[^{\s].*$/gm)?.at(-1);
  const [, place] = [...log.matchAll(/^file:\/\/(.+:\d+)$/gm)].at(-1) ?? [];
  return place === undefined || error === undefined ? error : `${place}: ${error}`;
}

function fatalEntry(log: string): string | undefined {
  const entry = entriesIn(log, FATAL_MESSAGES).at(-1);
  if (entry === undefined) return undefined;
  const [type, message] = [textAt(entry, 'error', 'type'), textAt(entry, 'error', 'message')];
  const error =
    type === '' ? JSON.stringify(valueAt(entry, 'error') ?? null) : `${type}: ${message}`;
  return `${error} (${textAt(entry, 'msg')})`;
}

export interface Crash {
  /** The cause of the crash, worded so that it is identical for all pods that exit with the same error. */
  readonly cause: string;
  readonly text: string;
}

/** Identifies the pod's last crash; undefined if it has had none since `began` (ISO 8601). */
export function crashIdOf(pod: unknown, began: string): string | undefined {
  const [status] = listAt(pod, 'status', 'containerStatuses');
  const ended = valueAt(status, 'lastState', 'terminated');
  const finishedAt = textAt(ended, 'finishedAt');
  if ((numberAt(ended, 'exitCode') ?? 0) === 0 || finishedAt < began) return undefined;
  return `${textAt(pod, 'metadata', 'uid')} ${finishedAt}`;
}

/** Describes the last crash of a pod that has had one. */
export function describeCrash(pod: unknown, logs: string): Crash {
  const [status] = listAt(pod, 'status', 'containerStatuses');
  const isRestarted = valueAt(status, 'state', 'waiting') === undefined;
  const file = logFileOf(pod, logs, isRestarted ? '.previous.log' : '.log');
  const exitCode = numberAt(status, 'lastState', 'terminated', 'exitCode') ?? 0;
  const cause = (lastWords(readLog(file), exitCode) ?? `exit code ${exitCode}`).replace(/\.$/, '');
  return {
    cause,
    text: `${textAt(pod, 'metadata', 'name')} has exited: ${cause}. Its log: ${relative(file)}.`,
  };
}

/** Describes the crash of the first pod that has not recovered from one. */
export function failureIn(pods: readonly unknown[], logs: string): Crash | undefined {
  const nowMs = Date.now();
  const failed = pods.find((pod) => failureOf(pod, nowMs) !== undefined);
  return failed === undefined ? undefined : describeCrash(failed, logs);
}
