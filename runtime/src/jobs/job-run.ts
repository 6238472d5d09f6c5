/** Turns a delivered mutation job into a function that its storage can run, and describes the failure of such a run. */
import { AppError } from '../foundation/app-error.ts';
import { ClusterError } from '../foundation/errors.ts';
import type { ServedFunction } from '../functions/storage/function-runner.ts';
import type { AnyFunction, FunctionContext } from '../roles/api/define-function.ts';
import type { JobInfo } from '../roles/api/define-job.ts';
import type { AnyJob } from '../roles/api/defined-job.ts';
import type { RoleContext } from '../roles/api/role-context.ts';
import type { Transaction } from '../roles/api/transaction.ts';
import { wasStopped } from './core/failure.ts';
import type { Delivery, DeliveryFailure } from './core/messages.ts';
import type { JobCatalog } from './job-catalog.ts';
import { type Declared, loggedError, scrubbedFailure, type WorkHost } from './work-host.ts';

export interface RunnableJob extends Declared<AnyJob> {
  /** The input, upgraded to the version of this code. */
  readonly input: Uint8Array;
}

/** How a job with `forEach` differs from one with `by`. */
interface Adaptation {
  readonly by: () => unknown;
  readonly argumentsOf: (tx: Transaction, input: unknown, context: FunctionContext) => unknown[];
}

interface FailedRun extends Pick<JobInfo, 'id' | 'attempt'> {
  readonly name: string;
  readonly isAwaited: boolean;
  /** It precedes the text of the error. Default: none. */
  readonly prefix?: string;
}

/** Throws if this code must leave the job to other code. `space` is the one that the job visits, if it has `forEach`. */
export function runnableJob(
  catalog: JobCatalog,
  { name, input, mark = null }: Pick<Delivery, 'name' | 'input' | 'mark'>,
  space?: string,
): RunnableJob {
  const declared = catalog.find(name);
  if (declared?.definition.kind !== 'mutation' || declared.definition.forEach?.name !== space) {
    const kind = space === undefined ? '' : ` for each row of "${space}"`;
    const message = `The code on this storage has no mutation job "${name}"${kind}.`;
    throw new ClusterError('ROLE_FUNCTION_UNKNOWN', { message });
  }
  const reading = catalog.read({ name, input, mark }, true);
  if ('reason' in reading)
    throw new ClusterError('ROLE_FUNCTION_UNKNOWN', { message: reading.reason });
  return { role: declared.role, definition: declared.definition, input: reading.input };
}

export function servedJob(
  { role, definition: job }: RunnableJob,
  context: RoleContext,
  { id, attempt, enqueuedAt }: JobInfo,
  adaptation?: Adaptation,
): ServedFunction {
  const definition: AnyFunction = {
    ...job,
    ...(adaptation && { by: adaptation.by }),
    kind: 'mutation',
    run(tx, input, own) {
      const withJob = { ...own, job: { id, attempt, enqueuedAt } };
      const given = adaptation?.argumentsOf(tx, input, withJob) ?? [tx, input, withJob];
      const result = job.run?.(...(given as [never, unknown, never]));
      // Nobody receives the result, so it need not be encodable. A promise is passed on to be rejected.
      return result instanceof Promise ? result : null;
    },
  };
  const section = role.section ?? role.name;
  return { fn: `job "${job.name}"`, job: job.name, definition, section, context };
}

/** Also logs the failure. */
export function describeFailure(
  host: WorkHost,
  { logger }: RoleContext,
  { name, id, attempt, isAwaited, prefix = '' }: FailedRun,
  thrown: unknown,
): DeliveryFailure {
  const scrubbed = scrubbedFailure(host, thrown);
  const failure = { ...scrubbed, error: prefix + scrubbed.error };
  logger.warn({ job: name, id, attempt, error: loggedError(failure) }, 'a job failed');
  const harm = wasStopped(thrown, `job "${name}"`) ? 'stopped' : null;
  const code = isAwaited && thrown instanceof AppError && { errorCode: (thrown as AppError).code };
  return { ...failure, ...code, harm };
}
