/**
 * Runs one test tier (a group of test files) in several worker processes. `test/runner/tiers.ts` defines the files of
 * each tier, and which of them may run at the same time.
 */
import { globSync } from 'node:fs';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { shareCompileCache } from '../cli/src/compile-cache.ts';
import { closingLine, type FileResult, fileLine } from './runner/results.ts';
import { runJob } from './runner/run-job.ts';
import { runJobs } from './runner/schedule.ts';
import { defaultSlots, tiers } from './runner/tiers.ts';

const USAGE = `npm test                           the tier that needs only Node
npm test -- --only=crud,failover   files whose path contains one of the texts (--only may be repeated)
npm test -- --jobs=1               one worker process at a time (default here: ${defaultSlots})
npm test -- --verbose              list every test, not only every file
npm test -- --tier=NAME            one of ${Object.keys(tiers).join(', ')}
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
const files = globSync([...tier.patterns], { cwd: root })
  .map((file) => file.replaceAll(path.sep, '/'))
  .filter((file) => !/(^|\/)(node_modules|dist)\//.test(file))
  .filter((file) => values.soak || !file.startsWith('test/integration/soak/'))
  .filter((file) => only.length === 0 || only.some((text) => file.includes(text)))
  .sort();
const unmatched = only.filter((text) => !files.some((file) => file.includes(text)));
if (files.length === 0 || unmatched.length > 0) {
  const wanted = unmatched.length > 0 ? unmatched : tier.patterns;
  process.stderr.write(`no test file matches ${wanted.join(' ')}\n`);
  process.exit(1);
}

if (values.soak) process.env['TONEARM_SOAK'] = 'true';
shareCompileCache(process.env);
await tier.prepare?.(files);
const jobs = tier.plan(files);
const isLive = jobs.length === 1;
const results: FileResult[] = [];
await runJobs(jobs, slots, async (job) => {
  // A suite's soak variant takes several times as long as the variant that CI runs.
  const limitMs = tier.limitMinutes * 60_000 * (values.soak ? 3 : 1);
  const outcome = await runJob(job, { root, limitMs, isLive });
  results.push(...outcome.results);
  if (values.verbose) process.stdout.write(outcome.output);
  else if (outcome.results.some(({ failures }) => failures.length > 0))
    process.stdout.write(outcome.output.replaceAll(/^ *[✔▶] .*\n/gm, ''));
  for (const result of outcome.results) print(fileLine(result, root));
});

const failures = results.flatMap(({ file, failures: names }) =>
  names.map((name) => `✖ ${path.relative(root, file)}: ${name}`),
);
print(['', ...failures, closingLine(results)].join('\n'));
if (failures.length > 0) process.exitCode = 1;
