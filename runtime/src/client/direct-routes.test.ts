import assert from 'node:assert/strict';
import { it } from 'node:test';
import type { SpaceRoutes } from '../crud/core/space-routes.ts';
import { ReturnedValues } from '../net/core/iproto/call-result.ts';
import { ClientWorld } from '../test-doubles/protocol/client-world.ts';
import { DirectRoutes } from './direct-routes.ts';

it('the routes of a space that was idle for a while are dropped, along with their connections', async () => {
  const world = new ClientWorld(['router']);
  let uri = 'first';
  const answer = (): SpaceRoutes => ({
    bucket_count: 1,
    sharding_func: 'vshard.router.bucket_id_strcrc32',
    sharding_key: ['id'],
    primary_key: ['id'],
    ranges: [{ first: 1, last: 1, uri }],
  });
  await world.serve('router', async () => new ReturnedValues(answer(), null));
  const first = await world.serve('first');
  await world.serve('second');
  const routes = new DirectRoutes(world.calls, world.dialing, { rows: true, functions: false });
  const leaderOf = (space: string): string | undefined => routes.find(space, { key: 1 })?.address;
  const afterUse = async (space: string): Promise<string | undefined> => {
    for (let step = 0; step < 50 && leaderOf(space) === undefined; step++)
      await world.clock.advance(10);
    return leaderOf(space);
  };
  assert.deepEqual([await afterUse('goods'), await afterUse('people')], ['first', 'first']);

  uri = 'second';
  await world.clock.advance(60_000);
  assert.equal(leaderOf('goods'), undefined);
  assert.equal(await afterUse('goods'), 'second');
  assert.equal(first.connections, 0);
});
