/** Runs every row of `npm run bench` and its peer for a moment. Each row checks its own results, and no time is judged. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { parseArguments } from '../../bench/arguments.ts';
import { runFeatures } from '../../bench/features/features.ts';
import { table } from '../../bench/features/table.ts';
import { missingFor } from '../../bench/install-missing.ts';
import { Session } from '../../bench/session.ts';

const missing = missingFor('features');
const skip = missing.length > 0 && `no ${missing.join(', ')}`;

it('every row of the benchmark does its work, and has a ratio', { skip }, async () => {
  const parsed = parseArguments(['--rounds=1', '--seconds=0.01', '--rows=1000']);
  assert.equal(parsed.kind, 'run');
  await using session = await Session.start(parsed.options);
  const size = { warmUpRounds: 0, restSeconds: 0, customers: 10 };
  const { comparisons, failures } = await runFeatures(session, size);
  assert.deepEqual(failures, []);
  assert.deepEqual(
    comparisons.filter(({ ratio }) => ratio !== null).map(({ id }) => id),
    table.map(({ name }) => name),
  );
});
