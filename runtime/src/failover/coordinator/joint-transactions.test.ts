import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import { JointTransactions } from './joint-transactions.ts';

/** Stores the keys, of which `stale` has changed since it was read. Gives the keys of each transaction, and the outcomes. */
async function store(keys: readonly string[]) {
  const clock = new SimulatedClock();
  const sent: string[][] = [];
  const joint = new JointTransactions({
    clock,
    lock: {
      transact: async (compare, writes) => {
        const revision = sent.push(writes.map(({ key }) => key));
        return compare.some(({ key }) => key === 'stale') ? undefined : revision;
      },
    },
  });
  const { signal } = new AbortController();
  const outcomes = keys.map((key) =>
    joint.transact({ compare: [{ key, revision: 1 }], writes: [{ kind: 'delete', key }] }, signal),
  );
  await clock.advance(1);
  return { sent, revisions: await Promise.all(outcomes) };
}

describe('appointments of one turn', () => {
  it('are stored with one transaction', async () => {
    assert.deepEqual(await store(['a', 'b']), { sent: [['a', 'b']], revisions: [1, 1] });
  });

  it('do not fail for the comparison of another', async () => {
    assert.deepEqual(await store(['stale', 'b']), {
      sent: [['stale', 'b'], ['stale'], ['b']],
      revisions: [undefined, 3],
    });
  });

  it('are not sent again when they have failed alone', async () => {
    assert.deepEqual(await store(['stale']), { sent: [['stale']], revisions: [undefined] });
  });

  it('are no more in a transaction than etcd takes', async () => {
    const { sent } = await store(Array.from({ length: 45 }, (_, index) => `set ${index}`));
    assert.deepEqual(
      sent.map(({ length }) => length),
      [20, 20, 5],
    );
  });
});
