/** Tests mutations that span the keys of two replica sets, under contention, lost leaders and bucket moves. */
import assert from 'node:assert/strict';
import { AsyncResource } from 'node:async_hooks';
import { after, before, beforeEach, it, type TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Client, connect } from '@tonearm/runtime/client';
import { READ_ONLY_SECTION, type RebalancerOverview } from '@tonearm/runtime/internal/contract';
import { defineRole } from '@tonearm/runtime/role';
import { Intents } from '../../../runtime/src/functions/steps/intents.ts';
import { Participant } from '../../../runtime/src/functions/steps/participant.ts';
import { causeIn, causeKey, isBeyond } from '../../../runtime/src/jobs/core/causes.ts';
import { bucketIdStrCrc32 } from '../../../runtime/src/sharding/core/bucket-id.ts';
import { bodyOf } from '../../../runtime/src/testing/admin-request.ts';
import { eventually, waitUntil } from '../../support/wait-until.ts';
import { bank, bankWithOtherStep, bankWithoutSteps } from './fixtures/bank-role.ts';
import { type SimulatedCluster, startCluster } from './support/clusters.ts';
import { ReleaseCluster } from './support/release-cluster.ts';
import type { SimulatedInstance } from './support/simulated-instance.ts';
import { describeSimulated, world } from './support/simulated-suite.ts';

const BUCKETS = 12;
const START = 1000;

/** Returns an account in this bucket. The first half of the buckets start on replica set `a`. */
function accountIn(bucketId: number): string {
  for (let number = 0; ; number++)
    if (bucketIdStrCrc32([`k${number}`], BUCKETS) === bucketId) return `k${number}`;
}

const [ANN, AL, BOB, BEA] = [1, 2, 11, 12].map(accountIn) as [string, string, string, string];
const ALL = [ANN, AL, BOB, BEA];

const STAGES = [
  'before the hold',
  'after the hold',
  'before the apply',
  'after the apply',
] as const;

interface Gate {
  isReached: boolean;
  /** Lets later calls pass. Those that were stopped never go on, unless `resumes` is true. */
  open(resumes: boolean): void;
}

/** Stops the participants at one stage of the protocol. */
function stopAt({ mock }: TestContext, stage: (typeof STAGES)[number]): Gate {
  const stopped: (() => void)[] = [];
  const stop = (goOn: () => void): void => {
    gate.isReached = true;
    stopped.push(AsyncResource.bind(goOn));
  };
  const pass = (): Promise<void> => new Promise(stop);
  /* eslint-disable @typescript-eslint/unbound-method -- They are called with their receivers. */
  const [{ start }, { apply }] = [Participant.prototype, Intents.prototype];
  /* eslint-enable @typescript-eslint/unbound-method */
  const hold: Participant['start'] = function (this: Participant, plan, request, done) {
    if (stage === 'before the hold') return stop(() => start.call(this, plan, request, done));
    start.call(this, plan, request, {
      resolve: (reply) => stop(() => done.resolve(reply)),
      reject: (error) => done.reject(error),
    });
  };
  const end: Intents['apply'] = async function (this: Intents, ...hold) {
    if (stage === 'before the apply') await pass();
    const isApplied = await apply.apply(this, hold);
    if (stage === 'after the apply') await pass();
    return isApplied;
  };
  const mocked = stage.endsWith('hold')
    ? mock.method(Participant.prototype, 'start', hold)
    : mock.method(Intents.prototype, 'apply', end);
  const gate: Gate = {
    isReached: false,
    open(resumes) {
      mocked.mock.restore();
      if (resumes) for (const goOn of stopped) goOn();
    },
  };
  return gate;
}

/** Returns the numbers of intents and decisions, or nothing if the instance lacks their spaces. */
async function leftOn({ inside }: SimulatedInstance): Promise<number[] | undefined> {
  return inside?.replicaSet?.storage.read(
    (rows) =>
      ['_intent', '_decision'].flatMap((name) => (rows.space(name) ? rows.count(name) : [])),
    { consistency: 'local' },
  );
}

