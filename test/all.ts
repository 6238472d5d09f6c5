/** Runs several tiers of tests from one queue, so that no CPU core waits for the end of a tier. `.ci/run` uses it. */
import path from 'node:path';
import { parseArgs } from 'node:util';
import { useBundles } from './runner/bundles.ts';
import { recordResults } from './runner/record.ts';
import { closingLines, stepLine } from './runner/results.ts';
import { print, runQueue } from './runner/run-queue.ts';
import { planStep, prepareStep, STEPS, type Step } from './runner/steps.ts';
import { defaultSlots } from './runner/tiers.ts';
import { readTimes, saveTimes, withResults } from './runner/times.ts';

const USAGE = `npm run test:all                    every tier: ${STEPS.join(', ')}
npm run test:all -- local soak      only these tiers
npm run test:all -- --keep-going    also start the remaining tests after a failure
npm run test:all -- --prepare       only install and build what the tiers need
npm run test:all -- --record        save the times, by which the queue is ordered, in test/runner/times.json
`;
const root = path.resolve(import.meta.dirname, '..');

function readArguments() {
  try {
    const flag = { type: 'boolean', default: false } as const;
    const options = { 'keep-going': flag, record: flag, prepare: flag, help: flag };
    const given = parseArgs({ options, allowPositionals: true });
    const unknown = given.positionals.find((name) => !STEPS.includes(name as Step));
    if (unknown === undefined) return given;
    throw new Error(`There is no tier "${unknown}".`);
  } catch (error) {
    process.stderr.write(`${(error as Error).message}\n\n${USAGE}`);
    return process.exit(2);
  }
}

const { values, positionals } = readArguments();
if (values.help) {
  process.stdout.write(USAGE);
  process.exit(0);
}
const steps = STEPS.filter((step) => positionals.length === 0 || positionals.includes(step));
useBundles();
for (const step of steps) await prepareStep(step, root);
if (values.prepare) process.exit(0);

const planned = steps.map((step) => ({ step, jobs: planStep(step, root) }));
const results = await runQueue(
  planned.flatMap(({ jobs }) => jobs),
  { root, slots: defaultSlots, stopsAtFailure: !values['keep-going'] },
);

print('\nThe tiers, whose jobs ran side by side:');
for (const { step, jobs } of planned) {
  const files = jobs.flatMap((job) => job.files);
  const own = results.filter(({ file }) => files.includes(file));
  print(stepLine(step, own, files.length));
}
recordResults('all', results);
if (values.record) {
  const existing = STEPS.flatMap((step) => planStep(step, root)).flatMap(({ files }) => files);
  saveTimes(withResults(readTimes(), results, new Set(existing)));
}
print(closingLines(results).join('\n'));
if (results.some(({ failures }) => failures.length > 0)) process.exitCode = 1;
