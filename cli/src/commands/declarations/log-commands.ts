/** Declares `tonearm log` and its subcommands. */

import { type Command, Option } from 'commander';
import type { Console } from '../../console.ts';
import { outputOption } from '../../target-options.ts';
import type { DumpOptions, VerifyOptions } from '../log.ts';
import { addLogsAction, addSelection } from './host-commands.ts';

export function addLogCommands(program: Command, console: Console): void {
  const log = program
    .command('log')
    .description(
      "print the logs of instances, inspect an instance's write-ahead log (WAL), or replace its data with a copy from its leader (reseed)",
    )
    .addHelpText('after', LOG_EXAMPLES);
  const show = log
    .command('show', { isDefault: true })
    .description('print the logs of instances, like `tonearm logs`; the word "show" can be omitted')
    .addHelpText(
      'after',
      '\nExamples:\n  # Follow the logs of all instances.\n  tonearm log -f\n  # Print the last 100 log lines of the instance named router.\n  tonearm log router -n 100',
    );
  addLogsAction(addSelection(show), console);
  log
    .command('verify')
    .description(
      "check a stopped instance's write-ahead log (WAL) files and snapshots for damage and gaps, without changing them",
    )
    .argument('<dir>', "the instance's data directory, such as tmp/data/shop.s1-master")
    .addOption(outputOption())
    .action(async (directory: string, options: VerifyOptions) => {
      const { verifyLog } = await import('../log.ts');
      await verifyLog(directory, options, console);
    });
  log
    .command('dump')
    .description(
      "print the data changes in a stopped instance's write-ahead log (WAL), one record per line",
    )
    .argument('<dir>', "the instance's data directory, such as tmp/data/shop.s1-master")
    .option('--from <sequence>', 'the sequence number of the first WAL record to print', '1')
    .option(
      '--to <sequence>',
      'the sequence number of the last WAL record to print; default: the end of the WAL',
    )
    .addOption(
      new Option(
        '-o, --output <format>',
        'how to print each record: as a line of text, or as a JSON object',
      )
        .choices(['lines', 'json'])
        .default('lines'),
    )
    .action(async (directory: string, options: DumpOptions) => {
      const { dumpRows } = await import('../log.ts');
      await dumpRows(directory, options, console);
    });
  log
    .command('reseed')
    .description(
      'make an instance replace its data with a copy from its leader when it next starts; the old files move to <dir>/aside/, and rows that only this instance has are not in the copy',
    )
    .argument('<dir>', "the instance's data directory, such as tmp/data/shop.s1-master")
    .action(async (directory: string) => {
      const { reseedData } = await import('../log.ts');
      await reseedData(directory, console);
    });
}

const LOG_EXAMPLES = `
Examples:
  # Follow the logs of all instances.
  tonearm log -f
  # Check a stopped instance's WAL files and snapshots for damage and gaps.
  tonearm log verify tmp/data/shop.s1-replica
  # Print its WAL records 100 to 120.
  tonearm log dump tmp/data/shop.s1-replica --from 100 --to 120
  # Replace its data with the leader's when it next starts.
  tonearm log reseed tmp/data/shop.s1-replica`;
