/** Tests every way to call a bucket, with real processes of which some are frozen or dead. */
import assert from 'node:assert/strict';
import { before, describe, it } from 'node:test';
import { setUuid } from '../../support/clusters/first-config.ts';
import type { LocalCluster } from '../../support/clusters/local-cluster.ts';
import type { SharedCluster } from '../../support/clusters/shared-cluster.ts';
import { waitUntil } from '../../support/wait-until.ts';

const LEADER = 'storage-1-0';
const FOLLOWER = 'storage-1-1';
/** One bucket of the first replica set, and one of the second. */
const [FIRST, SECOND] = [1, 300];

export function vshardCalls(shared: SharedCluster): void {
  describe('calls for buckets', () => {
    let cluster: LocalCluster;

    before(async () => {
      cluster = shared();
      await cluster.settled(0);
    });

    const post = async (url: string, body: object): Promise<unknown> => {
      const { status, body: answer } = await cluster.router.request('POST', url, body);
      return status === 200 ? answer : (answer as { code: unknown }).code;
    };
    const ask = async (how: string, bucketId: number, timeoutMs = 5000): Promise<unknown> => {
      const answer = await post(`/call/${how}`, { bucketId, fn: 'whoAmI', timeoutMs });
      return typeof answer === 'object' ? (answer as { answer: unknown }).answer : answer;
    };
    /** The leader must respond for as long as the follower does not. */
    const reachesFollower = async (): Promise<boolean> => {
      const name = await ask('callre', FIRST);
      if (name !== FOLLOWER) assert.equal(name, LEADER);
      return name === FOLLOWER;
    };

    it('go to the leader, to a follower, or to both', async () => {
      await waitUntil("the follower's roles are running", reachesFollower);
      for (const how of ['callrw', 'callro']) assert.equal(await ask(how, FIRST), LEADER);
      for (const how of ['callre', 'callbre']) assert.equal(await ask(how, FIRST), FOLLOWER);
      const both = [await ask('callbro', FIRST), await ask('callbro', FIRST)];
      assert.deepEqual(both.toSorted(), [LEADER, FOLLOWER]);
      // `callre` prefers a follower, but the second replica set has none, so its leader responds.
      assert.equal(await ask('callre', SECOND), 'storage-2-0');
    });

    it('reach all replica sets at once', async () => {
      for (const id of [1, 2, 299]) {
        await post('/call/callrw', { bucketId: id, fn: 'note', args: [id] });
      }
      const counts = { [setUuid(1)]: 2, [setUuid(2)]: 1 };
      assert.deepEqual(await post('/map/mapCallro', { fn: 'count' }), counts);
      assert.deepEqual(await post('/map/mapCallrw', { fn: 'clear' }), counts);
      const none = { [setUuid(1)]: 0, [setUuid(2)]: 0 };
      assert.deepEqual(await post('/map/mapCallro', { fn: 'count' }), none);
    });

    it('skip a frozen follower', async () => {
      const follower = cluster.storages[0]?.[1];
      follower?.pause();
      assert.equal(await ask('callre', FIRST, 1000), LEADER);
      follower?.resume();
      await waitUntil('it answers again', reachesFollower);
    });

    it('fail at their own deadline without a leader, and still work for other replica sets', async () => {
      await cluster.storages[1]?.[0]?.crash();
      const lost = ask('callrw', SECOND, 500);
      assert.equal(await ask('callrw', FIRST), LEADER);
      assert.match(String(await lost), /^(NO_LEADER|OUTCOME_UNKNOWN)$/);
      const { body } = await cluster.router.request('GET', '/info');
      const { unreachable, alerts } = body as { unreachable: number; alerts: { code: string }[] };
      assert.deepEqual([unreachable, alerts.length], [150, 1]);
    });
  });
}
