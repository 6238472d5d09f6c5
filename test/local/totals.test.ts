/** Adds a total in a rollout of real processes, imports rows and moves buckets. */
import assert from 'node:assert/strict';
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, DateTime } from '@tonearm/runtime/client';
import { outputOf, runTonearm } from '../support/clients/tonearm-command.ts';
import { LocalCluster } from '../support/clusters/local-cluster.ts';
import { instanceCommand } from '../support/instance-command.ts';
import { eventually } from '../support/wait-until.ts';
import { usage } from './fixtures/metered-spaces.ts';

const APPLICATION = path.join(import.meta.dirname, 'fixtures/metered-application.ts');
const CUSTOMERS = 40;
/** Each replica set then has too many rows to sum them in one step. */
const ROWS = 4000;
/** This is already February in Berlin. */
const AT = '2027-01-31T23:30:00Z';
const FEBRUARY = '2027-01-31T23:00:00Z';

it('a total that a rollout adds follows an import and the buckets', async () => {
  const updated = new Set<string>();
  const { args, environment } = instanceCommand(APPLICATION);
  await using cluster = await LocalCluster.start({
    provider: 'stateboard',
    storages: [2, 1],
    bucketCount: 30,
    application: APPLICATION,
    commandOf: (name) =>
      updated.has(name) ? { args, environment: { ...environment, TOTALS: '1' } } : undefined,
  });
  const { addresses, password } = cluster.router;
  await using client = await connect({ addresses, password, timeoutMs: 30_000 });
  const at = DateTime.parse(AT)!;
  await client
    .space(usage)
    .insertMany(
      Array.from({ length: ROWS }, (_, id) => ({ customer: id % CUSTOMERS, id, at, units: 2 })),
    );
  const expectGroups = async (countOfFirst: number): Promise<void> => {
    const groups = await client.space(usage.totals.monthly).select();
    const counts = Array.from({ length: CUSTOMERS }, (_, customer) =>
      customer === 0 ? countOfFirst : ROWS / CUSTOMERS,
    );
    assert.deepEqual(
      groups.map((group) => [group.customer, String(group.at), group.count, group.units]),
      counts.map((count, customer) => [customer, FEBRUARY, count, 2 * count]),
    );
  };

  // The first follower with the new code makes the old leaders build the total.
  const leader = await cluster.leaderOf(0);
  const follower = cluster.storages[0]!.find((member) => member !== leader)!;
  await follower.stop();
  updated.add(follower.name);
  follower.start();
  await cluster.ready([follower]);
  const metrics = String((await leader.request('GET', '/metrics')).body);
  assert.match(metrics, /tnt_space_len\{[^}]*name="usage.monthly"[^}]*\} [1-9]/);
  await eventually(
    'the other replica set has it',
    async () => {
      assert.equal(await client.space(usage.totals.monthly).len().catch(String), CUSTOMERS);
    },
    30_000,
  );
  await expectGroups(ROWS / CUSTOMERS);
  await leader.stop();
  updated.add(leader.name);
  leader.start();
  await cluster.ready();

  using folder = mkdtempDisposableSync(path.join(tmpdir(), 'tonearm-totals-'));
  const file = path.join(folder.path, 'usage.jsonl');
  writeFileSync(file, JSON.stringify({ customer: 0, id: ROWS, at: AT, units: 2 }));
  const tonearm = (...words: string[]) => runTonearm(cluster.router, words);
  outputOf(await tonearm('import', 'usage', file));
  assert.match(
    (await tonearm('import', 'usage.monthly', file)).problems,
    /is a total, which cannot be written/,
  );

  await cluster.weigh(1, 0);
  const moved = cluster.holds(30, 0).then(() => true);
  while (!(await Promise.race([moved, sleep(100, false)]))) await expectGroups(101);
  await expectGroups(101);
  const [first = ''] = outputOf(await tonearm('export', 'usage.monthly', '-')).split('\n');
  assert.partialDeepStrictEqual(JSON.parse(first), {
    customer: 0,
    at: FEBRUARY,
    count: 101,
    units: 202,
  });
});