describeSimulated('mutations across two replica sets', () => {
  let cluster: SimulatedCluster;
  let client: Client;
  const role = () => client.role<typeof bank>('store');
  const balances = (): Promise<number[]> => Promise.all(ALL.map((id) => role().balance(id)));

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

  /** Waits until no running instance has an intent or a decision. */
  function settled(): Promise<void> {
    return eventually('nothing is left to settle', async () => {
      for (const one of cluster.instances.slice(1).filter(({ isRunning }) => isRunning))
        assert.deepEqual(await leftOn(one), [0, 0], one.name);
    });
  }

  it('commit both halves, or neither', async () => {
    assert.equal(await role().transfer({ from: ANN, to: BOB, amount: 10 }), START + 10);
    assert.equal(await role().transfer({ from: ANN, to: AL, amount: 1 }), START + 1);
    await assert.rejects(role().transfer({ from: ANN, to: BOB, amount: -5000 }), {
      code: 'NO_FUNDS',
    });
    assert.deepEqual(await balances(), [START - 11, START + 1, START + 10, START]);
    assert.equal(await role().audit([...ALL, BOB]), 5 * START + 10);
    await settled();
    const [home, other] = await Promise.all(['a', 'b'].map((name) => cluster.leader(name)));
    // The transfer within one replica set was a single transaction.
    assert.equal(home?.inside?.functions.steps.counters.commits, 2);
    assert.equal(other?.inside?.functions.steps.counters.locks, 3);
  });

  it('share one transaction on one replica set, which a restore cannot split', async () => {
    const { inside } = await cluster.leader('a');
    const { storage } = inside!.replicaSet!;
    const { locks } = inside!.functions.steps.counters;
    const before = storage.term.acknowledged;
    await role().transfer({ from: ANN, to: AL, amount: 1 });
    const after = storage.term.acknowledged;
    assert.equal(inside!.functions.steps.counters.locks, locks);
    for (const bucketId of [1, 2]) {
      const key = causeKey(bucketId, [storage.replicaSetUuid, 0, 0]);
      const cause = causeIn(await storage.read((rows) => rows.get('_receipt', key)))!;
      assert.ok(isBeyond(cause, before.term, before.sequence));
      assert.ok(!isBeyond(cause, after.term, after.sequence));
    }
  });

  it('take effect once if a step on another replica set follows a shared one', async () => {
    const paid = await role().scatter({ from: ANN, to: [AL, BOB, AL] });
    assert.deepEqual(paid, [START + 1, START + 1, START + 2]);
    assert.deepEqual(await balances(), [START - 3, START + 2, START + 1, START]);
    await settled();
  });

  it('fail after three attempts whose calls differ', async () => {
    const { counters } = (await cluster.leader('a')).inside!.functions.steps;
    const { divergences } = counters;
    await assert.rejects(role().transferAtRandom({ from: ANN, to: BOB }), /another input/);
    assert.equal(counters.divergences, divergences + 3);
    await settled();
    assert.equal(await role().balance(BOB), START);
  });

  it('keep the order of one key, and neither deadlock nor starve', async () => {
    const calls = Array.from({ length: 60 }, async (_, number) => {
      const home = number % ALL.length;
      // Each home locks all the others, in an order that is the opposite of its neighbour's.
      const others = ALL.filter((_id, at) => at !== home);
      const ids = [ALL[home]!, ...(home % 2 === 0 ? others : others.toReversed())];
      if (number % 3 === 0) assert.equal(await role().audit(ids), ALL.length * START);
      else if (number % 3 === 1) await role().share({ from: ids[0]!, to: ids[3]! });
      else await role().transfer({ from: ids[0]!, to: ids[1]!, amount: 0 });
    });
    await Promise.all(calls);
    assert.equal(await role().total(), ALL.length * START);
    await Promise.all([ANN, BOB].map((id) => role().open({ id, amount: 0 })));
    // Two homes lock each other. Each audit must still see the write before it, and not the one after it.
    const pairs = Array.from({ length: 10 }, async (_, at) => {
      const [home, other, unit] = at % 2 === 0 ? [ANN, BOB, 1] : [BOB, ANN, 100];
      const opened = role().open({ id: home, amount: at * unit });
      const [sum] = await Promise.all([role().audit([home, other]), opened]);
      assert.equal(Math.floor(sum / unit) % 100, at);
    });
    await Promise.all(pairs);
    const leaders = await Promise.all(['a', 'b'].map((name) => cluster.leader(name)));
    assert.ok(leaders.some(({ inside }) => inside!.functions.steps.counters.conflicts > 0));
    await settled();
  });

  for (const stage of STAGES) {
    for (const [side, set] of [
      ['home', 'a'],
      ['participant', 'b'],
    ] as const) {
      it(`take effect once if the ${side} loses its leader ${stage}`, async (context) => {
        const gate = stopAt(context, stage);
        const transfer = role().transfer({ from: ANN, to: BOB, amount: 10 });
        await waitUntil('the stage is reached', () => gate.isReached, 10_000, 1);
        const killed = await cluster.killLeader(set);
        gate.open(side === 'home');
        killed.start();
        assert.equal(await transfer, START + 10);
        assert.deepEqual(await balances(), [START - 10, START, START + 10, START]);
        await cluster.waitUntilHealthy();
        await settled();
      });
    }
  }

  it('name the intent whose home is down, and keep it until the home returns', async (context) => {
    const gate = stopAt(context, 'before the apply');
    const transfer = role().transfer({ from: ANN, to: BOB, amount: 10 });
    await waitUntil('the stage is reached', () => gate.isReached, 10_000, 1);
    await Promise.all(cluster.replicaSet('a').map((one) => one.kill()));
    gate.open(false);
    (await cluster.killLeader('b')).start();
    const { intents } = (await cluster.leader('b')).inside!.functions.steps;
    const { hold, kind } = await waitUntil('the intent is listed', () => intents.unsettled()[0]);
    assert.deepEqual([hold.bucketId, hold.fn, kind], [11, 'store.transfer', 'no-verdict']);
    await assert.rejects(intents.resolve(11, 'another', 'discard'), { code: 'NOT_FOUND' });
    await assert.rejects(role().transfer({ from: BEA, to: BOB, amount: 1 }, { timeoutMs: 3000 }), {
      code: 'OVERLOADED',
      message: /bucket 11 is locked by store\.transfer/,
    });
    await assert.rejects(role().open({ id: BOB, amount: 0 }, { timeoutMs: 20_000 }), {
      code: 'OVERLOADED',
    });
    for (const one of cluster.replicaSet('a')) one.start();
    assert.equal(await transfer, START + 10);
    assert.deepEqual(await balances(), [START - 10, START, START + 10, START]);
    await cluster.waitUntilHealthy();
    await settled();
    assert.deepEqual(intents.unsettled(), []);
  });

  it('await the jobs of a step whose writes are applied after the reply', async (context) => {
    context.mock.method(Intents.prototype, 'apply', async () => false, { times: 1 });
    await role().transferThrough({ from: BOB, to: BEA, amount: 10 }, { waitFor: 'mutationJobs' });
    assert.deepEqual(await balances(), [START, START, START - 10, START + 10]);
    await settled();
  });

  it('are settled in read-only mode', async (context) => {
    const lost = context.mock.method(Intents.prototype, 'apply', async () => false);
    await role().transfer({ from: ANN, to: BOB, amount: 10 });
    await cluster.patchConfig({ [READ_ONLY_SECTION]: {} });
    await assert.rejects(role().open({ id: AL, amount: 0 }), { code: 'READ_ONLY' });
    assert.deepEqual(await leftOn(await cluster.leader('b')), [1, 0]);
    lost.mock.restore();
    await settled();
    assert.deepEqual(await balances(), [START - 10, START, START + 10, START]);
    await cluster.patchConfig({ [READ_ONLY_SECTION]: null });
  });

  it('keep exact balances through bucket moves and lost leaders, also in jobs', async () => {
    const expected = ALL.map(() => START);
    const load = { isOver: false, done: 0 };
    const callers = Array.from({ length: 4 }, async (_, caller) => {
      const random = world().time.random(`caller ${caller}`);
      while (!load.isOver) {
        const [from, to] = [random.integer(ALL.length), random.integer(ALL.length)];
        const payment = { from: ALL[from]!, to: ALL[to]!, amount: 1 };
        if (caller === 0) await role().transferLater(payment, { waitFor: 'mutationJobs' });
        else await role().transfer(payment);
        expected[from]!--;
        expected[to]!++;
        if (caller === 1) assert.equal(await role().audit(ALL), ALL.length * START);
        load.done++;
        await sleep(200);
      }
    });
    const setB = async () => {
      const { groups } = bodyOf(
        await cluster.request('GET', '/admin/rebalancer'),
      ) as RebalancerOverview;
      return groups[0]!.replicaSets.find(({ name }) => name === 'b')!;
    };
    const faults = async (): Promise<void> => {
      for (const [weight, buckets, set] of [
        [0, 0, 'a'],
        [1, BUCKETS / 2, 'b'],
      ] as const) {
        const replicaSets = [{ uuid: (await setB()).uuid, weight, all_rw: weight > 0 }];
        bodyOf(await cluster.request('PATCH', '/admin/topology', { replicaSets }));
        await waitUntil('the buckets have moved', async () => (await setB()).buckets === buckets);
        (await cluster.killLeader(set)).start();
        await cluster.waitUntilHealthy();
        const goal = load.done + 20;
        await waitUntil('the callers make progress', () => load.done >= goal);
      }
    };
    await Promise.all([...callers, faults().finally(() => (load.isOver = true))]);
    assert.deepEqual(await balances(), expected);
    await settled();
  });
});

