/** Declares `tonearm job`. Its actions are imported when they run. */
import { type Command, InvalidArgumentError, Option } from 'commander';
import type { Console } from '../../console.ts';
import { addKubernetesOption, addTargetOptions } from '../../target-options.ts';
import type { ChangeOptions, ListOptions } from '../jobs/jobs.ts';
import type { OutputOptions } from '../users.ts';

const actions = (): Promise<typeof import('../jobs/jobs.ts')> => import('../jobs/jobs.ts');

/** This repeats `jobStates`, because importing the runtime here would slow the start of every command. */
export const STATUSES = ['delayed', 'ready', 'blocked', 'running', 'dead'] as const;

export function addJobCommands(
  program: Command,
  console: Console,
  stateOption: () => Option,
): void {
  const job = program
    .command('job')
    .description('show and control the background jobs that the application has enqueued')
    .addHelpText('after', EXAMPLES)
    .addHelpText('afterAll', STATUS_HELP);
  const add = (name: string, description: string): Command =>
    addKubernetesOption(addTargetOptions(job.command(name).description(description), stateOption));
  const status = (description: string): Option =>
    new Option('--status <status>', description).choices(STATUSES);

  add('list', 'count the jobs of each name, or list the jobs of one name with their errors')
    .argument('[name]', 'list the jobs of this name; default: count the jobs of all names')
    .addOption(status('with a name: list the jobs that have this status; default: dead'))
    .option('--limit <count>', 'with a name: list at most this many; default: 100', parseLimit)
    .option('--after <position>', 'with a name: continue where an earlier list ended')
    .option('--stacks', 'with a name: also print the stack of each dead job')
    .action(async (name: string | undefined, options: ListOptions) =>
      (await actions()).listJobs(name, options, console),
    );
  add('retry', 'run all dead jobs of a name again, or run one dead or delayed job now')
    .argument('[name]', 'retry the dead jobs of this name')
    .option('--id <id>', 'retry only this job, in place of a name')
    .action(async (name: string | undefined, options: ChangeOptions) =>
      (await actions()).retryJobs(name, options, console),
    );
  add('cancel', 'delete one job, or all jobs of a name that have one status')
    .argument('[name]', 'delete the jobs of this name; requires --status')
    .option('--id <id>', 'delete only this job, in place of a name')
    .addOption(status('with a name: delete the jobs that have this status').conflicts('id'))
    .option('--force', 'also delete jobs that have started, although they may still take effect')
    .option('--yes', 'with a name: do not ask for confirmation')
    .action(async (name: string | undefined, options: ChangeOptions) =>
      (await actions()).cancelJobs(name, options, console),
    );
  add('pause', 'stop starting jobs; running jobs finish, and new ones can still be enqueued')
    .argument('[name]', 'only the jobs of this name; default: all jobs')
    .action(async (name: string | undefined, options: OutputOptions) =>
      (await actions()).pauseJobs(true, name, options, console),
    );
  add('resume', 'start jobs again after a pause, or jobs and expiry after a restore')
    .argument(
      '[name]',
      'only the jobs of this name; default: all jobs, except those that were paused by name',
    )
    .action(async (name: string | undefined, options: OutputOptions) =>
      (await actions()).pauseJobs(false, name, options, console),
    );
}

function parseLimit(text: string): number {
  if (/^[1-9]\d*$/.test(text) && Number(text) <= 1000) return Number(text);
  throw new InvalidArgumentError('The limit must be an integer from 1 to 1000.');
}

const STATUS_HELP = `
Statuses:
  delayed  waits for its time, or for its next attempt
  ready    is due, and waits to be started
  blocked  waits for an earlier job that it is ordered behind
  running  has been started
  dead     has failed for the last time, and stays until you retry or cancel it`;

const EXAMPLES = `
Examples:
  # Count the jobs of each name, and show the progress of those with forEach.
  tonearm job list
  # Show why confirm-order jobs have died, and run them again.
  tonearm job list confirm-order
  tonearm job retry confirm-order
  # Delete them instead.
  tonearm job cancel confirm-order --status dead
  # Start no confirm-order job while the mail server is down.
  tonearm job pause confirm-order
  tonearm job resume confirm-order`;
