/** Declares `tonearm config` and `tonearm events`. Their actions are imported when they run. */
import { type Command, InvalidArgumentError, Option } from 'commander';
import { type Console, renderTable } from '../../console.ts';
import { addKubernetesOption, addTargetOptions } from '../../target-options.ts';
import type { ApplyOptions, ChangeOptions, GetOptions, OutputOptions } from '../config/config.ts';
import type { EventsOptions } from '../events.ts';
import { collectKinds, EVENT_GROUPS } from './event-kinds.ts';

const load = () => import('../config/config.ts');

export function addConfigCommands(
  program: Command,
  console: Console,
  stateOption: () => Option,
): void {
  const config = program
    .command('config')
    .description(
      "view and change the cluster config: the application's settings, as versioned files that all instances share",
    )
    .addHelpText('after', CONFIG_EXAMPLES);
  const add = (name: string, description: string): Command =>
    addTargetOptions(config.command(name).description(description), stateOption);
  const addChange = (name: string, description: string): Command =>
    add(name, description)
      .option('-m, --message <text>', 'the reason for the change, which is recorded in the history')
      .option('--dry-run', 'validate on every instance and show the diff, but change nothing');
  add('get', 'list the config files, print one, or download them all')
    .argument('[path]', 'the config file to print, such as limits.yml; default: list all files')
    .option('--dir <dir>', 'download the files into this directory instead of printing them')
    .option(
      '--at <version>',
      'read this version of the config, a number from "tonearm config history"; default: the active version',
      integer,
    )
    .option(
      '--show-secrets',
      'show the values that come from Kubernetes Secrets instead of masking them; needs admin permissions',
    )
    .action(async (path: string | undefined, options: GetOptions) =>
      (await load()).getConfig(path, options, console),
    );
  addChange('apply', 'add or replace files in the cluster config, which creates a new version')
    .argument(
      '[paths...]',
      'local files or directories to upload; without --dir, a file is stored under its base name (a/b.yml as b.yml), and the files of a directory under their paths inside it',
    )
    .option(
      '--dir <dir>',
      'the local directory that stands for the root of the config; with --dir config, the file config/mail/a.txt is stored as mail/a.txt',
    )
    .option('--remove <path...>', 'files to remove from the config')
    .option('--prune', 'also remove every config file that this command does not upload')
    .option(
      '--base <version>',
      "fail unless this is still the active version, so that nobody else's change is overwritten",
      integer,
    )
    .action(async (paths: string[], options: ApplyOptions) =>
      (await load()).applyConfig(paths, options, console),
    );
  add(
    'history',
    'list the recent versions of the config, with their author, time and message',
  ).action(async (options: OutputOptions) => (await load()).printHistory(options, console));
  add('diff', 'show what changed between two versions of the config')
    .argument(
      '[from]',
      'the older version number; default: the version before the active one',
      integer,
    )
    .argument('[to]', 'the newer version number; default: the active version', integer)
    .action(async (from: number | undefined, to: number | undefined, options: OutputOptions) =>
      (await load()).printDiff({ from, to }, options, console),
    );
  addChange('rollback', 'restore the files of an earlier version, which creates a new version')
    .argument('<version>', 'a version number from "tonearm config history"', integer)
    .action(async (version: number, options: ChangeOptions) =>
      (await load()).rollBack(version, options, console),
    );
  add(
    'reapply',
    "make instances fetch the latest config and apply it again, such as after the application failed to apply it; this runs the application's applyConfig hooks, and creates no new version",
  )
    .argument('[instances...]', 'names or UUIDs of instances; default: all enabled instances')
    .action(async (instances: string[], options: OutputOptions) =>
      (await load()).reapply(instances, options, console),
    );
  addKubernetesOption(addTargetOptions(program.command('events'), stateOption))
    .description(
      'show what has happened in the cluster, such as leader changes, crashes and the actions of users',
    )
    .option(
      '--kind <kinds>',
      'show only these kinds of events, separated by commas; give a full kind, such as leader.changed, or a category, such as leader; both are listed below',
      collectKinds,
    )
    .option(
      '--actor <name>',
      'show only events caused by this user; "operator" means the Kubernetes operator, and "system" the cluster itself',
    )
    .option('--space <name>', 'show only the audit entries that name this space')
    .option('--function <name>', 'show only the calls of this function, with or without its role')
    .option('--instance <name>', 'show only events on or about this instance')
    .option('--search <words>', 'show only events that contain all these words')
    .option(
      '--since <time>',
      'show only events since this ISO 8601 time, or from a recent period such as 30m, 12h or 7d',
    )
    .addOption(
      new Option('--key <key>', 'show only the audit entries of this sharding key').conflicts(
        'follow',
      ),
    )
    .option('--limit <count>', 'the number of recent events to show, up to 1000', integer, 50)
    .option('-f, --follow', 'keep printing new events')
    .addHelpText('after', EVENTS_EXAMPLES)
    .action(async (options: EventsOptions) => {
      const { printEvents } = await import('../events.ts');
      await printEvents(options, console);
    });
}

function integer(text: string): number {
  if (/^\d{1,15}$/.test(text)) return Number(text);
  throw new InvalidArgumentError('It must be a non-negative integer.');
}

const CONFIG_EXAMPLES = `
Examples:
  # Download all config files into ./config.
  tonearm config get --dir config
  # After editing them, check them and see the diff. Then apply them.
  tonearm config apply config --dry-run
  tonearm config apply config -m "raise limit"
  # Upload only one file, and store it as mail/welcome.txt.
  tonearm config apply config/mail/welcome.txt --dir config
  # List the versions, see what version 7 changed, and return to the files of version 6.
  tonearm config history
  tonearm config diff 6 7
  tonearm config rollback 6`;

const KIND_LINES = renderTable([
  ['CATEGORY', 'EVENTS', 'ABOUT'],
  ...EVENT_GROUPS.map(([category, events, about]) => [category, events.join(', '), about]),
]);

const EVENTS_EXAMPLES = `
Kinds of events, written as CATEGORY.EVENT:
${KIND_LINES.map((line) => `  ${line}`).join('\n')}

Examples:
  # Show the leader changes of the last 12 hours.
  tonearm events --kind leader --since 12h
  # Show what alice did.
  tonearm events --kind admin --actor alice
  # Show who read or changed customer 7.
  tonearm events --key 7
  # Keep printing events as they happen, as one JSON object per line.
  tonearm events --follow --output json`;
