/** Renders the `--help` of every command as one page, on which whatever many commands share stands once. */
import type { Command, Option } from 'commander';

/** An option is listed once if at least this many commands describe it in the same words. */
const COMMON_FROM = 4;
/** A shorter list is repeated, because a reference to it would save nothing. */
const REFERRED_FROM_WORDS = 25;
/** A command that takes all options of a group names the group instead. */
export const OPTION_GROUPS = {
  CONNECTION: ['--url', '--cookie-file', '--ca-file', '--cluster', '--state'],
  INSTANCES: ['--name', '--cfg', '--run-dir'],
};
/** A usage line without arguments says no more than the section's heading. */
const BARE_USAGE = /^Usage: [a-z -]+( \[options\])?( \[command\])?\n/;
const EXAMPLES = /\nExamples?:(\n+ {2}.*)+/;
const TERMS = /\nTerms:(\n {2}.*)+/;

export interface CliReference {
  /** The common options, each with its flags and its description. */
  readonly common: readonly (readonly [flags: string, description: string])[];
  /** The names of the program's own commands. */
  readonly commands: readonly string[];
  readonly sections: readonly string[];
}

export function describeProgram(program: Command): CliReference {
  const common = commonOptions(program);
  const commands = subcommandsOf(program).map((one) => one.name());
  const seen = new Map<string, string>();
  const sections = withSubcommands(program).flatMap((command) => [
    `## ${titleOf(command)}`,
    `\`\`\`text\n${referToRepeats(helpOf(command, common), titleOf(command), seen)}\n\`\`\``,
  ]);
  return { common: [...common], commands, sections };
}

function subcommandsOf(command: Command): readonly Command[] {
  return command
    .createHelp()
    .visibleCommands(command)
    .filter((one) => one.name() !== 'help');
}

function withSubcommands(command: Command): readonly Command[] {
  return [command, ...subcommandsOf(command).flatMap(withSubcommands)];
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
 * Returns the help of a command as it is printed to a pipe, with its common options only named, and without examples.
 * Subcommands are not listed, because each has a section, and only the program itself defines the terms.
 */
function helpOf(command: Command, common: ReadonlyMap<string, string>): string {
  const usual = command.createHelp();
  const isCommon = (option: Option): boolean =>
    common.get(option.flags) === usual.optionDescription(option);
  const options = usual.visibleOptions(command);
  const named = options.filter((one) => isCommon(one) && one.long !== '--help');
  const line = `\nCommon options: ${abbreviate(named).join(' ')}\n`;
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
    visibleCommands: () => [],
    formatHelp(_, helper) {
      return usual.formatHelp(command, helper) + (named.length > 0 ? line : '');
    },
  });
  command.outputHelp();
  const brief = command.parent === null ? text : text.replace(TERMS, '');
  return brief
    .replace(BARE_USAGE, '')
    .replace(EXAMPLES, '')
    .replaceAll(/\n{3,}/g, '\n\n')
    .trim();
}

function abbreviate(options: readonly Option[]): readonly string[] {
  const flags = options.map((option) => option.long ?? option.flags);
  const groups = Object.entries(OPTION_GROUPS).filter(([, members]) =>
    members.every((flag) => flags.includes(flag)),
  );
  const grouped = groups.flatMap(([, members]) => members);
  return [...groups.map(([name]) => name), ...flags.filter((flag) => !grouped.includes(flag))];
}

/** Replaces each list that an earlier command has with a reference. `seen` maps the earlier lists to their commands. */
function referToRepeats(help: string, title: string, seen: Map<string, string>): string {
  return help.replaceAll(/^(\S.*:)(?:\n {2}.*)+/gm, (list, heading: string) => {
    const words = list.split(/\s+/);
    const first = seen.get(words.join(' '));
    if (first !== undefined) return `${heading} as for \`${first}\``;
    if (words.length >= REFERRED_FROM_WORDS) seen.set(words.join(' '), title);
    return list;
  });
}
