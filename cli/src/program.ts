/** Declares the `tonearm` command and its subcommands. */

import { readFileSync } from 'node:fs';
import { Command, Option } from 'commander';
import { addBackupCommands } from './commands/declarations/backup-commands.ts';
import { addCompletionCommands } from './commands/declarations/completion-commands.ts';
import { addConfigCommands } from './commands/declarations/config-commands.ts';
import { addConsoleCommands } from './commands/declarations/console-commands.ts';
import { addDatabaseUserCommands } from './commands/declarations/database-user-commands.ts';
import { addDeployCommand } from './commands/declarations/deploy-command.ts';
import { addFailoverCommands } from './commands/declarations/failover-commands.ts';
import { addHostCommands } from './commands/declarations/host-commands.ts';
import { addIntentCommands } from './commands/declarations/intent-commands.ts';
import { addJobCommands } from './commands/declarations/job-commands.ts';
import { addKeyCommands } from './commands/declarations/key-commands.ts';
import { addLocalClusterCommands } from './commands/declarations/local-cluster-commands.ts';
import { addLogCommands } from './commands/declarations/log-commands.ts';
import { addLoginCommands } from './commands/declarations/login-commands.ts';
import { addProjectCommands } from './commands/declarations/project-commands.ts';
import { addRebalanceCommands } from './commands/declarations/rebalance-commands.ts';
import { addRepairCommands } from './commands/declarations/repair-commands.ts';
import { addReplicaSetCommands } from './commands/declarations/replicaset-commands.ts';
import { addSchemaCommands } from './commands/declarations/schema-commands.ts';
import { addStreamCommands } from './commands/declarations/stream-commands.ts';
import { addSupportCommands } from './commands/declarations/support-commands.ts';
import { addTransferCommands } from './commands/declarations/transfer-commands.ts';
import { addUiCommands } from './commands/declarations/ui-commands.ts';
import { addUserCommands } from './commands/declarations/user-commands.ts';
import { addVerifyCommand } from './commands/declarations/verify-commands.ts';
import type { Console } from './console.ts';
import { addOverview } from './help-overview.ts';
import { HELP_FORMAT } from './help-text.ts';
import { STATE_DIRECTORY } from './target-options.ts';

// Each command imports its implementation lazily, because `tonearm kubeconfig` is used in shell prompts and scripts,
// and must start quickly.

function readVersion(): string {
  const file = readFileSync(new URL('../package.json', import.meta.url), 'utf8');
  return (JSON.parse(file) as { readonly version: string }).version;
}

function stateOption(): Option {
  return new Option(
    '--state <dir>',
    'the state directory of `tonearm up`, which identifies a local cluster and holds its data and logs',
  ).default(STATE_DIRECTORY);
}

const DECLARATIONS: readonly ((program: Command, console: Console, state: () => Option) => void)[] =
  [
    addProjectCommands,
    addDeployCommand,
    addLocalClusterCommands,
    addHostCommands,
    addReplicaSetCommands,
    addConsoleCommands,
    addFailoverCommands,
    addRebalanceCommands,
    addRepairCommands,
    addVerifyCommand,
    addSupportCommands,
    addSchemaCommands,
    addTransferCommands,
    addKeyCommands,
    addIntentCommands,
    addJobCommands,
    addStreamCommands,
    addConfigCommands,
    addUiCommands,
    addUserCommands,
    addLoginCommands,
    addBackupCommands,
    addDatabaseUserCommands,
    addLogCommands,
  ];

/** If `wanted` names a command, the program may lack the others, because declaring them all takes time. */
export function buildProgram(console: Console, wanted?: string): Command {
  const program = new Command('tonearm')
    .description(
      'Tonearm is a sharded, replicated database that runs your TypeScript application inside its server processes.',
    )
    .version(readVersion())
    .showHelpAfterError('Run with --help for usage.')
    .exitOverride()
    .configureHelp(HELP_FORMAT);
  for (const declare of DECLARATIONS) {
    declare(program, console, stateOption);
    if (program.commands.some((command) => command.name() === wanted)) return program;
  }
  addCompletionCommands(program, console, 'tonearm', async (argument) => {
    if (!argument.startsWith('instance')) return [];
    const { instanceNamesOf, openApplication } = await import('./hosts/application.ts');
    return instanceNamesOf(openApplication({}));
  });
  addOverview(program);
  return program;
}
