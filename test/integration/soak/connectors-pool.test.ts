/** Tests that the pools of real connectors write to the current leader of three real instances. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ROWS } from '../../soak/crash-rounds.ts';
import { SHORT_LEASE_SECONDS, setUuid } from '../../support/clusters/first-config.ts';
import type { LocalInstance } from '../../support/clusters/local-instance.ts';
import { ReplicaSet } from '../../support/clusters/replica-set.ts';
import { findPool, poolNames } from '../connectors/install.ts';
import { assertNothingLost, isTold, Pool } from '../connectors/pool.ts';

/** The result of a leader change. */
interface Change {
  readonly leader: LocalInstance;
  /** Brings the previous leader back. */
  readonly undo: () => void;
}

const changes: Readonly<Record<string, (set: ReplicaSet, last: LocalInstance) => Promise<Change>>> =
  {
    'a promotion': async (set, last) => {
      const leader = set.instances.find((instance) => instance !== last);
      assert(leader !== undefined);
      const body = { replicaSetUuid: setUuid(0), to: (await leader.status()).uuid };
      const answer = await last.request('POST', '/admin/promote', body);
      assert.equal(answer.status, 200, JSON.stringify(answer.body));
      return { leader, undo: () => undefined };
    },
    'a crash': async (set, last) => {
      await last.crash();
      return { leader: await set.leader(), undo: () => last.start() };
    },
    'a freeze': async (set, last) => {
      last.pause();
      return { leader: await set.leader(), undo: () => last.resume() };
    },
    'a stop': async (set, last) => {
      await last.stop();
      return { leader: await set.leader(), undo: () => last.start() };
    },
  };

for (const name of poolNames) {
  describe(`a pool of the connector ${name}`, () => {
    it('writes to the leader and reads from followers, across leader changes', async (test) => {
      const connector = findPool(name);
      if (connector === undefined) {
        test.skip(`what ${name} needs is not here`);
        return;
      }
      await using running = new AsyncDisposableStack();
      const starting = ReplicaSet.start({
        instances: 3,
        application: ROWS,
        role: 'soak.rows',
        ttlSeconds: SHORT_LEASE_SECONDS,
      });
      const set = running.adopt(await starting, (started) => started.stop());
      let last = await set.settled();
      const ports = set.instances.map(({ port }) => port);
      const pool = running.use(new Pool(connector, ports));
      await pool.writesOn(last);
      const followers = set.instances.filter((instance) => instance !== last);
      const uuids = await Promise.all(followers.map(async (each) => (await each.status()).uuid));
      assert.deepEqual([...new Set(pool.of('reads'))].sort(), uuids.sort());
      assert.deepEqual([...pool.of('refused'), ...pool.of('failed')], []);

      for (const [kind, change] of Object.entries(changes)) {
        const { leader, undo } = await change(set, last);
        assert.notEqual(leader, last, kind);
        await pool.writesOn(leader);
        undo();
        last = await set.settled();
      }
      if (name === 'go') await isTold(pool, set);
      await pool.end();
      await assertNothingLost(set, pool);
    });
  });
}
