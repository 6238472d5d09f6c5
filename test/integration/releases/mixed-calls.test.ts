/**
 * Tests pipelined calls beside the last release. There is a router of each version, and each storage replica set has a
 * member of each. CI mixes these versions in the rollout of `up/release-0-6.test.ts`.
 */

import assert from 'node:assert/strict';
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { it } from 'node:test';
import { pathToFileURL } from 'node:url';
import { type Client, connect } from '@tonearm/runtime/client';
import { RUNTIME_VERSION } from '../../../runtime/src/instance/runtime-version.ts';
import { LocalCluster } from '../../support/clusters/local-cluster.ts';
import { extractRuntime } from '../../support/released-runtime.ts';
import { onlyInSoak } from '../../support/soak.ts';
import { eventually, waitUntil } from '../../support/wait-until.ts';
import { auditedCalls, sendAsToken } from '../../support/workloads/audited-calls.ts';
import type { tallying } from '../fixtures/mixed-tallies.ts';
import { tallies } from '../fixtures/tally-space.ts';
import { LAST_RELEASE, needsLastRelease } from './last-release.ts';

const [OLD, NEW] = [LAST_RELEASE.reports, RUNTIME_VERSION];
const FIXTURES = path.resolve(import.meta.dirname, '../fixtures');
const RELEASED = new Set(['router-0', 'storage-1-0', 'storage-2-1']);
const WRITERS_PER_CLIENT = 8;
const TIMEOUT_MS = 120_000;

/** Increments a tally of its own, and reads it back with crud. Odd writers use idempotency keys. */
class Writer {
  count = 0;
  isStopped = false;
  readonly ended: Promise<void>;

  constructor(client: Client, id: number) {
    this.ended = this.#run(client, id);
  }

  async #run(client: Client, id: number): Promise<void> {
    const role = client.role<typeof tallying>('app.roles.storage');
    while (!this.isStopped) {
      const value = this.count + 1;
      const options = id % 2 === 1 ? { idempotencyKey: String(value) } : {};
      assert.equal(await role.increment({ id }, options), value);
      assert.deepEqual(await client.space(tallies).get(id), { id, value });
      this.count = value;
    }
  }
}

const skip = onlyInSoak.skip || needsLastRelease.skip;

it('serves routed and direct clients beside the last release, through failovers and bucket moves', {
  skip,
}, async (t) => {
  await using running = new AsyncDisposableStack();
  const folder = mkdtempSync(path.join(tmpdir(), 'tonearm-mixed-'));
  running.defer(() => rmSync(folder, { recursive: true, force: true }));
  const tree = extractRuntime(LAST_RELEASE.commit, folder, []);
  for (const file of ['mixed-tallies.ts', 'tally-space.ts'])
    cpSync(path.join(FIXTURES, file), path.join(tree, file));
  const old = {
    args: [path.join(tree, 'runtime/dist/launcher/main.js'), path.join(tree, 'mixed-tallies.ts')],
    environment: {},
  };
  const cluster = running.use(
    await LocalCluster.start({
      provider: 'stateboard',
      routers: 2,
      storages: [2, 2],
      bucketCount: 30,
      application: path.join(FIXTURES, 'mixed-tallies.ts'),
      commandOf: (name) => (RELEASED.has(name) ? old : undefined),
    }),
  );
  const oldClient = pathToFileURL(path.join(tree, 'runtime/dist/client/index.js')).href;
  const released = (await import(oldClient)) as { readonly connect: typeof connect };
  const clients: Client[] = [];
  for (const { addresses, password } of cluster.routers) {
    const routed = { addresses, password, timeoutMs: TIMEOUT_MS };
    clients.push(
      running.use(await connect(routed)),
      running.use(await connect({ ...routed, direct: true, directFunctions: true })),
      running.use(await released.connect({ ...routed, direct: true })),
    );
  }
  const writers = Array.from(
    { length: WRITERS_PER_CLIENT * clients.length },
    (_, id) => new Writer(clients[Math.floor(id / WRITERS_PER_CLIENT)]!, id),
  );
  const ended = Promise.all(writers.map((writer) => writer.ended));
  running.defer(async () => {
    for (const writer of writers) writer.isStopped = true;
    await ended;
  });
  const advance = (): Promise<unknown> => {
    const goals = writers.map(({ count }) => count + 20);
    const isReached = (): boolean => writers.every(({ count }, at) => count >= goals[at]!);
    return Promise.race([ended, waitUntil('every writer advances', isReached, TIMEOUT_MS)]);
  };
  const leaderVersions = (): Promise<readonly string[]> =>
    Promise.all(
      [0, 1].map(async (set) => (await (await cluster.settled(set)).status()).runtimeVersion),
    );

  await advance();
  assert.deepEqual(await leaderVersions(), [OLD, NEW]);
  const send = await sendAsToken(cluster.routers[1]!, 'reader');
  for (let key = 0; key < 30; key++) await send('/crud/get', { space: tallies.name, key });
  await send('/admin/snapshot', {});
  const assertAudited = (): Promise<unknown> =>
    eventually('the calls are audited', async () => {
      for (const one of cluster.instances)
        assert.equal(await auditedCalls(one, 'token:reader'), 31);
    });
  await assertAudited();
  // Both versions store receipts here, and the other version reads each after the failovers.
  const callAll = (client: Client, more = {}) =>
    Array.from({ length: 10 }, (_, at) =>
      client
        .role<typeof tallying>('app.roles.storage')
        .increment({ id: 1000 + at }, { idempotencyKey: 'once', ...more }),
    );
  const first = await Promise.all(callAll(clients[0]!));
  for (const set of [0, 1]) {
    const leader = await cluster.settled(set);
    await leader.killDataProcess();
    await advance();
    leader.start();
    await cluster.ready([leader]);
  }
  assert.deepEqual(await leaderVersions(), [NEW, OLD]);
  for (const client of clients) {
    assert.deepEqual(await Promise.all(callAll(client)), first);
    const waits = callAll(client, { waitFor: 'mutationJobs' });
    await Promise.all(waits.map((call) => assert.rejects(call, { code: 'JOB_OUTCOME_UNKNOWN' })));
  }
  // Every third client is of the last release, and knows no effects.
  for (const client of clients.filter((_, at) => at % 3 !== 2)) {
    const waits = callAll(client, { waitFor: 'mutationJobs' });
    await Promise.all(waits.map((call) => assert.rejects(call, { effect: 'applied' })));
    for (let id = 1000; id < 1010; id++) {
      const duplicate = client.space(tallies).insert({ id, value: 0 });
      await assert.rejects(duplicate, { code: 'DUPLICATE_KEY', effect: 'none' });
    }
  }
  await cluster.weigh(1, 0);
  await cluster.holds(30, 0);
  await advance();
  await cluster.weigh(1, 1);
  await cluster.holds(15, 15);
  await advance();
  await assertAudited();
  t.diagnostic(`${writers.reduce((sum, { count }) => sum + count, 0)} increments`);
});
