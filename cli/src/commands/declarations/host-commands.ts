/** Declares `tonearm start`, `stop`, `logs` and `clean`. Their actions are imported when they run. */
import { type Command, InvalidArgumentError, Option } from 'commander';
import type { Console } from '../../console.ts';
import type { LifecycleOptions, StopOptions } from '../../hosts/lifecycle.ts';
import type { LogsOptions } from '../../hosts/logs.ts';
import type { StartOptions } from '../../hosts/start.ts';
import { addApplicationOptions, outputOption } from '../../target-options.ts';

const TIMEOUT_MS = 60_000;
const UNITS_MS: Readonly<Record<string, number>> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000 };
const logDir = [
  '--log-dir <dir>',
  "the directory for the instances' logs; default: tmp/log",
] as const;
const noPrefix = ['--no-log-prefix', 'do not prefix each line with the instance name'] as const;

export function addHostCommands(program: Command, console: Console): void {
  const add = (name: string, description: string, examples: string): Command =>
    addSelection(program.command(name).description(description)).addHelpText(
      'after',
      `\nExamples:${examples}`,
    );
  const dataDir = [
    '--data-dir <dir>',
    "the directory for the instances' data; default: tmp/data",
  ] as const;
  const start: Command = add(
    'start',
    'start the instances that instances.yml lists as processes on this host, without Kubernetes',
    START_EXAMPLES,
  )
    .option(
      '-d, --daemonize',
      'run in the background, and return once the instances are ready; default: print their logs until Ctrl-C stops them',
    )
    .addOption(new Option('--foreground').conflicts('daemonize').hideHelp())
    .addOption(waitOption('with -d: kill an instance that is not ready within this time', 1))
    .option(
      '--script <file>',
      "the application's entry file; default: the first that exists of main.ts, main.js, src/main.ts and dist/main.js",
    )
    .option(
      '--apps-path <dir>',
      'the directory of installed applications; an application named APP is run from <dir>/APP if the current directory does not have it; default: /usr/share/tonearm',
    )
    .addOption(new Option('--apps_path <dir>').hideHelp())
    .on('option:apps_path', (folder: string) => start.setOptionValue('appsPath', folder))
    .option(...dataDir)
    .option(...logDir)
    .option(...noPrefix)
    .option(
      '--allow-unknown',
      'start even if an option name or a section name in instances.yml looks like a misspelling of a known one',
    )
    .addOption(outputOption())
    .action(async (names: readonly string[], options: StartOptions) => {
      const { startInstances } = await import('../../hosts/start.ts');
      await startInstances(names, options, console);
    });
  add(
    'stop',
    'stop instances that were started by `tonearm start`',
    '\n  # Stop all instances.\n  tonearm stop\n  # Kill the instance named s1-master.\n  tonearm stop s1-master --force',
  )
    .option('-f, --force', 'kill the instances instead of shutting them down gracefully')
    .addOption(timeoutOption('fail if the instances have not stopped within this time'))
    .addOption(outputOption())
    .action(async (names: readonly string[], options: StopOptions) => {
      const { stopInstances } = await import('../../hosts/lifecycle.ts');
      await stopInstances(names, options, console);
    });
  addLogsAction(
    add(
      'logs',
      'print the logs of instances that were started by `tonearm up` or `tonearm start`',
      LOGS_EXAMPLES,
    ),
    console,
  );
  add(
    'clean',
    'permanently delete the data and logs of stopped `tonearm start` instances',
    '\n  # Stop all instances, and delete their data and logs.\n  tonearm stop && tonearm clean',
  )
    .option(...dataDir)
    .option(...logDir)
    .addOption(outputOption())
    .action(async (names: readonly string[], options: LifecycleOptions) => {
      const { cleanInstances } = await import('../../hosts/lifecycle.ts');
      await cleanInstances(names, options, console);
    });
}

/** Adds the options and the action that are common to `tonearm logs` and `tonearm log show`. */
export function addLogsAction(command: Command, console: Console): void {
  command
    .option('-f, --follow', 'keep printing new lines')
    .option(
      '-n, --lines <count>',
      'the number of recent lines to show for each instance',
      parseCount,
      15,
    )
    .option(...logDir)
    .option(
      '--state <dir>',
      'the state directory of `tonearm up`, whose pods you select by a part of their names, such as storage; default: .tonearm, if `tonearm up` is running there or `tonearm start` has no logs',
    )
    .option(...noPrefix)
    .action(async (names: readonly string[], options: LogsOptions) => {
      const { printLogs } = await import('../../hosts/logs.ts');
      await printLogs(names, options, console);
    });
}

/** Adds the arguments that select which processes of an application a command acts on. */
export function addSelection(command: Command): Command {
  for (const flag of ['verbose', 'quiet', 'debug']) {
    command.addOption(new Option(`--${flag}`).hideHelp()).on(`option:${flag}`, () => {
      process.stderr.write(`tonearm: cartridge-cli's --${flag} is ignored\n`);
    });
  }
  return addApplicationOptions(
    command.argument(
      '[instances...]',
      'the names of instances in instances.yml; for its section shop.router, write router or shop.router. The name of an application, such as shop, selects all its instances; default: all instances',
    ),
  )
    .option(
      '--stateboard',
      'also include the application\'s stateboard, a substitute for etcd that records which instances are leaders; default: included if you name no instance and .tonearm.yml has "stateboard: true"',
    )
    .option('--stateboard-only', 'include only the stateboard, and no instances');
}

function timeoutOption(description: string): Option {
  return new Option('--timeout <duration>', `${description}, such as 30s or 2m; 0 means no limit`)
    .argParser(parseDuration)
    .default(TIMEOUT_MS, '1m');
}

/** A `--timeout` whose default counts from the last progress in loading data. */
export function waitOption(description: string, minutes: number): Option {
  return timeoutOption(description).default(
    { withoutProgressMs: minutes * 60_000 },
    `${minutes}m without progress`,
  );
}

/** Parses `90`, `90s` or `1m30s` into milliseconds. */
function parseDuration(text: string): number {
  const part = /(\d+(?:\.\d+)?)(ms|s|m|h|$)/g;
  if (text === '' || text.replaceAll(part, '') !== '')
    throw new InvalidArgumentError('Use a duration such as 30s or 2m.');
  return [...text.matchAll(part)].reduce(
    (sum, [, count, unit = '']) => sum + Number(count) * (UNITS_MS[unit] ?? 1000),
    0,
  );
}

export function parseCount(text: string): number {
  if (/^\d{1,9}$/.test(text)) return Number(text);
  throw new InvalidArgumentError('Use an integer of 0 or more.');
}

const START_EXAMPLES = `
  # Start all instances in the background. Then form a cluster from them, and set up sharding.
  tonearm start -d
  tonearm replicasets setup --bootstrap-vshard
  # Run only the instances named router and s1-master, until Ctrl-C.
  tonearm start router s1-master
  # Start all instances of the application shop, whose code is installed in /opt/apps/shop.
  tonearm start shop -d --apps-path /opt/apps

The file .tonearm.yml can change the default of each path option, with a line such as "data-dir: /srv/data".`;

const LOGS_EXAMPLES = `
  # Follow the logs of all instances.
  tonearm logs -f
  # Print only the messages from the last 100 log lines of the instance named router.
  tonearm logs router -n 100 --no-log-prefix | jq .msg`;
