/**
 * Runs one test tier (a group of test files) in several worker processes. `test/runner/tiers.ts` defines the files of
 * each tier, and which of them may run at the same time.
 */
import path from 'node:path';
import { parseArgs } from 'node:util';
import { useBundles } from './runner/bundles.ts';
import { recordResults } from './runner/record.ts';
import { closingLines } from './runner/results.ts';
import { print, runQueue } from './runner/run-queue.ts';
import { defaultSlots, filesOf, isSoakFile, jobsOf, type Tier, tiers } from './runner/tiers.ts';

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

const { values, positionals } = readArguments();
if (values.help) {
  process.stdout.write(USAGE);
  process.exit(0);
}
const tier =
  (tiers as Record<string, Tier | undefined>)[values.tier] ??
  refuse(`--tier: there is no tier "${values.tier}"`);
const slots = Number(values.jobs);
if (!Number.isInteger(slots) || slots < 1)
  refuse(`--jobs must be a whole number from 1 on, not "${values.jobs}"`);

const only = [...values.only, ...positionals].flatMap((texts) => texts.split(',')).filter(Boolean);
const files = filesOf(tier, root)
  .filter((file) => values.soak || !isSoakFile(file))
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
const results = await runQueue(jobsOf(tier, files), {
  root,
  slots,
  isVerbose: values.verbose,
  // A suite's soak variant takes several times as long as the variant that CI runs.
  patience: values.soak ? 3 : 1,
});
recordResults([values.tier, values.label ?? []].flat().join('-'), results);
print(closingLines(results).join('\n'));
if (results.some(({ failures }) => failures.length > 0)) process.exitCode = 1;
