/** Declares `tonearm intent`. Its actions are imported when they run. */
import { type Command, InvalidArgumentError, type Option } from 'commander';
import type { Console } from '../../console.ts';
import { explainTerms } from '../../help-text.ts';
import { addKubernetesOption, addTargetOptions } from '../../target-options.ts';
import type { IntentOptions } from '../intent/intent.ts';

const LIST = `
  # Show the locked buckets, and what they wait for.
  tonearm intent list
  # Show the writes that are held in bucket 17.
  tonearm intent list 17`;

const SETTLING = {
  apply: [
    "make a stuck intent's writes, and unlock its bucket",
    `
  # Finish a mutation whose own key has its half.
  tonearm intent apply 17`,
  ],
  discard: [
    "drop a stuck intent's writes, and unlock its bucket",
    `
  # Give up a mutation whose own key lacks its half.
  tonearm intent discard 17`,
  ],
  forget: [
    'delete the orphaned decisions of a bucket, after you have corrected the rows',
    `
  # Clear the issue about mutations of bucket 4 whose steps may be lost.
  tonearm intent forget 4`,
  ],
} as const;

export function addIntentCommands(
  program: Command,
  console: Console,
  stateOption: () => Option,
): void {
  const group = program
    .command('intent')
    .description(
      "show and settle unfinished mutations with steps; an intent holds a step's writes and locks its bucket, and a decision says that the mutation has committed",
    )
    .addHelpText('after', `\nExamples:${LIST}${SETTLING.apply[1]}`);
  const add = (name: string, description: string, examples: string): Command =>
    addKubernetesOption(addTargetOptions(group.command(name).description(description), stateOption))
      .option('--group <name>', 'use only this vshard group (see Terms); default: any')
      .addHelpText('after', `\nExamples:${examples}`)
      .addHelpText('after', explainTerms('bucket', 'vshard group'));
  add('list', 'list the intents, and the decisions that are not confirmed', LIST)
    .argument('[bucket]', 'show only this bucket, with its held writes; default: all', bucketOf)
    .action(async (bucket: number | undefined, options: IntentOptions) => {
      const { listIntents } = await import('../intent/intent.ts');
      await listIntents(bucket, options, console);
    });
  for (const action of ['apply', 'discard', 'forget'] as const) {
    const [description, examples] = SETTLING[action];
    add(action, description, examples)
      .argument('<bucket>', 'a bucket that "tonearm intent list" prints', bucketOf)
      .option('--yes', 'do not ask for confirmation')
      .action(async (bucket: number, options: IntentOptions) => {
        const { forgetDecisions, settleIntent } = await import('../intent/intent.ts');
        if (action === 'forget') await forgetDecisions(bucket, options, console);
        else await settleIntent(bucket, action, options, console);
      });
  }
}

function bucketOf(text: string): number {
  if (/^[1-9]\d{0,8}$/.test(text)) return Number(text);
  throw new InvalidArgumentError('It must be the number of a bucket, such as 17.');
}
