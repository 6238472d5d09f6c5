/** The limits of live queries, and which errors a watch survives. */
import { ClusterError, obstacleOf } from '../../foundation/errors.ts';
import { didYouMean } from '../../foundation/suggest.ts';
import { isNotExecuted } from '../../net/core/execution-proof.ts';

export interface WatchLimits {
  readonly watches: number;
  /** The memory for the inputs and results of all watches. */
  readonly bytes: number;
}

export const KEYED_INTERVAL_MS = 50;
const QUERY_ALL_INTERVAL_MS = 1000;
const INPUT_BYTES_MAX = 16 * 1024;
const RESULT_BYTES_MAX = 1024 * 1024;
const OPTIONS = ['signal', 'onStale', 'group'];

/** Returns whether a watch goes on after this error, because the same query may succeed later. */
export function isSurvivable(error: ClusterError): boolean {
  return obstacleOf(error) !== undefined || isNotExecuted(error);
}

export function checkWatchOptions(options: object): void {
  if (typeof options === 'function') {
    const message = 'Only the browser client takes a callback. Read this watch with "for await".';
    throw new ClusterError('REQUEST_INVALID', { field: 'options', message });
  }
  const field = Object.keys(options).find((name) => !OPTIONS.includes(name));
  if (field === undefined) return;
  const message = `${field} is not an option of a watch${didYouMean(field, OPTIONS)}`;
  throw new ClusterError('REQUEST_INVALID', { field, message });
}

export function requireQuery(fn: string, kind: string): void {
  if (kind !== 'mutation') return;
  throw new ClusterError('REQUEST_INVALID', {
    message: `${fn} is a mutation, and only a query or a queryAll can be watched.`,
  });
}

/** Returns the shortest time between the beginnings of two runs of one query. */
export function intervalOf(definition: {
  readonly kind: string;
  readonly watchEveryMs?: number | undefined;
}): number {
  if (definition.kind !== 'queryAll') return KEYED_INTERVAL_MS;
  return definition.watchEveryMs ?? QUERY_ALL_INTERVAL_MS;
}

export function requireSmallInput(fn: string, bytes: number): void {
  if (bytes <= INPUT_BYTES_MAX) return;
  throw new ClusterError('REQUEST_INVALID', {
    field: 'input',
    message: `The input of a watch of ${fn} has ${bytes} bytes, and the limit is ${INPUT_BYTES_MAX}.`,
  });
}

export function requireSmallResult(fn: string, bytes: number): void {
  if (bytes <= RESULT_BYTES_MAX) return;
  throw new ClusterError('BUDGET_EXCEEDED', {
    message: `The result of ${fn} has ${bytes} bytes, and a watch allows ${RESULT_BYTES_MAX}. Return fewer rows, for example with "first".`,
  });
}

export function tooManyWatches({ watches }: WatchLimits): ClusterError {
  return new ClusterError('OVERLOADED', {
    message: `This instance has reached its limit of ${watches} watches. Raise watch_limit, or add routers.`,
  });
}

export function watchMemoryFull({ bytes }: WatchLimits): ClusterError {
  return new ClusterError('OVERLOADED', {
    message: `The watches of this instance have reached their limit of ${bytes} bytes, of which those of public functions may use half. Raise watch_memory, add routers, or return fewer rows.`,
  });
}
