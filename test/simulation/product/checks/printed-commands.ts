/** Finds the commands in a condition's message, and runs them as a person would who copies them into a terminal. */
import assert from 'node:assert/strict';
import { RESOURCES } from '@tonearm/operator/api';
import { buildProgram } from '../../../../cli/src/program.ts';
import { CLUSTER } from '../../../lifecycle/manifest.ts';
import type { Run } from '../run.ts';
import { membersOf } from './truth.ts';

/** A command ends at a quote, at punctuation, or where the sentence goes on. */
const COMMAND = /\b(?:kubectl|tonearm) [a-z].*?(?="|[.,;](?: |$)| (?:and|to|restores|lists) |$)/g;
const ONLY_READS = /^kubectl (describe|get|logs) |^tonearm \w+ (status|list)\b/;

/** Returns the commands that change something. */
export function commandsIn(message: string): readonly string[] {
  return (message.match(COMMAND) ?? []).filter((command) => !ONLY_READS.test(command));
}

export async function runCommand(run: Run, command: string): Promise<void> {
  const [program, ...words] = command.split(' ');
  if (program === 'kubectl') kubectl(run, without(words, '-n', 'default'));
  else await tonearm(run, without(words, '--kubernetes', `default/${CLUSTER}`));
}

export function without(words: readonly string[], flag: string, value: string): readonly string[] {
  const at = words.indexOf(flag);
  assert.ok(at >= 0 && words[at + 1] === value, `The command lacks ${flag} ${value}.`);
  return words.toSpliced(at, 2);
}

export function kubectl({ kube }: Pick<Run, 'kube'>, [verb, ...words]: readonly string[]): void {
  assert.ok(verb === 'delete' || verb === 'annotate', `The simulator has no kubectl ${verb}.`);
  const pairs = words.filter((word) => word.includes('='));
  const annotations: unknown = Object.fromEntries(pairs.map((pair) => pair.split('=')));
  const [first = '', ...rest] = words.filter(
    (word) => word !== '--overwrite' && !pairs.includes(word),
  );
  const objects = first.includes('/') ? [first, ...rest] : rest.map((name) => `${first}/${name}`);
  for (const [kind = '', name = ''] of objects.map((object) => object.split('/'))) {
    if (verb === 'delete') kube.delete(kube.resource(kind), name);
    else kube.patch(kube.resource(kind), name, { metadata: { annotations } });
  }
}

/** Runs the real CLI. A pod's address replaces the port forward of `--kubernetes`, and `--yes` the confirmation. */
async function tonearm(run: Run, words: readonly string[]): Promise<void> {
  const [member] = membersOf(run);
  assert.ok(member !== undefined, 'No instance runs.');
  const target = ['--url', `http://${member.container.host.ip}:8081`];
  const line = (text = ''): void => run.time.trace(`  ${text}`);
  const program = buildProgram({ line, problem: line, bold: String, dim: String });
  const cookie = run.kube.get(RESOURCES.secrets, `${CLUSTER}-cookie`)?.data?.['cookie'] ?? '';
  const { env } = process;
  process.env = { ...env, TONEARM_TOKEN: '', TONEARM_CLUSTER_COOKIE: atob(cookie) };
  try {
    const confirmation = words.includes('--force') ? ['--yes'] : [];
    await program.parseAsync([...words, ...target, ...confirmation], { from: 'user' });
  } finally {
    process.env = env;
  }
}
