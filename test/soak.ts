/**
 * Runs long versions of what CI runs briefly: every simulation scenario with new seeds, every planted bug (a
 * deliberate defect that the simulation must detect), the fuzzers, and fault injection against real processes.
 */
import { availableParallelism } from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { fuzz, PARSERS } from './fuzz/fuzz.ts';
import { useBundles } from './runner/bundles.ts';
import { recordResults } from './runner/record.ts';
import { slowestLines } from './runner/results.ts';
import { print, runQueue } from './runner/run-queue.ts';
import { planStep } from './runner/steps.ts';
import { type PlantedBug, plantedBugs, SEEDS_FOR_A_BUG } from './simulation/planted-bugs.ts';
import { findBug } from './simulation/scenario.ts';
import { scenarios } from './simulation/scenarios.ts';
import { SeedPool } from './simulation/seed-pool.ts';
import { sweepSampledSeeds } from './simulation/sweep.ts';
import { type RealSuite, realSuites, runRealSuite } from './soak/real-rounds.ts';
import { findEtcd } from './support/servers/etcd.ts';

const USAGE = `npm run soak                       for an hour
npm run soak -- --minutes=480      for a night
npm run soak -- --sample           what CI runs: a few minutes
npm run soak -- --fuzz             only a million inputs for each parser
npm run soak -- --real=crash-write --seed=7   one kind of real rounds, with the faults of a seed

Kinds of real rounds:
${realSuites.map(({ name }) => `  ${name}\n`).join('')}`;

function readArguments() {
  try {
    const { values: given } = parseArgs({
      options: {
        help: { type: 'boolean', default: false },
        sample: { type: 'boolean', default: false },
        fuzz: { type: 'boolean', default: false },
        minutes: { type: 'string', default: '60' },
        real: { type: 'string' },
        seed: { type: 'string' },
      },
    });
    if (given.real === undefined || realSuites.some(({ name }) => name === given.real))
      return given;
    throw new Error(`--real: there are no rounds "${given.real}"`);
  } catch (error) {
    process.stderr.write(`${error instanceof Error ? error.message : String(error)}\n\n${USAGE}`);
    return process.exit(2);
  }
}

const values = readArguments();
if (values.help) {
  process.stdout.write(USAGE);
  process.exit(0);
}

/** The seconds per cycle for each simulation scenario and each real-process suite. A long soak repeats the cycle. */
const seconds = { scenario: 300, real: values.sample ? 25 : 300 };
const FUZZ_INPUTS = 1_000_000;
/**
 * A short run (`--sample`) always uses the same seeds. If it starts to fail, the cause is therefore a code change and
 * not a new seed. Long runs use new seeds.
 */
const firstSeed = values.sample ? 1 : Date.now() % 1_000_000_000;
const pool = new SeedPool({ jobs: availableParallelism() });
let seed = values.seed === undefined ? firstSeed : Number(values.seed);
let passed = 0;
let failed = 0;
const running = new Set<AsyncDisposableStack>();

for (const signal of ['SIGINT', 'SIGTERM'] as const) {
  process.on(signal, () => {
    const stopped = [...running].map((processes) => processes.disposeAsync());
    void Promise.allSettled(stopped).then(() => process.exit(1));
  });
}

async function soakScenario(name: string, from: number): Promise<void> {
  const untilMs = performance.now() + seconds.scenario * 1000;
  let next = from;
  let wrong = 0;
  while (performance.now() < untilMs) {
    const task = { subject: name, seed: next++ };
    const [violation] = (await pool.play(task)).violations;
    if (violation === undefined) passed += 1;
    else {
      wrong += 1;
      failed += 1;
      print(`FAILED ${name} seed ${task.seed}: ${violation}`);
      print(`  replay: npm run simulate -- --scenario=${name} --seed=${task.seed}`);
    }
  }
  print(`${name}: seeds ${from} to ${next - 1}, ${wrong} failed`);
}

