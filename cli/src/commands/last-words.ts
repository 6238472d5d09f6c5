/** Why the process of a pod has ended: at first that is mostly an error in the application. */
import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { relative } from '../console.ts';
import { listAt, numberAt, textAt, valueAt } from '../embedded/api/json.ts';

/** A process that has just begun after an error may end as the one before. */
const TRIAL_MS = 10_000;

/** `ended`: its process has, with an error; `tried-again`: another one has just begun. */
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

/** The error with which Node ended, and the line of code where it can tell one; undefined where the log has none. */
export function lastWords(log: string): string | undefined {
  const error = log.match(/^\w*Error(?: \[\w+\])?: .*$/gm)?.at(-1);
  const [, place] = [...log.matchAll(/^file:\/\/(.+:\d+)$/gm)].at(-1) ?? [];
  return place === undefined || error === undefined ? error : `${place}: ${error}`;
}

export interface Failure {
  readonly text: string;
  /** The first end may have been bad luck. */
  readonly isRepeated: boolean;
}

/** Of the first pod whose process has ended with an error that its log tells. */
export function failureIn(pods: readonly unknown[], logs: string): Failure | undefined {
  const nowMs = Date.now();
  for (const pod of pods) {
    const failure = failureOf(pod, nowMs);
    if (failure === undefined) continue;
    const name = textAt(pod, 'metadata', 'name');
    const log = path.join(logs, textAt(pod, 'metadata', 'namespace'), name);
    const last = failure === 'ended' ? `${log}.log` : `${log}.previous.log`;
    const said = existsSync(last) ? lastWords(readFileSync(last, 'utf8')) : undefined;
    if (said === undefined) continue;
    const text = `${name} has ended: ${said.replace(/\.$/, '')}. Its log: ${relative(`${log}.log`)}.`;
    return { text, isRepeated: countEnds(pod) > 1 };
  }
  return undefined;
}

function countEnds(pod: unknown): number {
  const counts = listAt(pod, 'status', 'containerStatuses').map(
    (status) =>
      (numberAt(status, 'restartCount') ?? 0) +
      (valueAt(status, 'state', 'waiting') === undefined ? 0 : 1),
  );
  return Math.max(0, ...counts);
}
