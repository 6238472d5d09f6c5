/** Declares `tonearm stream tail`. Its action is imported when it runs. */
import { type Command, InvalidArgumentError, Option } from 'commander';
import type { Console } from '../../console.ts';
import { addTargetOptions } from '../../target-options.ts';
import type { TailOptions } from '../stream-tail.ts';

/** Adds `tail` to the command `tonearm stream`. */
export function addStreamTailCommand(
  stream: Command,
  console: Console,
  stateOption: () => Option,
): void {
  const tail = stream
    .command('tail')
    .description(
      'print the waiting events of a change stream and then each new one, without taking them from its consumer',
    )
    .argument('<name>', 'the name of the stream');
  addTargetOptions(tail, stateOption, { output: 'how to print events; json is one per line' })
    .addOption(
      new Option('--format <format>', 'the fields of an event; debezium is always printed as JSON')
        .choices(['tonearm', 'debezium'])
        .default('tonearm'),
    )
    .option(
      '--group <name>',
      "the group of storage replica sets, if several groups run the stream's role",
    )
    .option('--limit <count>', 'exit after this many events', eventCount)
    .addHelpText('after', EXAMPLES)
    .action(async (name: string, options: TailOptions) => {
      const { tailStream } = await import('../stream-tail.ts');
      await tailStream(name, options, console);
    });
}

function eventCount(text: string): number {
  if (/^[1-9]\d{0,8}$/.test(text)) return Number(text);
  throw new InvalidArgumentError('It must be a whole number, at least 1.');
}

const EXAMPLES = `
Each line has the time, the row's bucket (its unit of sharding) with the event's number in that bucket, the operation,
the space, and the old and new row.
Around a failover or while data moves, events can be shown twice or not at all. The stream's consumer misses none.

Examples:
  # Watch the stream search.
  tonearm stream tail search
  # Print its next ten events as Debezium's change events.
  tonearm stream tail search --format debezium --limit 10`;
