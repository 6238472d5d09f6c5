/** The options of `tonearm repair`. Its actions are imported when they run. */
import type { Command, Option } from 'commander';
import type { BucketsOptions, InstancesOptions } from './commands/repair.ts';
import type { Console } from './console.ts';
import { addTargetOptions } from './target-options.ts';

export function addRepairCommands(
  program: Command,
  console: Console,
  stateOption: () => Option,
): void {
  const repair = program
    .command('repair')
    .description('resolve failures that a cluster cannot safely resolve by itself')
    .addHelpText('after', EXAMPLES);
  const add = (name: string, description: string): Command =>
    addTargetOptions(repair.command(name).description(description), stateOption);
  add('disable', 'continue without stopped instances: unlock the config, and let others lead')
    .argument('<instances...>', 'names or UUIDs')
    .option('--yes', 'do not ask for confirmation')
    .addHelpText('after', '\nExample:\n  tonearm repair disable shop-storage-1-0')
    .action(async (names: readonly string[], options: InstancesOptions) => {
      const { disableInstances } = await import('./commands/repair.ts');
      await disableInstances(names, options, console);
    });
  add('enable', 'enable instances that are running again')
    .argument('<instances...>', 'names or UUIDs')
    .addHelpText('after', '\nExample:\n  tonearm repair enable shop-storage-1-0')
    .action(async (names: readonly string[], options: InstancesOptions) => {
      const { enableInstances } = await import('./commands/repair.ts');
      await enableInstances(names, options, console);
    });
  add('buckets', 'list buckets that several replica sets own, or keep one copy of each')
    .option('--group <name>', 'the vshard group', 'default')
    .option('--keep <replica-set>', "keep this replica set's copies, and drop the others")
    .option('--save <dir>', 'with --keep: where the dropped rows are saved first')
    .addHelpText(
      'after',
      '\nExample:\n  tonearm repair buckets --keep shop-storage-2 --save ./rows',
    )
    .action(async (options: BucketsOptions) => {
      const { repairBuckets } = await import('./commands/repair.ts');
      await repairBuckets(options, console);
    });
}

const EXAMPLES = `
Examples:
  tonearm repair disable shop-storage-1-0     it is dead, and holds up the config or its replica set
  tonearm repair enable shop-storage-1-0      it is back
  tonearm repair buckets --output json        which buckets have two owners
  tonearm repair buckets --keep shop-storage-2 --save ./rows

On Kubernetes, behind "kubectl port-forward pod/shop-storage-1-1 8081":
  tonearm repair disable shop-storage-1-0 --url http://127.0.0.1:8081 --cookie-file ./cookie`;
