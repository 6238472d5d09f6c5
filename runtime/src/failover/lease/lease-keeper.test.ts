import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Lease, leaseSchema, providerKeys } from '../../contract/provider-records.ts';
import { silentLogger } from '../../foundation/logger.ts';
import { LoopRenewals } from '../../test-doubles/simulated/loop-renewals.ts';
import { SimulatedStateProvider } from '../../test-doubles/simulated/simulated-state-provider.ts';
import { SimulatedStore } from '../../test-doubles/simulated/simulated-store.ts';
import { SeededRandom } from '../../testing/seeded-random.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import type { HeldLease } from './held-report.ts';
import { LeaseKeeper } from './lease-keeper.ts';

const SET = '00000000-0000-4000-8000-0000000000aa';
const A = '00000000-0000-4000-8000-000000000001';
const KEY = providerKeys.lease(SET);
const TTL_MS = 1000;
const identity = {
  v: 1 as const,
  uuid: A,
  clusterUuid: A,
  bootId: 'boot',
  incarnation: 4,
  logIncarnation: 1,
};
const appointed: Lease = {
  v: 1,
  term: 3,
  holder: A,
  incarnation: 0,
  nonce: 'appointed',
  released: false,
};
const yes = (): boolean => true;
const { signal } = new AbortController();

/**
 * Returns a keeper that has taken the lease and started a renewal worker. `reach` says whether the state provider
 * responds to that worker.
 */
async function givenStarted(reach: 'ok' | 'silent' = 'ok') {
  const clock = new SimulatedClock();
  const random = new SeededRandom(1);
  const store = new SimulatedStore();
  const put = (lease: Lease): void => {
    const writes = [{ kind: 'put' as const, key: KEY, value: JSON.stringify(lease) }];
    store.transact({ compare: [], writes });
  };
  put(appointed);
  const open = () => new SimulatedStateProvider({ store, clock, random });
  const provider = open();
  /** The provider clients of the renewal workers. */
  const others: SimulatedStateProvider[] = [];
  const held: (readonly HeldLease[])[] = [];
  let failures = 0;
  /** Whether each of the next attempts to start a worker fails. */
  const refusals: boolean[] = [];
  const keeper = new LeaseKeeper({
    provider,
    clock,
    random,
    logger: silentLogger,
    identity,
    replicaSetUuid: SET,
    ttlMs: TTL_MS,
    renewals: new LoopRenewals({
      clock,
      random,
      openProvider: () => {
        if (refusals.shift() === true) throw new Error('no more threads');
        const other = open();
        other.faults.reach = reach;
        others.push(other);
        return other;
      },
    }),
    onRenewalsFailed: () => failures++,
    onChange: () => undefined,
    onHeld: (leases) => held.push(leases),
  });
  const twoRounds = async (): Promise<void> => {
    await round();
    await clock.advance(1);
    await round();
  };
  const round = (): Promise<void> =>
    keeper.exclusive(async () => {
      await keeper.takeOrRenew(3, yes, signal);
      await keeper.delegate();
    });
  await round();
  assert.equal(keeper.permit(3), false);
  await clock.advance(2 * TTL_MS);
  await round();
  assert.equal(keeper.permit(3), false);
  const nonce = (): string => leaseSchema.parse(JSON.parse(store.get(KEY)?.value ?? '')).nonce;
  return {
    clock,
    keeper,
    put,
    nonce,
    round,
    twoRounds,
    provider,
    store,
    others,
    held,
    refusals,
    failures: () => failures,
  };
}

/** Returns a keeper that has delegated its renewals to a worker. */
async function givenDelegated() {
  const given = await givenStarted();
  await given.clock.advance(1);
  await given.round();
  assert.equal(given.keeper.permit(3), true);
  return given;
}

