/**
 * The `tonearm` command. Exit codes: 0 it did what was asked; 1 it could not, and said why; 2 it was asked wrongly.
 */

import { readFileSync } from 'node:fs';
import { requireUnix } from '@tonearm/runtime/platform';
import { Command, Option } from 'commander';
import { addBackupCommands } from './backup-commands.ts';
import type { DownOptions } from './commands/down.ts';
import type { DumpOptions, VerifyOptions } from './commands/log.ts';
import type { StatusOptions } from './commands/status.ts';
import type { UpOptions } from './commands/up.ts';
import { shareCompileCache } from './compile-cache.ts';
import { addCompletionCommands } from './completion-commands.ts';
import { addConfigCommands } from './config-commands.ts';
import { openConsole } from './console.ts';
import { addConsoleCommands } from './console-commands.ts';
import { addDatabaseUserCommands } from './database-user-commands.ts';
import { addFailoverCommands } from './failover-commands.ts';
import { addHostCommands, addSelection } from './host-commands.ts';
import { addProjectCommands } from './project-commands.ts';
import { addRebalanceCommands } from './rebalance-commands.ts';
import { addRepairCommands } from './repair-commands.ts';
import { addReplicaSetCommands } from './replicaset-commands.ts';
import { runProgram } from './run-program.ts';
import { addSchemaCommands } from './schema-commands.ts';
import { STATE_DIRECTORY } from './target-options.ts';
import { addTransferCommands } from './transfer-commands.ts';
import { addUiCommands } from './ui-commands.ts';
import { addUserCommands } from './user-commands.ts';

// Each command brings its own imports: `tonearm kubeconfig` stands in prompts and scripts, and must be quick.

const console = openConsole();

function readVersion(): string {
  const file = readFileSync(new URL('../package.json', import.meta.url), 'utf8');
  return (JSON.parse(file) as { readonly version: string }).version;
}

function stateOption(): Option {
  return new Option('--state <dir>', 'where data, logs and objects are kept').default(
    STATE_DIRECTORY,
  );
}

function buildProgram(): Command {
  const program = new Command('tonearm')
    .description('Clusters of TypeScript applications, on a laptop without Kubernetes.')
    .version(readVersion())
    .showHelpAfterError('Use --help to see what is possible.')
    .exitOverride()
    .addHelpText('after', EXAMPLES);
  addProjectCommands(program, console, stateOption);
  program
    .command('up')
    .description(
      'run clusters here, with an embedded Kubernetes; Ctrl-C stops them, the data stays',
    )
    .option('-f, --file <file...>', 'manifests to apply; left out: cluster.yaml, else the example')
    .option('--app <dir>', 'the application behind the image; left out: the folder of the manifest')
    .option('-n, --namespace <name>', 'where manifests without a namespace go', 'default')
    .addOption(new Option('--stateboard', 'keep leadership in the stateboard').conflicts('etcd'))
    .option('--etcd', 'keep leadership in an etcd, which must be installed')
    .option(
      '--restore <place>',
      'start a new cluster from a backup: a directory, or s3://BUCKET/PATH',
    )
    .option('--restore-time <time>', 'such as 2026-01-31T14:05:00Z; default: the latest point')
    .option('--restore-backup <id>', 'this backup; without --restore-time, as it was taken')
    .option('--restore-cluster <name>', 'the name or UUID of the source, if there are several')
    .option('-w, --watch', 'reload roles when code is saved, and apply the manifest when it is')
    .addOption(stateOption())
    .action(async (options: UpOptions) => {
      requireUnix();
      const { isEmpty } = shareCompileCache(process.env);
      const { warmUpInstances } = await import('./embedded/warm-up.ts');
      const prepared = isEmpty ? warmUpInstances() : Promise.resolve();
      const { runUp } = await import('./commands/up.ts');
      await runUp(options, console, prepared);
    });
  program
    .command('down')
    .description('stop what `tonearm up` runs')
    .option('--purge', 'delete the data as well')
    .addOption(stateOption())
    .action(async (options: DownOptions) => {
      const { runDown } = await import('./commands/down.ts');
      await runDown(options, console);
    });
  program
    .command('kubeconfig')
    .description('print the path of the kubeconfig file')
    .addOption(stateOption())
    .action(async (options: { readonly state: string }) => {
      const { printKubeconfig } = await import('./commands/kubeconfig.ts');
      printKubeconfig(options, console);
    });
  addSelection(program.command('status'))
    .description(
      'show the clusters and pods of `tonearm up`, or else the instances of `tonearm start`',
    )
    .addOption(new Option('-o, --output <form>', 'how').choices(['table', 'json']).default('table'))
    .addOption(stateOption())
    .action(async (names: readonly string[], options: StatusOptions) => {
      const { printStatus } = await import('./commands/status.ts');
      await printStatus(names, options, console);
    });
  addHostCommands(program, console);
  addReplicaSetCommands(program, console, stateOption);
  addConsoleCommands(program, console, stateOption);
  addFailoverCommands(program, console, stateOption);
  addRebalanceCommands(program, console, stateOption);
  addRepairCommands(program, console, stateOption);
  addSchemaCommands(program, console, stateOption);
  addTransferCommands(program, console, stateOption);
  addConfigCommands(program, console, stateOption);
  addUiCommands(program, console, stateOption);
  addUserCommands(program, console, stateOption);
  addBackupCommands(program, console, stateOption);
  addDatabaseUserCommands(program, console, stateOption);
  addLogCommands(program);
  addCompletionCommands(program, console, 'tonearm', async (argument) => {
    if (!argument.startsWith('instance')) return [];
    const { instanceNamesOf, openApplication } = await import('./hosts/application.ts');
    return instanceNamesOf(openApplication({}));
  });
  return program;
}

