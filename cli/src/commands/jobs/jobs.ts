/** Implements `tonearm job`. */
import {
  adminRequest,
  type ChangedJobs,
  type JobPage,
  type JobState,
  type JobsOverview,
  jobStates,
} from '@tonearm/runtime/internal/contract';
import { CommandError } from '../../command-error.ts';
import { callAdmin, Refusal } from '../../connection/admin-client.ts';
import { type AdminTarget, findTarget } from '../../connection/admin-target.ts';
import { type Console, notify } from '../../console.ts';
import { columns, printable } from '../../terminal/columns.ts';
import { confirm } from '../../terminal/confirm.ts';
import type { OutputOptions } from '../users.ts';
import { age, explainPause, type PauseCommand, pausing, print, requireComplete } from './shared.ts';

export interface ListOptions extends OutputOptions {
  readonly status?: JobState;
  readonly limit?: number;
  readonly after?: string;
  readonly stacks?: boolean;
}

export interface ChangeOptions extends OutputOptions {
  readonly id?: string;
  readonly status?: JobState;
  readonly force?: boolean;
  readonly yes?: boolean;
}

type NamedJobs = JobsOverview['jobs'][number];
type Totals = Pick<ChangedJobs, 'changed' | 'skipped'>;
type Cancel = (more: {
  after?: string | undefined;
  dryRun?: boolean;
  ids?: string[];
}) => Promise<ChangedJobs>;

const USAGE = 2;
const CELL_LENGTH_MAX = 80;

export const pauseJobs: PauseCommand = pausing('job');

export async function listJobs(
  name: string | undefined,
  options: ListOptions,
  console: Console,
): Promise<void> {
  rejectStatusAsDirectory(options);
  const { status, limit: first, after, stacks } = options;
  if (name === undefined) {
    if ((status ?? first ?? after ?? stacks) !== undefined)
      throw new CommandError(
        '--status, --limit, --after and --stacks need the name of a job',
        USAGE,
      );
    const overview = await callAdmin(
      await findTarget(options, process.env),
      adminRequest('getJobs'),
    );
    print(overview, renderCounts(overview), options, console);
    requireComplete(overview);
    return;
  }
  const target = await findTarget(options, process.env);
  const state = status ?? 'dead';
  const page = await callAdmin(target, adminRequest('listJobs', name, { state, first, after }));
  const where = page.missing.length === 0 ? '' : ' on the replica sets that responded';
  const lines = [
    ...(page.jobs.length === 0 ? [`No "${name}" job is ${state}${where}.`] : renderPage(page)),
    ...(await progressOf(target, name, options)),
  ];
  print(page, stacks === true ? [...lines, ...renderStacks(page)] : lines, options, console);
  requireComplete(page);
}

/** Without `--status`, the list has only dead jobs, so it also shows how far the unfinished ones with `forEach` are. */
async function progressOf(
  target: AdminTarget,
  name: string,
  { status, after, output }: ListOptions,
): Promise<readonly string[]> {
  if ((status ?? after) !== undefined || output === 'json') return [];
  const overview = await callAdmin(target, adminRequest('getJobs'));
  return renderProgress(overview.jobs.filter((one) => one.name === name));
}

export async function retryJobs(
  name: string | undefined,
  options: ChangeOptions,
  console: Console,
): Promise<void> {
  requireOneSelection(name, options);
  const target = await findTarget(options, process.env);
  const retry = (after?: string): Promise<ChangedJobs> =>
    callAdmin(target, adminRequest('retryJobs', { id: options.id, name, after }));
  const found = name === undefined ? undefined : await findJobs(target, name);
  const totals = await changeAll(retry, found?.counts.dead ?? 1);
  const paused =
    found?.pausedBy == null ? [] : ['They are paused, and start when you resume them.'];
  print(totals, [`Retried ${jobs(totals.changed)}.`, ...paused], options, console);
  if (totals.skipped > 0)
    notify(
      `${jobs(totals.skipped)} had changed meanwhile, or had been compensated and cannot run again.`,
    );
}

export async function cancelJobs(
  name: string | undefined,
  options: ChangeOptions,
  console: Console,
): Promise<void> {
  requireOneSelection(name, options);
  const { id, status: state, force } = options;
  if (name !== undefined && state === undefined)
    throw new CommandError(
      'say which jobs to delete, as in --status dead, or give one job with --id instead of the name',
      USAGE,
    );
  const target = await findTarget(options, process.env);
  const count =
    name === undefined || state === undefined ? 1 : (await findJobs(target, name)).counts[state];
  const cancel: Cancel = (more) =>
    callAdmin(target, adminRequest('cancelJobs', { id, name, state, force, ...more }));
  const totals =
    name === undefined || options.yes === true
      ? await changeAll((after) => cancel({ after }), count)
      : await cancelConfirmed(cancel, count, `${state} "${name}"`);
  print(totals, [`Deleted ${jobs(totals.changed)}.`], options, console);
  if (totals.skipped > 0)
    throw new CommandError(
      `${jobs(totals.skipped)} could not be deleted, because an attempt has started or the job has ended. --force also deletes started jobs.`,
    );
}

