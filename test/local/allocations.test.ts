/**
 * Guards the speed of functions by the bytes that they allocate on the JavaScript heap. Unlike time, that figure repeats
 * on a busy machine. It does not see tree searches or copying, which `npm run bench` does.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import path from 'node:path';
import { it } from 'node:test';
import { promisify } from 'node:util';

/** The most bytes that one call may allocate. */
const CEILINGS = {
  mutation: 8850,
  query: 5500,
  'scan of 200 rows': 34_700,
};

/** Compilation on other threads, and a growing young generation, would make the figures depend on timing. */
const FLAGS = ['--single-threaded', '--min-semi-space-size=8', '--max-semi-space-size=8'];

it('functions allocate no more than their ceilings', async (context) => {
  const script = path.join(import.meta.dirname, 'fixtures/measure-allocations.ts');
  const args = ['--conditions=source', ...FLAGS, script];
  // Coverage and Node options would change what is allocated, so the environment is not inherited.
  const env = { NODE_V8_COVERAGE: '' };
  const { stdout } = await promisify(execFile)(process.execPath, args, { env });
  context.diagnostic(`bytes per call: ${stdout}`);
  const measured = JSON.parse(stdout) as Record<string, number>;
  const exceeded = Object.entries(CEILINGS)
    .filter(([name, ceiling]) => !(measured[name]! <= ceiling))
    .map(
      ([name, ceiling]) =>
        `A ${name} allocates ${measured[name]} bytes, and its ceiling is ${ceiling}.`,
    );
  const advice =
    'Look for new objects, closures or promises on the path of a call. If they are needed, or Node has changed, ' +
    'set CEILINGS in test/local/allocations.test.ts to the new figure plus 5%.';
  assert.ok(exceeded.length === 0, [...exceeded, advice].join('\n'));
});
