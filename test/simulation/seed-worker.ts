/** Plays the seeds that the parent process sends, one at a time, until the parent disconnects. */
import { createHash } from 'node:crypto';
import { plantedBugs } from './planted-bugs.ts';
import type { Scenario } from './scenario.ts';
import { scenarios } from './scenarios.ts';
import type { SeedOutcome, SeedTask } from './seed-pool.ts';

// Stack traces are never shown here, and capturing them is the main cost of creating an error.
Error.stackTraceLimit = 0;

const planted = plantedBugs.map(({ name, scenario }): [string, Scenario] => [name, scenario]);
const subjects = new Map([
  ...scenarios.map((scenario): [string, Scenario] => [scenario.name, scenario]),
  ...planted,
]);

async function play({ subject, seed, script }: SeedTask): Promise<SeedOutcome> {
  const scenario = subjects.get(subject);
  if (scenario === undefined) throw new Error(`There is no scenario or planted bug "${subject}".`);
  const { violations, counts, trace, reached = [] } = await scenario.run(seed, script);
  const digest = createHash('sha256').update(trace.join('\n')).digest('hex');
  return { violations, counts, reached, digest };
}

process.on('message', (task: SeedTask) => {
  play(task).then(
    (outcome) => process.send?.(outcome),
    (error: unknown) => {
      process.stderr.write(`${String(error)}\n`);
      process.exit(1);
    },
  );
});
process.send?.('ready');
process.on('disconnect', () => process.exit());
// Ctrl-C sends SIGINT to the workers as well as to the parent. A worker ignores it, and lets the parent end it.
process.on('SIGINT', () => undefined);
