/** `npm run lifecycle` runs a sequence of operations and faults, either random or given, on a real local cluster. */
import { parseArgs } from 'node:util';
import { useBundles } from '../runner/bundles.ts';
import { putEtcdOnPath } from '../support/servers/etcd.ts';
import { messageOf } from './patience.ts';
import { formatPlan, type PlannedStep, parsePlan, randomPlan } from './plan.ts';
import { play } from './play.ts';
import { steps } from './steps/all.ts';

const USAGE = `npm run lifecycle                                  25 steps of a new seed
npm run lifecycle -- --seed=7 --steps=40           the steps of a seed
npm run lifecycle -- --seed=1 --seeds=20           seeds 1 to 20, one after the other
npm run lifecycle -- --full --steps=6              on a full cluster, with steps that fill and resize it
npm run lifecycle -- --seed=7 --dry-run            only print the steps
npm run lifecycle -- --play=sets:3+,kill:leader-1,restore:during-2
npm run lifecycle -- --output=json                 one report per seed, with progress on stderr

Steps: ${steps.map(({ name }) => name).join(', ')}
`;

interface Run {
  readonly seed: number;
  readonly isFull: boolean;
  readonly plan: readonly PlannedStep[];
}

function integer(name: string, text: string, least: number): number {
  if (/^\d+$/.test(text) && Number(text) >= least) return Number(text);
  throw new Error(`--${name} needs an integer of at least ${least}, not "${text}".`);
}

function readArguments(): { runs: readonly Run[]; isDry: boolean; isJson: boolean } {
  const { values } = parseArgs({
    options: {
      help: { type: 'boolean', default: false },
      seed: { type: 'string', default: String(Date.now() % 1_000_000_000) },
      seeds: { type: 'string', default: '1' },
      steps: { type: 'string', default: '25' },
      full: { type: 'boolean', default: false },
      play: { type: 'string' },
      'dry-run': { type: 'boolean', default: false },
      output: { type: 'string', default: 'text' },
    },
  });
  if (values.help) {
    process.stdout.write(USAGE);
    process.exit(0);
  }
  if (!['text', 'json'].includes(values.output))
    throw new Error(`--output needs text or json, not "${values.output}".`);
  const [first, length] = [integer('seed', values.seed, 0), integer('steps', values.steps, 1)];
  const runs = Array.from({ length: integer('seeds', values.seeds, 1) }, (_, index) => ({
    seed: first + index,
    isFull: values.full,
    plan:
      values.play === undefined
        ? randomPlan(first + index, length, values.full)
        : parsePlan(values.play, values.full),
  }));
  return { runs, isDry: values['dry-run'], isJson: values.output === 'json' };
}

function exitWith(message: string): never {
  process.stderr.write(message);
  return process.exit(2);
}

let options: ReturnType<typeof readArguments>;
try {
  options = readArguments();
} catch (error) {
  exitWith(`${messageOf(error)}\n\n${USAGE}`);
}
const { runs, isDry, isJson } = options;
if (!isDry && !putEtcdOnPath())
  exitWith('There is no etcd: install etcd-server, or set ETCD_BIN.\n');
// An instance that runs from the sources needs more memory than the one that is shipped.
if (!isDry) useBundles();
const tell = (line: string): void => void process[isJson ? 'stderr' : 'stdout'].write(`${line}\n`);

// A signal calls `process.exit`, so that the exit handlers run and stop the cluster's processes.
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1));

for (const { seed, plan, isFull } of runs) {
  tell(`Seed ${seed}: ${formatPlan(plan)}`);
  if (isDry) continue;
  const startedMs = performance.now();
  const { failure, counts } = await play({ seed, plan, isFull, tell });
  const seconds = Math.round((performance.now() - startedMs) / 1000);
  if (failure !== undefined) {
    process.exitCode = 1;
    tell(failure);
  }
  const verdict = failure === undefined ? 'passed' : 'FAILED';
  tell(`Seed ${seed} ${verdict} in ${seconds} s: ${JSON.stringify(counts)}`);
  const report = { seed, steps: formatPlan(plan), seconds, failure: failure ?? null, counts };
  if (isJson) process.stdout.write(`${JSON.stringify(report)}\n`);
}
