import assert from 'node:assert/strict';
import { it } from 'node:test';
import type { Topology } from '../../contract/cluster-config.ts';
import { overHttp } from '../../failover/ask-leader.ts';
import { systemClock } from '../../foundation/clock.ts';
import type { Peers } from '../../net/peers.ts';
import type { StorageService } from '../../replication/storage-service.ts';
import { LargestKeysFinder } from './largest-keys.ts';

it("stops a leader's search for the largest keys when the caller gives up", async () => {
  const caller = new AbortController();
  let slices = 0;
  const read = async (): Promise<boolean> => {
    if (++slices === 3) caller.abort(new Error('gone'));
    return slices === 10;
  };
  const http: Peers = {
    call: (address, method, body, { signal }) => {
      assert.equal(address, 'a:8081');
      const handler = finder.handlers({ read } as unknown as StorageService).get(method)!;
      return handler(body, () => signal!);
    },
  };
  const topology = {
    servers: { a: { uri: 'a:3301', http_uri: 'a:8081' } },
    replicasets: { set: { alias: 'set', roles: [] } },
  } as unknown as Topology;
  const leaders = {
    topology: () => topology,
    peers: { call: () => assert.fail() },
    leaderOf: () => ({ uuid: 'a' }),
  };
  const finder: LargestKeysFinder = new LargestKeysFinder({
    leaders: overHttp(leaders, http),
    clock: systemClock,
    storesBuckets: () => true,
  });
  await assert.rejects(finder.find({ limit: 1, seconds: 120 }, caller.signal), /gone/);
  assert.equal(slices, 3);
});
