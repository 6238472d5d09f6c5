import assert from 'node:assert/strict';
import { it } from 'node:test';
import { settledWorld } from '../testing/snapshots.ts';
import { StatusPublisher } from './status-publisher.ts';

it('sends each status to every instance once, and again after a failure', async () => {
  const snapshot = settledWorld().snapshot();
  const all = snapshot.instances.map(({ address }) => address);
  let failing = all[0];
  const sent: string[] = [];
  const publisher = new StatusPublisher(async ({ address }) => {
    sent.push(address);
    if (address === failing) throw new Error('no response');
  });
  const publish = async (instances: number): Promise<string[]> => {
    await publisher.publish('key', snapshot, { instances });
    return sent.splice(0).toSorted();
  };
  assert.deepEqual(await publish(1), all.toSorted());
  failing = undefined;
  assert.deepEqual(await publish(1), all.slice(0, 1));
  assert.deepEqual(await publish(1), []);
  assert.deepEqual(await publish(2), all.toSorted());
});
