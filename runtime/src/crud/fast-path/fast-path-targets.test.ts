/** Tests when a router and a storage agree on the fast path for a space whose buckets can be locked. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import type { Topology } from '../../contract/cluster-config.ts';
import type { PeerConnectionPool } from '../../net/connections/peer-connection-pool.ts';
import { serve } from '../../net/peer-method.ts';
import { keepLockSpaces } from '../../sharding/locks/lock-spaces.ts';
import { CallsInFlight } from '../../sharding/router/core/calls-in-flight.ts';
import type { ReplicaSetGate } from '../../sharding/router/replica-set-gate.ts';
import { LockedEngine } from '../../test-doubles/storages/locked-engine.ts';
import { crudMethods } from '../peer-methods.ts';
import { readableSpaces } from '../storage/storage-spaces.ts';
import { answerFastPathSpace } from './fast-path-space-answer.ts';
import { FastPathTargets, type KnownSpace } from './fast-path-targets.ts';

async function learn(hasSteps: boolean, hasCapability: boolean): Promise<KnownSpace | undefined> {
  const storage = await LockedEngine.open();
  await keepLockSpaces(storage, { hasSteps });
  const [, answer] = serve(
    crudMethods.space,
    answerFastPathSpace(storage, () => 7),
  );
  const link = { isReady: true, requestsInFlight: 0, hasRetired: false };
  const targets = new FastPathTargets({
    links: { to: () => link } as unknown as PeerConnectionPool,
    peers: { call: (_address, _method, body) => answer(body) },
    capabilities: { has: (name) => hasCapability && name === 'waiting-requests' },
    router: { inFlight: new CallsInFlight(), sender: { last: 1 } },
    topology: () => ({ servers: { leader: { uri: 'leader:3301' } } }) as unknown as Topology,
    gateOf: () => ({ isCalm: true, leader: { uuid: 'leader', term: 1 } }) as ReplicaSetGate,
  });
  const target = targets.of('set');
  const [space] = storage.now((rows) => readableSpaces(rows, 'wallets'));
  assert.ok(target !== undefined && space !== undefined);
  targets.learn(target, space);
  await turn();
  return target.spaces.get(space);
}

describe('the fast path to a storage', () => {
  it('needs the capability only if the storage has locks', async () => {
    assert.equal(await learn(true, false), undefined);
    assert.equal((await learn(true, true))?.hasLocks, true);
    for (const hasCapability of [false, true])
      assert.equal((await learn(false, hasCapability))?.hasLocks, false);
  });
});