/** Finds up to about `count` jobs, asks, and deletes only those, however many arrive while the user decides. */
async function cancelConfirmed(cancel: Cancel, count: number, what: string): Promise<Totals> {
  const pages: string[][] = [];
  let found = 0;
  let after: string | undefined;
  while (found < count) {
    const { ids = [], next } = await cancel({ after, dryRun: true }).catch(explainOldInstance);
    pages.push(ids);
    found += ids.length;
    if (next === null) break;
    after = next;
  }
  if (found > 0) await confirm(`This deletes the ${what} jobs. There are ${found} now.`, 'delete');
  const totals = { changed: 0, skipped: 0 };
  for (const ids of pages) {
    const { changed, skipped } = await cancel({ ids });
    totals.changed += changed;
    totals.skipped += skipped;
  }
  return totals;
}

function explainOldInstance(error: unknown): never {
  if (!(error instanceof Refusal && error.message.includes('dryRun'))) throw error;
  throw new CommandError(
    'the instance runs a version that cannot delete only the jobs that you confirm: pass --yes to delete all that it finds',
    USAGE,
  );
}

/**
 * Repeats a request that changes one page of jobs. It stops after `count` jobs, which is the number at the start, because
 * it would otherwise never end while new jobs arrive or retried ones die again.
 */
async function changeAll(
  changePage: (after?: string) => Promise<ChangedJobs>,
  count: number,
): Promise<Totals> {
  const totals = { changed: 0, skipped: 0 };
  let after: string | undefined;
  while (totals.changed + totals.skipped < count) {
    if (after !== undefined) notify(`${totals.changed} of ${count} jobs are done.`);
    const { changed, skipped, next } = await changePage(after);
    totals.changed += changed;
    totals.skipped += skipped;
    if (next === null) break;
    after = next;
  }
  return totals;
}

async function findJobs(target: AdminTarget, name: string): Promise<NamedJobs> {
  const overview = await callAdmin(target, adminRequest('getJobs'));
  const silent = overview.missing.map((set) => set.name).join(', ');
  if (silent !== '')
    throw new CommandError(
      `no job was changed, because ${silent} did not respond: try again later, or change single jobs with --id`,
    );
  const found = overview.jobs.find((one) => one.name === name);
  if (found !== undefined) return found;
  throw new CommandError(
    `no job named "${name}" is defined or stored: "tonearm job list" shows the names`,
  );
}

function requireOneSelection(name: string | undefined, options: ChangeOptions): void {
  rejectStatusAsDirectory(options);
  if ((name === undefined) === (options.id === undefined))
    throw new CommandError('give either the name of the jobs, or one job with --id', USAGE);
}

/** The admin API calls a job's status `state`, but `--state` names a directory, and is ignored together with `--url`. */
function rejectStatusAsDirectory({ state }: OutputOptions): void {
  if (jobStates.some((one) => one === state))
    throw new CommandError(
      `--state names the directory of "tonearm up": did you mean --status ${state}?`,
      USAGE,
    );
}

function renderCounts({ pausedBy, jobs: all }: JobsOverview): readonly string[] {
  if (all.length === 0) return ['The application has no jobs.'];
  const table = columns(
    ['NAME', 'KIND', ...jobStates.map((state) => state.toUpperCase()), 'OLDEST READY', 'PAUSED'],
    all.map(({ name, kind, counts, oldestReadyMs, pausedBy: paused }) => [
      name,
      kind ?? 'not in the code',
      ...jobStates.map((state) => String(counts[state])),
      counts.ready === 0 ? '-' : age(oldestReadyMs),
      paused === null ? 'no' : 'yes',
    ]),
  );
  return [...table, ...renderProgress(all), ...explainPause('job', pausedBy)];
}

function renderProgress(all: readonly NamedJobs[]): readonly string[] {
  const lines = all.flatMap(({ name, forEach = '-', pausedBy, progress = [] }) =>
    progress.map(({ id, state, rows, percent }) => {
      const status = pausedBy !== null && state === 'ready' ? 'paused' : state;
      return [name, id, status, forEach, String(rows), `${percent}%`];
    }),
  );
  if (lines.length === 0) return [];
  return [
    '',
    ...columns(['NAME', 'ID', 'STATUS', 'FOR EACH', 'ROWS VISITED', 'BUCKETS DONE'], lines),
  ];
}

function renderPage({ jobs: all, next }: JobPage): readonly string[] {
  const hasProgress = all.some(({ progress }) => progress !== undefined);
  const table = columns(
    ['ID', 'DUE', ...(hasProgress ? ['PROGRESS'] : []), 'FAILURES', 'INPUT', 'ERROR'],
    all.map(({ id, dueAt, progress, failures, input, error }) => [
      id,
      dueAt,
      ...(hasProgress ? [progress ? `${progress.rows} rows, ${progress.percent}%` : '-'] : []),
      String(failures),
      shorten(JSON.stringify(input)),
      error ?? '-',
    ]),
  );
  return next === null ? table : [...table, `There are more. Continue with --after=${next}`];
}

function renderStacks({ jobs: all }: JobPage): readonly string[] {
  return all.flatMap(({ id, stack }) =>
    stack == null ? [] : ['', `${id}:`, ...stack.split('\n').map((line) => `  ${printable(line)}`)],
  );
}

function shorten(text: string): string {
  return text.length > CELL_LENGTH_MAX ? `${text.slice(0, CELL_LENGTH_MAX - 1)}…` : text;
}

function jobs(count: number): string {
  return `${count} ${count === 1 ? 'job' : 'jobs'}`;
}
