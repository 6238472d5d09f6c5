/** Tests that a `queryAll` sees all or nothing of each mutation across keys, and what that costs the mutations. */
import assert from 'node:assert/strict';
import { after, before, beforeEach, it, type TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Client, connect } from '@tonearm/runtime/client';
import { OLDEST_LEVEL, type RebalancerOverview } from '@tonearm/runtime/internal/contract';
import { CommitPauses } from '../../../runtime/src/functions/steps/commit-pauses.ts';
import { Intents } from '../../../runtime/src/functions/steps/intents.ts';
import { LEVEL_KEY } from '../../../runtime/src/membership/core/capability-level.ts';
import { BucketReferences } from '../../../runtime/src/sharding/buckets/bucket-references.ts';
import { bucketIdStrCrc32 } from '../../../runtime/src/sharding/core/bucket-id.ts';
import { RouterService } from '../../../runtime/src/sharding/router/router-service.ts';
import { bodyOf } from '../../../runtime/src/testing/admin-request.ts';
import { waitUntil } from '../../support/wait-until.ts';
import { bank, bankWithoutSteps } from './fixtures/bank-role.ts';
import { type SimulatedCluster, startCluster } from './support/clusters.ts';
import { delayParts } from './support/delay-parts.ts';
import { ReleaseCluster } from './support/release-cluster.ts';
import { describeSimulated, world } from './support/simulated-suite.ts';

const BUCKETS = 12;
const START = 1000;

/** Returns an account in this bucket. The first half of the buckets start on the first storage. */
function accountIn(bucketId: number): string {
  for (let number = 0; ; number++)
    if (bucketIdStrCrc32([`k${number}`], BUCKETS) === bucketId) return `k${number}`;
}

const [ANN, AL, BOB, BEA] = [1, 2, 11, 12].map(accountIn) as [string, string, string, string];
const ALL = [ANN, AL, BOB, BEA];
const TOTAL = ALL.length * START;

function countPauses({ mock }: TestContext): () => number {
  const spies = (['pause', 'pauseInTurn'] as const).map((name) =>
    mock.method(CommitPauses.prototype, name),
  );
  return () => spies.reduce((sum, spy) => sum + spy.mock.callCount(), 0);
}