describeSimulated('a rollout that adds steps', () => {
  it('makes calls wait without locks, settles before roles start, and is rolled back', async (context) => {
    const before = { roles: [bankWithoutSteps] };
    await using cluster = await ReleaseCluster.start(before);
    const role = () => cluster.on(0).call(bank);
    const left = () => Promise.all([1, 2].map((set) => leftOn(cluster.instance(set))));
    for (const id of ALL) await role().open({ id, amount: START });
    assert.deepEqual(await left(), [[], []]);
    for (const set of [0, 1]) await cluster.update(set, { roles: [bank] });
    assert.equal(await role().transfer({ from: ANN, to: AL, amount: 1 }), START + 1);
    const payment = { from: ANN, to: BOB, amount: 10 };
    await assert.rejects(role().transfer(payment, { timeoutMs: 1000 }), {
      code: 'SCHEMA_STALE',
      message: /Nothing was written.*lacks the step store\.add/,
    });
    const waiting = role().transfer(payment, { timeoutMs: 60_000 });
    await sleep(1000);
    assert.deepEqual(await left(), [[0, 0], []]);
    assert.equal(await role().transfer({ from: ANN, to: AL, amount: 1 }), START + 2);
    await cluster.update(2, { roles: [bankWithOtherStep] });
    assert.equal(await waiting, START + 10);
    await eventually('the decision is deleted', async () =>
      assert.deepEqual((await left())[0], [0, 0]),
    );

    const lost = context.mock.method(Intents.prototype, 'apply', async () => false);
    await role().transfer(payment);
    assert.deepEqual(await left(), [
      [0, 1],
      [1, 0],
    ]);
    for (const set of [1, 2]) await cluster.instance(set).crash();
    lost.mock.restore();
    const hanging = defineRole({ name: 'hanging', permanent: true, init: () => sleep(3_600_000) });
    for (const set of [1, 2]) await cluster.restart(set, 0, { roles: [hanging, bankWithoutSteps] });
    await eventually('the spaces are dropped', async () =>
      assert.deepEqual(await left(), [[], []]),
    );
    for (const set of [1, 2]) {
      assert.notEqual((await cluster.instance(set).status()).state, 'RolesConfigured');
      await cluster.instance(set).crash();
      await cluster.restart(set, 0, before);
    }
    await cluster.healthy();
    assert.equal(await role().balance(BOB), START + 20);
    assert.equal(await role().total(), ALL.length * START);
  });
});
