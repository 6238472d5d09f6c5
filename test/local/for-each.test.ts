/** Tests a job with `forEach` on two storage replica sets of real processes. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { describe, it } from 'node:test';
import { promisify } from 'node:util';
import { connect } from '@tonearm/runtime/client';
import { startCluster } from '@tonearm/runtime/testing';
import { bareEnvironment, TONEARM } from '../support/programs.ts';
import { waitUntil } from '../support/wait-until.ts';
import type { meters, recount } from './fixtures/for-each.ts';

const [METERS, READINGS] = [30, 200];

describe('a job with forEach', () => {
  it('visits each row once, although it is paused and a leader is killed', async () => {
    await using cluster = await startCluster({
      main: new URL('fixtures/for-each-application.ts', import.meta.url),
      replicaSets: [
        { name: 'a', roles: ['meters', 'vshard-router'] },
        { name: 'b', roles: ['meters'], instances: 2 },
      ],
    });
    await using client = await connect(cluster.instance('a-0'));
    const app = client.role<typeof meters>('meters');
    const jobs = client.job<typeof recount>('recount');
    const timeoutMs = 120_000;
    for (let at = 0; at < METERS; at++) await app.fill({ meter: `m-${at}`, count: READINGS });

    await cluster.request('POST', '/admin/jobs/pause', { name: 'recount' });
    const id = await jobs.enqueue();
    const [program, ...args] = TONEARM;
    const env = { ...bareEnvironment(), TONEARM_CLUSTER_COOKIE: cluster.password };
    const list = [...args, 'job', 'list', 'recount', '--url', cluster.url];
    const { stdout } = await promisify(execFile)(program, list, { env });
    assert.match(stdout, new RegExp(`${id} +paused +reading +${await app.visited(1)} +\\d+%`));

    await cluster.request('POST', '/admin/jobs/resume', { name: 'recount' });
    await waitUntil('the first rows', async () => (await app.visited(1)) > 0, timeoutMs);
    await cluster.killLeader('b');
    await jobs.wait(id, { timeoutMs });
    assert.equal(await app.visited(1, { timeoutMs }), METERS * READINGS);
  });
});
