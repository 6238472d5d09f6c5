/**
 * Gives the plugin every `tonearm` command that has the option `--kubernetes`, with kubectl's options in its place. The
 * conditions of a Cluster print commands in this form.
 */
import type { Command } from 'commander';
import type { Console } from '../console.ts';
import { buildProgram } from '../program.ts';
import type { KubectlOptions } from './kubectl.ts';
import { addKubectlOptions, buildPlugin } from './program.ts';

interface Options extends KubectlOptions {
  readonly cluster?: string;
  readonly output?: string;
}

/** These options are the other ways to find a cluster. */
const REPLACED =
  /^--(url|cookie-file|ca-file|cluster|state|kubernetes|cfg|run.dir)\b|<application>/;
/** `check` runs the project in the current folder, and `status` is the plugin's own. */
const LEFT_OUT = ['check', 'status'];

/** Returns the plugin, and a console on which the advice of these commands names it too. `wanted` is as in `buildProgram`. */
export function openPlugin(
  plain: Console,
  wanted?: string,
): {
  readonly program: Command;
  readonly console: Console;
} {
  let reword = (text: string): string => text;
  const console: Console = {
    ...plain,
    line: (text = '') => plain.line(reword(text)),
    problem: (text) => plain.problem(reword(text)),
  };
  const program = buildPlugin(console);
  for (const command of buildProgram(console, wanted).commands) {
    if (LEFT_OUT.includes(command.name()) || !adapt(command, command.name())) continue;
    command.hook('preAction', async (_group, action) => {
      const options = action.opts<Options>();
      const { namespace, name } = await findCluster(options);
      action.setOptionValue('kubernetes', `${namespace}/${name}`);
      // The result of `call` is data in every format.
      if (options.output === 'json' || action.name() === 'call') return;
      const { withPluginCommands } = await import('@tonearm/runtime/internal');
      reword = (text) => withPluginCommands(text, namespace, name);
    });
    program.addCommand(command);
  }
  return { program, console };
}

/** Returns false if neither the command nor a subcommand can reach a cluster on Kubernetes. */
function adapt(command: Command, group: string): boolean {
  command.configureOutput({ writeOut: (text) => process.stdout.write(rewordHelp(text, group)) });
  // Commander has no method that removes a command or an option.
  Object.assign(command, { commands: command.commands.filter((one) => adapt(one, group)) });
  if (!command.options.some(({ long }) => long === '--kubernetes'))
    return command.commands.length > 0;
  Object.assign(command, { options: command.options.filter(({ flags }) => !REPLACED.test(flags)) });
  addKubectlOptions(command).option(
    '--cluster <name>',
    'the name of the cluster; default: the only cluster in the namespace',
  );
  return true;
}

function rewordHelp(text: string, group: string): string {
  return text
    .replaceAll(`  tonearm ${group}`, `  kubectl tonearm ${group}`)
    .replace(/--kubernetes (\w+)\//g, '-n $1 --cluster ');
}

async function findCluster(
  options: Options,
): Promise<{ readonly namespace: string; readonly name: string }> {
  const { findScope } = await import('./find-scope.ts');
  const { Kubectl } = await import('./kubectl.ts');
  return (await findScope(new Kubectl(options), options.cluster)).cluster.metadata;
}
