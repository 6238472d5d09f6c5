/** Declares `tonearm stream`. Its actions are imported when they run. */
import type { Command, Option } from 'commander';
import type { Console } from '../../console.ts';
import { explainTerms } from '../../help-text.ts';
import { addKubernetesOption, addTargetOptions } from '../../target-options.ts';
import type { DropOptions } from '../jobs/streams.ts';
import type { OutputOptions } from '../users.ts';
import { addStreamTailCommand } from './stream-tail-command.ts';

const actions = (): Promise<typeof import('../jobs/streams.ts')> => import('../jobs/streams.ts');

export function addStreamCommands(
  program: Command,
  console: Console,
  stateOption: () => Option,
): void {
  const stream = program
    .command('stream')
    .description(
      'show and control change streams, which deliver every change of chosen tables to a consumer',
    )
    .addHelpText('after', EXAMPLES)
    .addHelpText('afterAll', explainTerms('backlog', 'space', 'replica set'));
  const add = (name: string, description: string): Command =>
    addKubernetesOption(
      addTargetOptions(stream.command(name).description(description), stateOption),
    );

  add(
    'list',
    'show the backlog of each stream, its age, and the error of a failing handler',
  ).action(async (options: OutputOptions) => (await actions()).listStreams(options, console));
  addStreamTailCommand(stream, console, stateOption);
  add('pause', 'stop delivering events; changes are still captured, so the backlog grows')
    .argument('[name]', 'the stream; default: all streams')
    .action(async (name: string | undefined, options: OutputOptions) =>
      (await actions()).pauseStreams(true, name, options, console),
    );
  add('resume', 'deliver events again, after a pause or a restore from a backup')
    .argument('[name]', 'the stream; default: all streams, except those that were paused by name')
    .action(async (name: string | undefined, options: OutputOptions) =>
      (await actions()).pauseStreams(false, name, options, console),
    );
  add(
    'drop',
    'delete a stream and its undelivered events; if the application still defines it, it starts again',
  )
    .argument('<name>', 'the stream')
    .option('--yes', 'do not ask for confirmation')
    .action(async (name: string, options: DropOptions) =>
      (await actions()).dropStream(name, options, console),
    );
}

const EXAMPLES = `
Examples:
  # Show the backlog of each stream.
  tonearm stream list
  # Stop delivering the events of the stream search, and continue later.
  tonearm stream pause search
  tonearm stream resume search
  # Delete a stream that the application no longer defines.
  tonearm stream drop old-search`;