describe('a lease that is renewed off the main loop', () => {
  it('has a starved run stopped before it expires, and later if a worker renews it', async () => {
    const { keeper: alone, clock } = await givenStarted('silent');
    assert.equal(alone.stopWindow()?.fromMs, alone.deadlineMs() - clock.monotonicMs() - TTL_MS / 5);
    const { keeper } = await givenDelegated();
    assert.equal(keeper.stopWindow()?.fromMs, 3.45 * TTL_MS);
    keeper.drop('a higher term');
    assert.equal(keeper.stopWindow(), undefined);
  });

  it('is renewed by its keeper until the worker is ready', async () => {
    const { clock, keeper, others, round } = await givenStarted('silent');
    const [other] = others;
    assert.ok(other);
    for (let rounds = 0; rounds < 5; rounds++) {
      await clock.advance(TTL_MS / 2);
      assert.ok(keeper.deadlineMs() > clock.monotonicMs());
      await round();
      assert.deepEqual([keeper.permit(3), keeper.isKnown], [false, true]);
    }
    other.faults.reach = 'ok';
    await clock.advance(TTL_MS);
    await round();
    assert.deepEqual([keeper.permit(3), others.length], [true, 1]);
  });

  it('is never delegated if it is dropped or recalled before the worker is ready', async () => {
    const ends = [
      async (keeper: LeaseKeeper) => keeper.drop('a higher term was promised'),
      async (keeper: LeaseKeeper) => keeper.recall(),
    ];
    for (const end of ends) {
      const { clock, keeper, others, round } = await givenStarted('silent');
      const [other] = others;
      assert.ok(other);
      await end(keeper);
      other.faults.reach = 'ok';
      await clock.advance(TTL_MS);
      await round();
      assert.deepEqual([keeper.term, keeper.permit(3), others.length], [3, false, 1]);
    }
  });

  it('is held without its keeper for as long as renewals are permitted', async () => {
    const { clock, keeper } = await givenDelegated();
    await clock.advance(2.4 * TTL_MS);
    assert.ok(keeper.deadlineMs() > clock.monotonicMs());
    await clock.advance(TTL_MS + 100);
    assert.ok(keeper.deadlineMs() <= clock.monotonicMs());
    assert.equal(keeper.permit(3), false);
  });

  it('is taken back for a transaction that compares the record, and delegated again later', async () => {
    const { clock, keeper, provider, nonce, twoRounds } = await givenDelegated();
    await clock.advance(TTL_MS);
    const last = nonce();
    await keeper.exclusive(async () => {
      const compare = [{ key: KEY, revision: keeper.revision ?? 0 }];
      const outcome = await provider.transact({ compare, writes: [] }, { timeoutMs: 100 });
      assert.deepEqual([outcome.kind, keeper.isKnown], ['applied', true]);
      await clock.advance(2 * TTL_MS);
      assert.equal(nonce(), last);
    });
    assert.equal(keeper.permit(3), false);
    await twoRounds();
    assert.equal(keeper.permit(3), true);
  });

  it('ends for its keeper as soon as it is dropped, and is not renewed again', async () => {
    const { clock, keeper, nonce } = await givenDelegated();
    await clock.advance(TTL_MS);
    keeper.drop('a higher term was promised');
    const last = nonce();
    assert.deepEqual(
      [keeper.term, keeper.standing, keeper.deadlineMs()],
      [undefined, undefined, Number.NEGATIVE_INFINITY],
    );
    await clock.advance(2 * TTL_MS);
    assert.deepEqual([nonce(), keeper.deadlineMs()], [last, Number.NEGATIVE_INFINITY]);
  });

  it('stays held while its keeper cannot resolve the revision after the store was restored', async () => {
    const { clock, keeper, others, provider, store, put, round } = await givenDelegated();
    const [other] = others;
    assert.ok(other);
    other.faults.loseReply = 1;
    await clock.advance(TTL_MS / 2);
    const written = leaseSchema.parse(JSON.parse(store.get(KEY)?.value ?? ''));
    store.forget(store.revision);
    put(written);
    other.faults.loseReply = 0;
    await clock.advance(TTL_MS / 3);
    assert.ok(keeper.isKnown);
    provider.faults.reach = 'silent';
    const deadlineMs = keeper.deadlineMs();
    const recalled = keeper.recall();
    await clock.advance(TTL_MS / 2);
    await recalled;
    assert.deepEqual([keeper.term, keeper.deadlineMs()], [3, deadlineMs]);
    assert.ok(deadlineMs > clock.monotonicMs());
    provider.faults.reach = 'ok';
    await round();
    assert.deepEqual([keeper.isKnown, keeper.deadlineMs()], [true, clock.monotonicMs() + TTL_MS]);
  });

  it('ends when someone else has written the record', async () => {
    const { clock, keeper, put, held } = await givenDelegated();
    put({ ...appointed, term: 4, nonce: 'another' });
    await clock.advance(TTL_MS / 2);
    assert.deepEqual([keeper.term, held.at(-1)], [undefined, []]);
  });

  it('is renewed by its keeper if the worker is late, and delegated again later', async () => {
    const { clock, keeper, others, round, twoRounds } = await givenDelegated();
    const [other] = others;
    assert.ok(other);
    other.faults.reach = 'silent';
    await clock.advance(keeper.lateAtMs - clock.monotonicMs() - 1);
    assert.equal(keeper.permit(3), true);
    await clock.advance(1);
    assert.equal(keeper.permit(3), false);
    await round();
    assert.deepEqual([keeper.isKnown, keeper.lateAtMs], [true, Number.POSITIVE_INFINITY]);
    assert.ok(keeper.deadlineMs() > clock.monotonicMs() + TTL_MS - 10);
    await clock.advance(5 * TTL_MS - 2);
    await twoRounds();
    assert.deepEqual([keeper.permit(3), others.length], [false, 1]);
    await clock.advance(1);
    await twoRounds();
    assert.equal(keeper.permit(3), true);
  });

  it('is renewed by its keeper if no worker can be started', async () => {
    const { clock, keeper, round, twoRounds, refusals } = await givenDelegated();
    await keeper.recall();
    refusals.push(true);
    await clock.advance(1.5 * TTL_MS);
    await round();
    assert.deepEqual([keeper.permit(3), keeper.isKnown], [false, true]);
    await clock.advance(5 * TTL_MS);
    await twoRounds();
    assert.equal(keeper.permit(3), true);
  });

  it('is renewed by its keeper if the worker has failed, whatever the worker had sent', async () => {
    const { clock, keeper, others, round, failures, held } = await givenDelegated();
    const [other] = others;
    assert.ok(other);
    // The worker's renewal is applied in the store, but the worker then fails before it sees the response.
    const transact = other.transact.bind(other);
    other.transact = async (...call) => {
      await transact(...call);
      throw new TypeError('broken');
    };
    await clock.advance(TTL_MS / 2);
    assert.deepEqual([failures(), keeper.permit(3), keeper.isKnown], [1, false, false]);
    await round();
    assert.deepEqual([keeper.term, keeper.isKnown, held.length], [3, true, 1]);
    assert.ok(keeper.deadlineMs() > clock.monotonicMs() + TTL_MS / 2);
  });
});

describe('an abandoned lease', () => {
  it('is released, although a renewal was under way', async () => {
    const { keeper, store } = await givenStarted();
    const renewal = keeper.renew(signal);
    keeper.abandon('term 4 was promised');
    await renewal;
    assert.equal(keeper.term, undefined);
    await keeper.releaseAbandoned(signal);
    assert.partialDeepStrictEqual(JSON.parse(store.get(KEY)!.value), { term: 3, released: true });
  });

  it('leaves the record of the next term alone', async () => {
    const { keeper, put, nonce } = await givenDelegated();
    keeper.abandon('term 4 was promised');
    put({ ...appointed, term: 4 });
    await keeper.releaseAbandoned(signal);
    assert.equal(nonce(), 'appointed');
  });
});