describeSimulated('a queryAll beside mutations across keys', () => {
  let cluster: SimulatedCluster;
  let client: Client;
  const role = () => client.role<typeof bank>('store');

  before(async () => {
    cluster = await startCluster(
      { appName: 'bank', roles: [bank] },
      {
        replicaSets: [
          { name: 'router', roles: ['failover-coordinator'] },
          { name: 'a', roles: ['store'], instances: 2 },
          { name: 'b', roles: ['store'], instances: 2 },
        ],
        bucketCount: BUCKETS,
      },
    );
    client = await connect({
      addresses: cluster.addresses,
      password: cluster.password,
      timeoutMs: 60_000,
    });
  });
  beforeEach(() => Promise.all(ALL.map((id) => role().open({ id, amount: START }))));
  after(async () => {
    await client.close();
    await cluster.stop();
  });

  /** Makes the steps within replica set `a` lock their buckets, as they do when they find one busy. */
  async function sendAllSteps({ mock }: TestContext): Promise<void> {
    mock.property((await cluster.leader('a')).inside!.functions.steps.host, 'openCause', undefined);
  }

  /** Transfers money and reads the total until `work` ends. Each loop rests for `restMs` between its calls. */
  async function underLoad(
    { readers, restMs }: { readonly readers: number; readonly restMs: number },
    work: (done: { readonly transfers: number; readonly reads: number }) => Promise<unknown>,
  ): Promise<void> {
    const done = { transfers: 0, reads: 0 };
    const load = { isOver: false };
    const repeat = async (call: () => Promise<void>): Promise<void> => {
      while (!load.isOver) await call().then(() => sleep(restMs));
    };
    const random = world().time.random('transfers');
    const transfer = async (): Promise<void> => {
      await role().transfer({ from: random.pick(ALL), to: random.pick(ALL), amount: 1 });
      done.transfers++;
    };
    const read = async (): Promise<void> => {
      assert.equal(await role().total(), TOTAL);
      done.reads++;
    };
    const calls = [transfer, transfer, transfer, ...Array.from({ length: readers }, () => read)];
    await Promise.all([...calls.map(repeat), work(done)].map((one) => one.finally(stop)));
    function stop(): void {
      load.isOver = true;
    }
  }

  async function setB(): Promise<RebalancerOverview['groups'][number]['replicaSets'][number]> {
    const overview = bodyOf(await cluster.request('GET', '/admin/rebalancer'));
    return (overview as RebalancerOverview).groups[0]!.replicaSets.find(
      ({ name }) => name === 'b',
    )!;
  }

  async function weighB(weight: 0 | 1): Promise<void> {
    const replicaSets = [{ uuid: (await setB()).uuid, weight }];
    bodyOf(await cluster.request('PATCH', '/admin/topology', { replicaSets }));
    const buckets = (weight * BUCKETS) / 2;
    await waitUntil('the buckets have moved', async () => (await setB()).buckets === buckets);
  }

  it('pauses nothing while no such mutation commits', async (context) => {
    const pauses = countPauses(context);
    assert.equal(await role().total(), TOTAL);
    assert.equal(pauses(), 0);
  });

  it('waits for the steps of an acknowledged mutation to be applied', async (context) => {
    const lost = context.mock.method(Intents.prototype, 'apply', async () => false);
    await role().transfer({ from: ANN, to: BOB, amount: 10 });
    await assert.rejects(role().total(undefined, { timeoutMs: 1000 }), {
      code: 'BUCKET_MOVING',
      message: /store\.transfer has committed, but its writes to bucket 11 are not applied yet/,
    });
    const total = role().total();
    lost.mock.restore();
    assert.equal(await total, TOTAL);
  });

  for (const [what, disturb] of [
    ['its pause has expired', async () => undefined],
    [
      'a new leader knows nothing of its pause',
      async () => {
        (await cluster.killLeader('a')).start();
        await cluster.waitUntilHealthy();
      },
    ],
  ] as const) {
    it(`starts again if a mutation commits between its parts, because ${what}`, async (context) => {
      const gate: PromiseWithResolvers<void> = Promise.withResolvers();
      const sent: string[] = [];
      delayParts(context, (set) => (sent.push(set), set === 'b' ? gate.promise : undefined));
      await role().transfer({ from: ANN, to: BOB, amount: 1 });
      const total = role().total();
      await waitUntil('the parts are asked for', () => sent.length === 2, 10_000, 1);
      await disturb();
      await role().transfer({ from: ANN, to: BOB, amount: 10 });
      gate.resolve();
      assert.equal(await total, TOTAL);
      assert.ok(sent.length >= 4);
    });
  }

  it('reports an error of run only if it has not seen half of a transaction', async (context) => {
    await sendAllSteps(context);
    const gate: PromiseWithResolvers<void> = Promise.withResolvers();
    const sent: string[] = [];
    delayParts(context, (set) => (sent.push(set), gate.promise));
    const checked = role().requireSum(TOTAL / 2);
    await waitUntil('the parts are asked for', () => sent.length === 2, 10_000, 1);
    const lost = context.mock.method(Intents.prototype, 'apply', async () => false);
    await role().transfer({ from: ANN, to: AL, amount: 10 });
    gate.resolve();
    await waitUntil('they are asked for again', () => sent.length > 2, 10_000, 1);
    lost.mock.restore();
    assert.equal(await checked, true);
    await assert.rejects(role().requireSum(0), { code: 'WRONG_SUM' });
  });

  it('pauses nothing while it waits for an unavailable replica set', async (context) => {
    await sendAllSteps(context);
    await role().transfer({ from: ANN, to: AL, amount: 1 });
    await Promise.all(cluster.replicaSet('b').map((one) => one.kill()));
    const pauses = countPauses(context);
    const totals = [role().total()];
    for (let left = 10; left > 0; left--) {
      await role().transfer({ from: ANN, to: AL, amount: 1 });
      totals.push(role().total());
      await sleep(100);
    }
    assert.equal(pauses(), 0);
    for (const one of cluster.replicaSet('b')) one.start();
    assert.deepEqual(new Set(await Promise.all(totals)), new Set([TOTAL]));
    await cluster.waitUntilHealthy();
  });

  it('neither starves busy steps, nor is starved by them', () =>
    underLoad({ readers: 8, restMs: 0 }, (done) =>
      waitUntil('both make progress', () => done.transfers >= 100 && done.reads >= 100, 30_000, 10),
    ));

  it('pauses commits for longer if it reads for long, and they wait', (context) => {
    delayParts(context, (set) => (set === 'b' ? sleep(2500) : undefined));
    return underLoad({ readers: 1, restMs: 300 }, (done) =>
      waitUntil('the reads succeed', () => done.reads >= 2),
    );
  });

  it('starts again if buckets have moved, and asks further transfers to wait', async (context) => {
    const gate: PromiseWithResolvers<void> = Promise.withResolvers();
    const sent: string[] = [];
    delayParts(context, (set) => (sent.push(set), gate.promise));
    const asked = context.mock.method(BucketReferences.prototype, 'wroteInVain');
    const total = role().total();
    await waitUntil('the parts are asked for', () => sent.length === 2);
    await Promise.all([weighB(0), sleep(500)]);
    gate.resolve();
    assert.equal(await total, TOTAL);
    assert.ok(asked.mock.callCount() > 0);
    await weighB(1);
  });

  it('conserves money through bucket moves and lost leaders', () =>
    underLoad({ readers: 2, restMs: 100 }, async (done) => {
      for (const [weight, set] of [
        [0, 'a'],
        [1, 'b'],
      ] as const) {
        await weighB(weight);
        (await cluster.killLeader(set)).start();
        await cluster.waitUntilHealthy();
        const goal = done.reads + 10;
        await waitUntil('the readers make progress', () => done.reads >= goal);
      }
    }));
});

describeSimulated('a queryAll during rollouts', () => {
  it('takes one round without steps or beside 0.6.0, and otherwise sees whole transactions', async (context) => {
    await using cluster = await ReleaseCluster.start({ roles: [bankWithoutSteps] });
    const role = () => cluster.on(0).call(bank);
    for (const id of ALL) await role().open({ id, amount: START });
    const sent = context.mock.method(RouterService.prototype, 'callWhole');
    const rounds = async (): Promise<number> => {
      sent.mock.resetCalls();
      assert.equal(await role().total(), TOTAL);
      return sent.mock.callCount() / 2;
    };
    assert.equal(await rounds(), 1);

    // Only one storage has steps, and the router has none.
    await cluster.update(1, { roles: [bank] });
    const lost = context.mock.method(Intents.prototype, 'apply', async () => false);
    await cluster.on(1).call(bank).transfer({ from: ANN, to: AL, amount: 10 });
    const total = role().total(undefined, { timeoutMs: 60_000 });
    await sleep(100);
    lost.mock.restore();
    assert.equal(await total, TOTAL);
    assert.equal(await rounds(), 2);

    cluster.instance(2).inside!.membership.service.setPayload(LEVEL_KEY, String(OLDEST_LEVEL));
    await waitUntil('the router knows of the older release', async () => (await rounds()) === 1);
  });
});
