/** Tests how a leader change affects the HTTP clients of a router. */
import assert from 'node:assert/strict';
import { before, describe, it } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { missingOf } from '../../../bench/failover/rounds.ts';
import type { LocalCluster } from '../../../support/clusters/local-cluster.ts';
import { writeEmployees } from '../fixtures/employees.ts';
import { replaceableLeader, switchOver } from './leader-changes.ts';

const PER_SECOND = 100;
const PROMOTIONS = 5;
/**
 * A write is allowed to fail if it is sent within this time after the leader was killed. A busy router can take that
 * long to notice the broken connection, and keeps sending writes over it until then.
 */
const ON_THEIR_WAY_MS = 1000;

export function describeHttpWrites(started: () => LocalCluster): void {
  describe('writes through a router', () => {
    let cluster: LocalCluster;

    before(async () => {
      cluster = started();
      await cluster.settled(0);
    });

    it('all succeed during repeated switchovers', async () => {
      const load = writeEmployees(cluster, 1000, PER_SECOND);
      for (let count = 0; count < PROMOTIONS; count++) {
        await delay(300);
        await switchOver(cluster);
      }
      await load.stop();
      assert.deepEqual([...load.reasons], []);
      assert.ok(load.acknowledged.length > PROMOTIONS);
      assert.equal(await missingOf(cluster, load, 1000), 0);
    });

    it('have an unknown outcome only if they were in flight when the leader was killed', async () => {
      const load = writeEmployees(cluster, 2000, PER_SECOND);
      await delay(500);
      const victim = await replaceableLeader(cluster);
      const before = load.acknowledged.length;
      const killedMs = performance.now();
      await victim.killDataProcess();
      victim.start();
      await cluster.leaderOf(0);
      await delay(500);
      await load.stop();
      assert.deepEqual(
        [...load.failed.keys()].filter((status) => status !== 504),
        [],
        [...load.reasons].join('\n'),
      );
      // No write sent well after the kill may fail, because the router must hold such writes until there is a new leader.
      assert.deepEqual(
        load.failedSentMs.filter((sentMs) => sentMs > killedMs + ON_THEIR_WAY_MS),
        [],
      );
      assert.ok(load.acknowledged.length > before);
      assert.equal(await missingOf(cluster, load, 2000), 0);
    });
  });
}
