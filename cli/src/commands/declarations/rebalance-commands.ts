/** Declares `tonearm rebalance`. Its actions are imported when they run. */
import { type Command, InvalidArgumentError, Option } from 'commander';
import type { Console } from '../../console.ts';
import { explainTerms } from '../../help-text.ts';
import { collect } from '../../repeated-options.ts';
import { addKubernetesOption, addTargetOptions, groupOption } from '../../target-options.ts';
import type { MoveOptions } from '../rebalance/move.ts';
import type { GroupOptions, PlanOptions, StatusOptions } from '../rebalance/rebalance.ts';

export function addRebalanceCommands(
  program: Command,
  console: Console,
  stateOption: () => Option,
): void {
  const rebalance = program
    .command('rebalance')
    .description('show and control how sharded data (buckets) is distributed among replica sets')
    .addHelpText('after', EXAMPLES)
    .addHelpText('afterAll', explainTerms('bucket', 'weight', 'vshard group'));
  const add = (name: string, description: string): Command =>
    addKubernetesOption(
      addTargetOptions(rebalance.command(name).description(description), stateOption),
    );
  add(
    'status',
    'show the buckets, size and load of each replica set, and the progress of rebalancing',
  )
    .option('--largest', 'also list the ten largest buckets of each group; this reads every row')
    .action(async (options: StatusOptions) => {
      const { printRebalancer } = await import('../rebalance/rebalance.ts');
      await printRebalancer(options, console);
    });
  add(
    'plan',
    'preview which buckets would move with the current or other weights, without moving any',
  )
    .addOption(groupOption())
    .addOption(
      new Option('--weight <name=number>', 'assume this weight for a replica set; can be repeated')
        .argParser(parseWeight)
        .default({}, 'the current weights'),
    )
    .action(async (options: PlanOptions) => {
      const { printPlan } = await import('../rebalance/rebalance.ts');
      await printPlan(options, console);
    });
  addMoveCommand(add('move', 'put a bucket on a replica set, and pin it there'), console);
  add(
    'remake',
    'after a replica set was lost, recreate its buckets so that requests for them work again; they start empty, and their rows are not recovered',
  )
    .addOption(groupOption())
    .action(async (options: GroupOptions) => {
      const { remakeBuckets } = await import('../rebalance/rebalance.ts');
      await remakeBuckets(options, console);
    });
  for (const isPinned of [true, false]) {
    const description = isPinned
      ? 'keep buckets on their current replica sets, so that rebalancing does not move them'
      : 'allow pinned buckets to move again';
    const [argument, numbers] = isPinned
      ? ['<buckets...>', "the bucket numbers, as in the rows' bucket_id field"]
      : [
          '[buckets...]',
          "the bucket numbers, as in the rows' bucket_id field; default: all pinned buckets",
        ];
    add(isPinned ? 'pin' : 'unpin', description)
      .argument(argument, numbers, parseBucket)
      .addOption(groupOption())
      .action(async (buckets: readonly number[], options: GroupOptions) => {
        const { pinBuckets } = await import('../rebalance/rebalance.ts');
        await pinBuckets(isPinned, { ...options, buckets }, console);
      });
  }
  for (const isPaused of [true, false]) {
    const description = isPaused
      ? 'stop moving buckets until "tonearm rebalance resume"; moves that have begun still finish'
      : 'move buckets again, after "tonearm rebalance pause"';
    add(isPaused ? 'pause' : 'resume', description)
      .option('--group <name>', 'only this vshard group (see Terms); default: all groups')
      .action(async (options: GroupOptions) => {
        const { pauseRebalancer } = await import('../rebalance/rebalance.ts');
        await pauseRebalancer(isPaused, options, console);
      });
  }
}

function addMoveCommand(command: Command, console: Console): void {
  command
    .requiredOption('--to <name>', 'the replica set')
    .option('--key <key>', 'move the bucket of this sharding key, as "tonearm key" takes it')
    .addOption(
      new Option('--bucket <number>', 'move this bucket')
        .argParser(parseBucketId)
        .conflicts(['key', 'space']),
    )
    .option('--space <name>', 'look the key up only in this space; can be repeated', collect)
    .option('--group <name>', "the vshard group (see Terms); default: the key's, or default")
    .action(async (options: MoveOptions) => {
      const { moveBucket } = await import('../rebalance/move.ts');
      await moveBucket(options, console);
    });
}

function parseBucketId(text: string): number {
  if (/^[1-9]\d*$/.test(text)) return Number(text);
  throw new InvalidArgumentError('A bucket ID must be a positive integer.');
}

function parseBucket(text: string, known: readonly number[] = []): readonly number[] {
  return [...known, parseBucketId(text)];
}

type Weights = Readonly<Record<string, number>>;

function parseWeight(text: string, known: Weights): Weights {
  const [, name = '', weight = ''] = /^(.+)=(\d+(?:\.\d+)?)$/.exec(text) ?? [];
  if (Object.hasOwn(known, name)) throw new InvalidArgumentError(`"${name}" already has a weight.`);
  if (name !== '') return { ...known, [name]: Number(weight) };
  throw new InvalidArgumentError(
    'Use NAME=NUMBER, such as shop-storage-3=2. A weight of 0 drains the replica set.',
  );
}

const EXAMPLES = `
Examples:
  # Show how many buckets each replica set of the local cluster has.
  tonearm rebalance status
  # Also show which buckets hold the most data.
  tonearm rebalance status --largest
  # Preview what would move if shop-storage-3 had the weight 2, or gave up all its buckets.
  tonearm rebalance plan --weight shop-storage-3=2
  tonearm rebalance plan --weight shop-storage-3=0
  # Stop moving buckets, and continue later.
  tonearm rebalance pause
  tonearm rebalance resume
  # Put the rows of the customer acme on shop-storage-3, and keep them there.
  tonearm rebalance move --key acme --to shop-storage-3
  # Keep buckets 17 and 18 where they are. Then let all pinned buckets move again.
  tonearm rebalance pin 17 18
  tonearm rebalance unpin
  # Show the buckets on Kubernetes. The cluster is shop, in the namespace default.
  tonearm rebalance status --kubernetes default/shop`;
