import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { InstanceFunctions } from '../../contract/admin/function-stats.ts';
import type { Topology } from '../../contract/cluster-config.ts';
import { unknownMethod } from '../../net/peer-method.ts';
import { PeerError, type Peers } from '../../net/peers.ts';
import { ClusterRuns } from './cluster-runs.ts';

const NAMES = ['own', 'peer', 'down', 'starting', 'garbled'];
const servers = Object.fromEntries(NAMES.map((name) => [name, { alias: name, http_uri: name }]));

function figuresAt(at: number): InstanceFunctions {
  const fn = { name: 'app.a', kind: 'query', scannedRows: 7 };
  const run = { ...fn, at, elapsedMs: 60, error: null, reference: null };
  return {
    functions: [{ ...fn, calls: 3, rejected: 1, failed: 1, totalMs: 100, maxMs: at }],
    slow: Array.from({ length: 70 }, () => run),
    failed: [],
  };
}

function instance(uuid: string, at: number): ClusterRuns {
  const peers: Peers = {
    async call(address, method, body) {
      if (address === 'down') throw new PeerError('not-sent', 'refused');
      if (address === 'starting') throw unknownMethod(method);
      return address === 'peer' ? instance('peer', 80).handlers().get(method)?.(body) : {};
    },
  };
  return new ClusterRuns({
    uuid,
    peers,
    topology: () =>
      ({ servers: { ...servers, gone: 'expelled' }, replicasets: {} }) as unknown as Topology,
    functions: () => figuresAt(at),
    busyKeys: () => ({
      calls: 100,
      runMs: 10,
      keys: [{ key: '7', calls: at, runMs: 1, sources: [uuid] }],
    }),
    jobs: async () => [{ name: 'tidy', completed: 2, lastCronAt: null, nextCronAt: at }],
  });
}

describe('ClusterRuns', () => {
  it('adds up the calls of a key, and names an instance that rejects the call as missing', async () => {
    const { calls, keys, missing } = await instance('own', 70).busiestKeys(10);
    assert.equal(calls, 200);
    assert.partialDeepStrictEqual(keys, [{ key: '7', calls: 150, sources: ['own', 'peer'] }]);
    assert.ok(missing.includes('starting'));
  });

  it('adds up the functions, lists the newest runs, and names who is missing', async () => {
    const { functions, slow, missing } = await instance('own', 70).functions();
    assert.deepEqual(functions, [
      {
        ...{ name: 'app.a', kind: 'query', calls: 6, rejected: 2, failed: 2 },
        ...{ totalMs: 200, maxMs: 80, scannedRows: 14 },
      },
    ]);
    assert.deepEqual([slow.length, slow[69]?.instance, slow[70]?.instance], [100, 'peer', 'own']);
    assert.deepEqual(missing, ['down', 'starting', 'garbled']);
  });

  it('adds up completed jobs, and takes the later copy of a schedule', async () => {
    assert.deepEqual(await instance('own', 70).jobs(), {
      jobs: [{ name: 'tidy', completed: 4, lastCronAt: null, nextCronAt: 80 }],
      missing: ['down', 'starting', 'garbled'],
    });
  });
});
