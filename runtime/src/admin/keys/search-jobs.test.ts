import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ClusterError } from '../../foundation/errors.ts';
import { bucketMark } from '../../storage/core/buckets/bucket-cover.ts';
import { type JobSearch, searchJobs } from './search-jobs.ts';

type Reply = Awaited<ReturnType<JobSearch['ask']>>;

const job = { name: 'credit', isIncoming: true, isDead: false, count: 1 };

/** Of the two buckets, the second has the job. */
function searched(...buckets: number[]): Reply {
  const sum = buckets.reduce((total, id) => (total + bucketMark(id)) >>> 0, 0);
  const counts = buckets.includes(2) ? [job] : [];
  return { counts, hasJobs: true, cover: { count: buckets.length, sum } };
}

/** Each round has the replies of `a` and `b`, and the last one is repeated. */
async function search(...rounds: (readonly (Reply | undefined)[])[]): Promise<unknown> {
  const { incomingJobs, unsearched } = await searchJobs({
    storages: ['a', 'b'].map((uuid) => ({ uuid, group: 'default' })),
    bucketCount: () => 2,
    nameOf: (uuid) => uuid,
    ask: async ({ uuid }) =>
      rounds[0]?.[uuid === 'a' ? 0 : 1] ?? Promise.reject(new ClusterError('NO_LEADER')),
    async pause() {
      if (rounds.length > 1) rounds.shift();
    },
  });
  return [incomingJobs[0]?.count ?? 0, unsearched];
}

describe("the search for a key's jobs", () => {
  it('is repeated if a moving bucket was missed or searched twice', async () => {
    const settled = [searched(1), searched(2)];
    assert.deepEqual(await search([searched(1), searched()], settled), [1, []]);
    assert.deepEqual(await search([searched(1, 2), searched(2)], settled), [1, []]);
  });

  it('names the replica sets that did not respond, or whose buckets keep moving', async () => {
    assert.deepEqual(await search([undefined, searched(2)]), [1, ['a']]);
    assert.deepEqual(await search([searched(1), searched()]), [0, ['a', 'b']]);
  });

  it('accepts the reply of version 0.6.0', async () => {
    assert.deepEqual(await search([searched(1), [job]]), [1, []]);
  });
});
