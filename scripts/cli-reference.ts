/** Renders the `--help` of every command as one page, on which whatever many commands share stands once. */
import type { Command, Option } from 'commander';

/** An option is listed once if at least this many commands describe it in the same words. */
const COMMON_FROM = 5;
const TERMS = /\nTerms:(\n {2}.*)+/;

export interface CliReference {
  /** The common options, each with its flags and its description. */
  readonly common: readonly (readonly [flags: string, description: string])[];
  readonly sections: readonly string[];
}

export function describeProgram(program: Command): CliReference {
  const common = commonOptions(program);
  const sections = withSubcommands(program).flatMap((command) => [
    `## ${titleOf(command)}`,
    `\`\`\`text\n${helpOf(command, common)}\n\`\`\``,
  ]);
  return { common: [...common], sections };
}

function withSubcommands(command: Command): readonly Command[] {
  const listed = command.createHelp().visibleCommands(command);
  return [command, ...listed.filter((one) => one.name() !== 'help').flatMap(withSubcommands)];
}

function titleOf(command: Command): string {
  return command.parent === null ? command.name() : `${titleOf(command.parent)} ${command.name()}`;
}

/** Maps flags to their most frequent description. A command that describes them differently keeps its own text. */
function commonOptions(program: Command): ReadonlyMap<string, string> {
  const uses = withSubcommands(program).flatMap((command) => {
    const help = command.createHelp();
    return help
      .visibleOptions(command)
      .map((option) => [option.flags, help.optionDescription(option)] as const);
  });
  const groups = [...Map.groupBy(uses, (use) => use.join(' ')).values()];
  const common = new Map<string, string>();
  for (const group of groups.toSorted((a, b) => b.length - a.length)) {
    const [flags, description] = group[0] ?? ['', ''];
    if (group.length >= COMMON_FROM && !common.has(flags)) common.set(flags, description);
  }
  return common;
}

/**
 * Returns the help of a command as it is printed to a pipe, with its common options only named. Below the program
 * itself, the terms and the list of subcommands are left out, because other sections of the page have them.
 */
function helpOf(command: Command, common: ReadonlyMap<string, string>): string {
  const usual = command.createHelp();
  const isProgram = command.parent === null;
  const isCommon = (option: Option): boolean =>
    common.get(option.flags) === usual.optionDescription(option);
  const options = usual.visibleOptions(command);
  const named = options.filter((one) => isCommon(one) && one.long !== '--help');
  const line = `\nCommon options: ${named.map((one) => one.long).join(' ')}\n`;
  let text = '';
  command.configureOutput({
    writeOut: (part) => {
      text += part;
    },
    getOutHelpWidth: () => 80,
    getOutHasColors: () => false,
  });
  command.configureHelp({
    ...command.configureHelp(),
    visibleOptions: () => options.filter((one) => !isCommon(one)),
    visibleCommands: () => (isProgram ? usual.visibleCommands(command) : []),
    formatHelp(_, helper) {
      return usual.formatHelp(command, helper) + (named.length > 0 ? line : '');
    },
  });
  command.outputHelp();
  return (isProgram ? text : text.replace(TERMS, '')).trim();
}