function addLogCommands(program: Command): void {
  const log = program
    .command('log')
    .description('look into the data directory of an instance that does not run')
    .addHelpText('after', LOG_EXAMPLES);
  log
    .command('verify')
    .description('read every segment of the log and every snapshot, and say what is wrong')
    .argument('<dir>', 'the data directory')
    .addOption(new Option('-o, --output <form>', 'how').choices(['table', 'json']).default('table'))
    .action(async (directory: string, options: VerifyOptions) => {
      const { verifyLog } = await import('./commands/log.ts');
      await verifyLog(directory, options, console);
    });
  log
    .command('dump')
    .description('print the rows of the log')
    .argument('<dir>', 'the data directory')
    .option('--from <sequence>', 'the first row', '1')
    .option('--to <sequence>', 'the last row')
    .addOption(new Option('-o, --output <form>', 'how').choices(['lines', 'json']).default('lines'))
    .action(async (directory: string, options: DumpOptions) => {
      const { dumpRows } = await import('./commands/log.ts');
      await dumpRows(directory, options, console);
    });
  log
    .command('reseed')
    .description('let an instance lay its rows aside at its next start, and get a copy')
    .argument('<dir>', 'the data directory')
    .action(async (directory: string) => {
      const { reseedData } = await import('./commands/log.ts');
      await reseedData(directory, console);
    });
}

const LOG_EXAMPLES = `
Examples:
  tonearm log verify ./data                       is all there, and does it fit together?
  tonearm log dump ./data --from 100 --to 120     these rows
  tonearm log dump ./data --output json | jq .    one object a line
  tonearm log reseed ./data                       when the instance does not start any more

For the output of instances, see "tonearm logs".`;

const EXAMPLES = `
Examples:
  tonearm create shop                     make a new project
  tonearm up --watch                      run it, and reload roles when a file is saved
  tonearm up                              run the cluster of ./cluster.yaml, or the example
  tonearm up -f shop.yaml --app ./shop    run another application
  export KUBECONFIG="$(tonearm kubeconfig)"
  kubectl get tcl,trs,pods                then use kubectl as on any Kubernetes
  tonearm failover status                 who leads, and what is wrong
  tonearm rebalance status                where the buckets are, and where they go
  tonearm start -d                        or run instances.yml, as cartridge-cli does
  tonearm down --purge                    stop, and delete the data`;

await runProgram(buildProgram(), console);