async function soakBug({ name, finding }: PlantedBug, from: number): Promise<void> {
  const found = await findBug(pool.subject(name), finding, { from, most: SEEDS_FOR_A_BUG });
  if (found === undefined) failed += 1;
  else passed += 1;
  const verdict =
    found === undefined ? `NOT FOUND (${SEEDS_FOR_A_BUG} seeds)` : `found by seed ${found.seed}`;
  print(`planted bug, ${name}: ${verdict}`);
}

async function soakReal(suite: RealSuite, etcdBinary: string | undefined): Promise<void> {
  if (suite.needsEtcd && etcdBinary === undefined) {
    print(`${suite.name}: left out, there is no etcd: install etcd-server, or set ETCD_BIN`);
    return;
  }
  const own = seed++;
  print(`${suite.name}: real processes, seed ${own}`);
  const processes = new AsyncDisposableStack();
  running.add(processes);
  const { violations, counts } = await runRealSuite(suite, {
    etcdBinary,
    seed: own,
    seconds: seconds.real,
    isSample: values.sample,
    running: processes,
    tell: (line) => print(`  ${suite.name}: ${line}`),
  });
  running.delete(processes);
  passed += violations.length === 0 ? (counts['rounds'] ?? 0) : 0;
  failed += violations.length;
  print(`${suite.name}: ${JSON.stringify(counts)}, ${violations.length} failed`);
  for (const violation of violations) print(`  ${violation}`);
  if (violations.length > 0) print(`  again: npm run soak -- --real=${suite.name} --seed=${own}`);
}

async function soakParser(parser: string): Promise<void> {
  const own = seed++;
  try {
    await fuzz(parser, own, FUZZ_INPUTS);
    passed += 1;
    print(`fuzz ${parser}: ${FUZZ_INPUTS} inputs of seed ${own}`);
  } catch (error) {
    failed += 1;
    print(`FAILED ${error instanceof Error ? error.message : String(error)}`);
  }
}

/** Runs the jobs in parallel, one per CPU core. */
async function runAll(jobs: readonly (() => Promise<void>)[]): Promise<void> {
  const left = [...jobs];
  const worker = async (): Promise<void> => {
    for (let job = left.shift(); job !== undefined; job = left.shift()) await job();
  };
  await Promise.all(Array.from({ length: availableParallelism() }, worker));
}

/** Runs one real-process suite for each kind of fault, briefly. Each has its own process, so that it can be timed. */
async function runSample(): Promise<void> {
  findEtcd();
  const root = path.resolve(import.meta.dirname, '..');
  const results = await runQueue(planStep('soak', root), { root, slots: availableParallelism() });
  recordResults('soak', results);
  for (const line of slowestLines(results)) print(line);
  failed = results.filter(({ failures }) => failures.length > 0).length;
  passed = results.length - failed;
}

async function runSweep(): Promise<void> {
  const problems = await sweepSampledSeeds(pool, availableParallelism(), print);
  for (const problem of problems) print(`FAILED ${problem}`);
  failed += problems.length;
}

async function runSimulation(): Promise<void> {
  const from = seed;
  // The seed advances far enough that the next cycle repeats none of this cycle's seeds.
  seed += 100_000;
  await runAll([
    ...scenarios.map(
      ({ name }) =>
        () =>
          soakScenario(name, from),
    ),
    ...plantedBugs.map((bug) => () => soakBug(bug, from)),
  ]);
}

async function runReal(suites: readonly RealSuite[]): Promise<void> {
  const etcdBinary = findEtcd();
  for (const suite of suites) await soakReal(suite, etcdBinary);
}

async function main(): Promise<void> {
  if (values.real !== undefined) {
    await runReal(realSuites.filter(({ name }) => name === values.real));
    return;
  }
  if (values.sample) {
    await runSample();
    return;
  }
  const untilMs = performance.now() + Number(values.minutes) * 60_000;
  await runAll(PARSERS.map((parser) => () => soakParser(parser)));
  if (values.fuzz) return;
  await runSweep();
  do {
    await runSimulation();
    await runReal(realSuites);
  } while (performance.now() < untilMs);
}

useBundles();
await main();
pool.close();
print(`${passed} passed, ${failed} failed`);
if (failed > 0 || passed === 0) process.exitCode = 1;
