/** Checks that each job has taken effect once, and that the events of the change stream add up to the stored rows. */
import assert from 'node:assert/strict';
import {
  jobPageSchema,
  jobsOverviewSchema,
  streamsOverviewSchema,
} from '@tonearm/runtime/internal/contract';
import { despite } from '../../support/wait-until.ts';
import { FAILING_OVER } from '../expected-errors.ts';
import { untilPasses } from '../patience.ts';
import { ACCOUNTS } from '../workload.ts';
import type { World } from '../world.ts';

/** Every change of an account enqueues a job that makes the same change to the account's tally, on another key. */
export async function checkJobs({ cluster, workload, shape }: World): Promise<void> {
  if (shape.isStalled) return;
  await untilPasses('the tallies to match the accounts', async () => {
    const { jobs, missing } = jobsOverviewSchema.parse(await cluster.admin('GET', '/admin/jobs'));
    // A doomed job stays dead after its compensation.
    const left = jobs.filter(({ name, counts }) =>
      Object.values(name === 'doomed' ? { ...counts, dead: 0 } : counts).some((count) => count > 0),
    );
    if (workload.mayLoseWrites) for (const { name } of left) await cancelRestored(cluster, name);
    assert.deepEqual([left, missing], [[], []]);
    const differences = new Map<number, number>();
    for (const { id, value } of await workload.accounts('primary')) differences.set(id, value);
    for (const [id, value] of await workload.tallies())
      differences.set(id, (differences.get(id) ?? 0) - value);
    const errors = new Map([...differences].filter(([, difference]) => difference !== 0));
    if (workload.mayLoseWrites) workload.tallyErrors = errors;
    assert.deepEqual(errors, workload.tallyErrors);
  });
}

/** The restore of one replica set makes its pending mutation jobs dead, and the manual leaves each of them to a person. */
async function cancelRestored(cluster: World['cluster'], name: string): Promise<void> {
  const page = jobPageSchema.parse(await cluster.admin('GET', `/admin/jobs/${name}?state=dead`));
  for (const { id, error } of page.jobs)
    if (error?.includes('was restored to') === true)
      await cluster.admin('POST', '/admin/jobs/cancel', { id });
}

export async function checkStream({ cluster, workload, shape }: World): Promise<void> {
  if (shape.isStalled) return;
  const { mirror } = workload;
  // A new leader accepts writes a moment before it serves streams.
  const pull = despite([FAILING_OVER], async () => mirror.pull(await cluster.client()));
  await untilPasses('the events to add up to the rows', async () => {
    while (await pull());
    const { streams, missing } = streamsOverviewSchema.parse(
      await cluster.admin('GET', '/admin/streams'),
    );
    assert.deepEqual(missing, []);
    assert.partialDeepStrictEqual(streams, [{ events: 0, copyingBuckets: 0 }]);
    const stored = [
      ...(await workload.accounts('primary')).map((row) => ({ space: ACCOUNTS, ...row })),
      ...(await workload.rowsOf('in_memory')).map((row) => ({ space: 'in_memory', ...row })),
    ];
    assert.deepEqual(
      new Map([...mirror.rows].map(([key, { value }]) => [key, value])),
      new Map(stored.map(({ space, id, value }) => [`${space}/${id}`, value])),
    );
  });
  assert.deepEqual(mirror.gaps, []);
}
