import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Command } from 'commander';
import type { Console } from './console.ts';
import { COMMANDS_BY_TASK } from './help-overview.ts';
import { buildProgram } from './program.ts';

function helpFor(...args: string[]): string {
  const program = buildProgram({} as Console);
  const parts: string[] = [];
  for (const command of [program, ...program.commands])
    command.configureOutput({ writeOut: (part) => parts.push(part), getOutHelpWidth: () => 80 });
  assert.throws(() => program.parse(args, { from: 'user' }), { exitCode: 0 });
  return parts.join('');
}

function describeCommand(command: Command): unknown {
  return [command.helpInformation(), command.commands.map(describeCommand)];
}

it('a program that is built for one command declares it as the whole program does', () => {
  for (const command of buildProgram({} as Console).commands) {
    const { commands } = buildProgram({} as Console, command.name());
    const same = commands.filter((one) => one.name() === command.name());
    assert.deepEqual(same.map(describeCommand), [describeCommand(command)]);
  }
});

describe('tonearm --help', () => {
  it('fits in 60 lines of 80 characters', () => {
    const lines = helpFor('--help').trimEnd().split('\n');
    assert.ok(lines.length <= 60, `it has ${lines.length} lines`);
    assert.ok(lines.every((line) => line.length <= 80));
  });

  it('lists every command under one task', () => {
    const program = buildProgram({} as Console);
    const declared = program.createHelp().visibleCommands(program);
    const rows = Object.values(COMMANDS_BY_TASK).flatMap((task) => Object.keys(task));
    const listed = ['help', ...rows.flatMap((names) => names.split(', '))];
    assert.deepEqual(
      declared.map((one) => one.name()).filter((one) => !listed.includes(one)),
      [],
    );
  });

  it('leaves the glossary and the details to `tonearm help`', () => {
    assert.doesNotMatch(helpFor('--help'), /Terms:/);
    assert.match(helpFor('help', 'terms'), /^Terms:\n[\s\S]*\n {2}bucket +a numbered shard/);
    assert.match(helpFor('help', 'up'), /^Usage: tonearm up [\s\S]*--watch/);
  });
});
