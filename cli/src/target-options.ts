import { type Command, Option } from 'commander';

export const STATE_DIRECTORY = '.tonearm';

export const COOKIE_FILE_OPTION = [
  '--cookie-file <file>',
  "a file with the cookie (the cluster's shared secret), to log in as admin; default: the API token in $TONEARM_TOKEN, or else the cookie in $TONEARM_CLUSTER_COOKIE",
] as const;

export const CA_FILE_OPTION = [
  '--ca-file <file>',
  'the CA certificate to trust for an https:// URL; default: the file in $TONEARM_CA_FILE, or else the usual public CAs',
] as const;

const URL_TEXT =
  'the URL of any instance of the cluster, such as http://127.0.0.1:8081; default: the local cluster of `tonearm up` or `tonearm start`, which needs no credentials';

/** Help texts for a command on which the usual text of a shared option would be wrong. */
interface OptionTexts {
  readonly url?: string;
  readonly cookieFile?: string;
  readonly output?: string;
}

/** Adds the options that a command needs to reach an instance of a cluster, and `--output`. */
export function addTargetOptions(
  command: Command,
  stateOption: () => Option,
  texts: OptionTexts = {},
): Command {
  return addConnectionOptions(command, texts)
    .addOption(outputOption(texts.output))
    .addOption(stateOption());
}

/** Adds `--kubernetes`, and so makes this a command of the kubectl plugin too. The command must use `findTarget`. */
export function addKubernetesOption(command: Command): Command {
  return command.addOption(
    new Option(
      '--kubernetes <namespace/cluster>',
      'reach this cluster through kubectl, with the current kubeconfig context',
    ).conflicts(['url', 'cluster']),
  );
}

export function addConnectionOptions(command: Command, texts: OptionTexts = {}): Command {
  return command
    .option('--url <url>', texts.url ?? URL_TEXT)
    .option(COOKIE_FILE_OPTION[0], texts.cookieFile ?? COOKIE_FILE_OPTION[1])
    .option(...CA_FILE_OPTION)
    .option('--cluster <name>', 'the name of the cluster to use, if `tonearm up` runs several');
}

export function groupOption(): Option {
  return new Option(
    '--group <name>',
    'the vshard group (see Terms), if the cluster has several',
  ).default('default', 'the group named "default"');
}

export function outputOption(description = 'how to print the result'): Option {
  return new Option('-o, --output <format>', description)
    .choices(['table', 'json'])
    .default('table');
}

/** Adds the options that locate the instances of `tonearm start`. */
export function addApplicationOptions(command: Command): Command {
  return (
    command
      .option(
        '--name <application>',
        'the application whose `tonearm start` instances to use; default: the name in package.json',
      )
      .option(
        '--cfg <path>',
        'the YAML file that lists the instances of `tonearm start`, or a directory of such files; default: instances.yml',
      )
      .option(
        '--run-dir <dir>',
        'the directory in which `tonearm start` keeps PID files and sockets; default: tmp/run',
      )
      // cartridge-cli 1.x spelled this option with an underscore, so that spelling is accepted too.
      .addOption(new Option('--run_dir <dir>').hideHelp())
      .on('option:run_dir', (folder: string) => command.setOptionValue('runDir', folder))
  );
}

export function namesApplication(options: {
  readonly name?: string;
  readonly cfg?: string;
  readonly runDir?: string;
}): boolean {
  return (options.name ?? options.cfg ?? options.runDir) !== undefined;
}
