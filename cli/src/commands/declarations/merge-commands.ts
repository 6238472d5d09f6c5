/** Declares the `tonearm repair` commands for lost rows. Their actions are imported when they run. */
import { type Command, Option } from 'commander';
import type { Console } from '../../console.ts';
import type { ConflictsOptions, MergeOptions, ResolveOptions } from '../repair-merge.ts';

export function addMergeCommands(
  addCommand: (name: string, description: string) => Command,
  console: Console,
): void {
  const add = (name: string, description: string, example: string): Command =>
    addCommand(name, description)
      .argument('<replica-set>', 'the name or UUID of the replica set')
      .addHelpText('after', `\nExample:\n${example}`);
  const side = (description: string): Option =>
    new Option('--side <side>', description).choices(['surviving', 'lost']);
  add(
    'merge',
    'recover the writes that a partition or a forced promotion left in lost/, and list those that conflict with newer writes',
    '  # See what would be recovered.\n  tonearm repair merge shop-storage-1 --dry-run\n\n' +
      '  # Recover the writes, and discard those that conflict.\n  tonearm repair merge shop-storage-1 --side surviving',
  )
    .option('--dry-run', 'report what would be applied and what would conflict, and change nothing')
    .addOption(
      side(
        'afterwards, resolve every listed conflict: "surviving" discards the lost transaction, and "lost" applies it; default: keep them listed',
      ),
    )
    .action(async (replicaSet: string, options: MergeOptions) => {
      const { mergeLostRows } = await import('../repair-merge.ts');
      await mergeLostRows(replicaSet, options, console);
    });
  add(
    'conflicts',
    'list the lost transactions that a merge did not apply, with the reason and the rows of both sides',
    '  # Show the ten oldest conflicts.\n  tonearm repair conflicts shop-storage-1 --limit 10',
  )
    .option('--limit <count>', 'the most conflicts to show; default: 100')
    .option('--after <conflict>', 'start after the conflict with this id')
    .action(async (replicaSet: string, options: ConflictsOptions) => {
      const { listConflicts } = await import('../repair-merge.ts');
      await listConflicts(replicaSet, options, console);
    });
  add(
    'resolve',
    'apply or discard lost transactions that conflict',
    '  # Overwrite the current rows with those of this transaction.\n  tonearm repair resolve shop-storage-1 12-3456 --side lost',
  )
    .argument('[conflict]', 'the id that "tonearm repair conflicts" shows')
    .addOption(
      side(
        '"surviving" discards the lost transaction, and "lost" applies it',
      ).makeOptionMandatory(),
    )
    .option('--all', 'resolve every conflict, oldest first')
    .action(async (replicaSet: string, id: string | undefined, options: ResolveOptions) => {
      const { resolveConflicts } = await import('../repair-merge.ts');
      await resolveConflicts(replicaSet, id, options, console);
    });
}
