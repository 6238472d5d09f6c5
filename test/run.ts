/**
 * Runs one test tier (a group of test files) in several worker processes. `test/runner/tiers.ts` defines the files of
 * each tier, and which of them may run at the same time.
 */
import path from 'node:path';
import { parseArgs } from 'node:util';
import { useBundles } from './runner/bundles.ts';
import { recordResults } from './runner/record.ts';
import { closingLine, type FileResult, fileLine, slowestLines } from './runner/results.ts';
import { runJob } from './runner/run-job.ts';
import { runJobs } from './runner/schedule.ts';
import { failUnexpectedSkips } from './runner/skips.ts';
import { defaultSlots, filesOf, tiers } from './runner/tiers.ts';

const USAGE = `npm test                           the quick tier
npm test -- --only=crud,failover   files whose path contains one of the texts (--only may be repeated)
npm test -- --jobs=1               one worker process at a time (default here: ${defaultSlots})
npm test -- --verbose              list every test, not only every file
npm test -- --tier=NAME            one of ${Object.keys(tiers).join(', ')}
npm test -- --label=NAME           record the times in test-results/TIER-NAME.json
npm test -- --prepare              only install and build what the tier needs
npm run test:integration -- --soak also test/integration/soak/ and the variants that CI leaves out
`;
const root = path.resolve(import.meta.dirname, '..');

function refuse(message: string): never {
  process.stderr.write(`${message}\n\n${USAGE}`);
  process.exit(2);
}

function readArguments() {
  try {
    return parseArgs({
      options: {
        tier: { type: 'string', default: 'fast' },
        only: { type: 'string', multiple: true, default: [] },
        jobs: { type: 'string', default: String(defaultSlots) },
        label: { type: 'string' },
        prepare: { type: 'boolean', default: false },
        soak: { type: 'boolean', default: false },
        verbose: { type: 'boolean', default: false },
        help: { type: 'boolean', default: false },
      },
      allowPositionals: true,
    });
  } catch (error) {
    return refuse((error as Error).message);
  }
}

function print(text: string): void {
  process.stdout.write(`${text}\n`);
}

const { values, positionals } = readArguments();
if (values.help) {
  process.stdout.write(USAGE);
  process.exit(0);
}
const tier = tiers[values.tier] ?? refuse(`--tier: there is no tier "${values.tier}"`);
const slots = Number(values.jobs);
if (!Number.isInteger(slots) || slots < 1)
  refuse(`--jobs must be a whole number from 1 on, not "${values.jobs}"`);

const only = [...values.only, ...positionals].flatMap((texts) => texts.split(',')).filter(Boolean);
const files = filesOf(tier, root)
  .filter((file) => values.soak || !/^test\/\w+\/soak\//.test(file))
  .filter((file) => only.length === 0 || only.some((text) => file.includes(text)));
const unmatched = only.filter((text) => !files.some((file) => file.includes(text)));
if (files.length === 0 || unmatched.length > 0) {
  const wanted = unmatched.length > 0 ? unmatched : tier.patterns;
  process.stderr.write(`No test file of the tier "${values.tier}" matches ${wanted.join(' ')}.\n`);
  for (const [name, other] of Object.entries(tiers)) {
    const found = filesOf(other, root).find((file) => wanted.some((text) => file.includes(text)));
    const script = name === 'fast' ? 'test' : `test:${name}`;
    const soak = found?.includes('/soak/') === true ? ' --soak' : '';
    if (found !== undefined)
      process.stderr.write(`Try: npm run ${script} --${soak} --only=${found}\n`);
  }
  process.exit(1);
}

if (values.soak) process.env['TONEARM_SOAK'] = 'true';
useBundles();
await tier.prepare?.(files);
if (values.prepare) process.exit(0);
const jobs = tier.plan(files);
const isLive = jobs.length === 1;
const results: FileResult[] = [];
await runJobs(jobs, slots, async (job) => {
  // A suite's soak variant takes several times as long as the variant that CI runs.
  const limitMs = tier.limitMinutes * 60_000 * (values.soak ? 3 : 1);
  const outcome = await runJob(job, { root, limitMs, isLive });
  const judged =
    process.env['CI'] === 'true' ? outcome.results.map(failUnexpectedSkips) : outcome.results;
  results.push(...judged);
  if (values.verbose) process.stdout.write(outcome.output);
  else if (outcome.results.some(({ failures }) => failures.length > 0))
    process.stdout.write(outcome.output.replaceAll(/^ *[✔▶] .*\n/gm, ''));
  for (const result of judged) print(fileLine(result));
});

const failures = results.flatMap(({ file, failures: names }) =>
  names.map((name) => `✖ ${file}: ${name}`),
);
recordResults([values.tier, values.label ?? []].flat().join('-'), results);
print(['', ...slowestLines(results), '', ...failures, closingLine(results)].join('\n'));
if (failures.length > 0) process.exitCode = 1;
