import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { topologySchema, vshardGroupsSchema } from '../../contract/cluster-config.ts';
import { type InstanceStatus, instanceStatusSchema } from '../../contract/instance-status.ts';
import { PeerError, type Peers } from '../../net/peers.ts';
import { type ClusterView, viewCluster } from './core/cluster-view.ts';
import type { InstanceReport } from './core/instance-report.ts';
import { listIssues } from './core/list-issues.ts';
import { suggestRepairs } from './core/suggest-repairs.ts';
import { surveyCluster } from './survey-cluster.ts';

const uuid = (n: number): string => `00000000-0000-4000-8000-00000000000${n}`;
const [LEADER, FOLLOWER, SET] = [uuid(1), uuid(2), uuid(9)];
const server = (n: number): object => ({
  uri: `i${n}:3301`,
  http_uri: `i${n}:8081`,
  alias: `i${n}`,
  replicaset_uuid: SET,
});
const topology = topologySchema.parse({
  servers: { [LEADER]: server(1), [FOLLOWER]: server(2) },
  replicasets: { [SET]: { alias: 'set', failover_priority: [LEADER, FOLLOWER] } },
});

const details = {
  ...{ appName: '', pid: 1, uptimeSeconds: 1, nodeVersion: '', workdir: '', walMode: 'write' },
  ...{ httpHost: '', httpPort: 8081, memtxMemory: 0, allocatedBytes: 0, routes: [] },
};

function status(n: number, fields: object = {}, followers: object[] = []): InstanceStatus {
  const position = { term: 1, sequence: 1 };
  return instanceStatusSchema.parse({
    name: `i${n}`,
    uuid: uuid(n),
    incarnation: 1,
    clusterUuid: uuid(8),
    replicaSetUuid: SET,
    replicaSetName: null,
    uri: `i${n}:3301`,
    httpUri: `i${n}:8081`,
    runtimeVersion: '0.6.0',
    state: 'RolesConfigured',
    error: null,
    config: { version: 2, checksum: 'b' },
    preparedChangeId: null,
    replicaSet: {
      uuid: SET,
      leader: LEADER,
      term: 1,
      writable: n === 1,
      position,
      acknowledged: position,
      promisedTerm: 1,
      inSync: [LEADER],
      bucketCount: 0,
      followers,
    },
    roles: [],
    issues: [],
    ...fields,
  });
}

function survey(call: Peers['call'], own = status(1)): Promise<ClusterView> {
  const membership = { senders: () => [], probe: () => assert.fail('a survey does not probe') };
  const report = async () => ({ status: own, details });
  return surveyCluster({ uuid: LEADER, peers: { call }, membership, report }, topology);
}

const answering = (answer: InstanceStatus) => async () => ({ status: answer, details });
const topics = (view: ClusterView): string[] =>
  listIssues(view, { groups: {}, storesBuckets: () => false }).map(({ topic }) => topic);

describe('a survey of the cluster', () => {
  it('gives a peer less than a second, and offers to disable it only with a state provider', async () => {
    const limits: number[] = [];
    const view = await survey(async (_address, _method, _body, { timeoutMs }) => {
      limits.push(timeoutMs);
      throw new PeerError('unknown', 'no answer in time');
    });
    assert.deepEqual(
      limits.map((ms) => ms < 1000),
      [true],
    );
    assert.equal(view.byUuid.get(FOLLOWER)?.status, 'unreachable');
    assert.deepEqual(topics(view), ['instance']);
    assert.deepEqual(suggestRepairs(view, false).disable, []);
  });

  it('does not take another instance at the same address for the member', async () => {
    const view = await survey(answering(status(3)));
    assert.equal(view.byUuid.get(FOLLOWER)?.status, 'not found');
  });

  it('blames the instance with the older config, even if it is the one that asks', async () => {
    for (const [version, outdated] of [
      [1, FOLLOWER],
      [3, LEADER],
    ] as const) {
      const view = await survey(answering(status(2, { config: { version, checksum: 'a' } })));
      assert.deepEqual(topics(view), ['config_mismatch']);
      assert.deepEqual(suggestRepairs(view, false).forceApply, [
        { uuid: outdated, isMismatched: true, isLocked: false, hasFailed: false },
      ]);
    }
  });

  it('offers to restart replication on a running follower that has gone silent', async () => {
    const stalled = {
      uuid: FOLLOWER,
      isInSync: false,
      rowsBehind: 9,
      lagMs: 20_000,
      idleMs: 20_000,
    };
    const view = await survey(answering(status(2)), status(1, {}, [stalled]));
    assert.deepEqual(topics(view), ['replication']);
    assert.deepEqual(
      suggestRepairs(view, false).restartReplication.map((one) => one.uuid),
      [FOLLOWER],
    );
    assert.deepEqual(suggestRepairs(view, true).restartReplication, [], 'It has just restarted.');
  });

  it('offers to disable an instance only if another can lead, and no operator restarts it', () => {
    const state_provider = { kind: 'stateboard', uri: 'board:1', prefix: '/' };
    const stateful = topologySchema.parse({
      ...topology,
      failover: { mode: 'stateful', state_provider },
    });
    const offered = (running: readonly number[], isManaged = false): string[] => {
      const reports = new Map(running.map((n) => [uuid(n), { status: status(n), details }]));
      const own = { status: status(3), details };
      const view = viewCluster({ topology: stateful, own, reports, senders: [] });
      return suggestRepairs(view, isManaged).disable.map(({ alias }) => alias);
    };
    assert.deepEqual(offered([1]), ['i2']);
    assert.deepEqual(offered([1], true), []);
    assert.deepEqual(offered([2]), [], 'Only the dead leader is in sync.');
    assert.deepEqual(offered([]), []);
  });
});

describe('a storage whose instances are all disabled', () => {
  const OFF = uuid(7);
  const groups = vshardGroupsSchema.parse({ default: { bucket_count: 30, bootstrapped: true } });
  const holding = (n: number, count: number): InstanceReport => {
    const { replicaSet, ...rest } = status(n);
    const buckets = { counts: { active: count }, moves: [] };
    const held = { ...rest, replicaSet: { ...replicaSet, bucketCount: count, buckets } };
    return { status: instanceStatusSchema.parse(held), details };
  };
  /**
   * Lists the issues when one storage is disabled. `own` is its bucket count and `others` that of the enabled storage;
   * undefined means that the replica set does not respond.
   */
  const issues = (weight: number, others?: number, own?: number): string[] => {
    const storage = { vshard_group: 'default', weight };
    const withDisabled = topologySchema.parse({
      servers: {
        [LEADER]: server(1),
        [FOLLOWER]: { ...server(2), replicaset_uuid: OFF, disabled: true },
      },
      replicasets: {
        [SET]: { ...storage, alias: 'set', failover_priority: [LEADER] },
        [OFF]: { ...storage, alias: 'off', failover_priority: [FOLLOWER] },
      },
    });
    const reports = new Map([
      ...(others === undefined ? [] : [[LEADER, holding(1, others)] as const]),
      ...(own === undefined ? [] : [[FOLLOWER, holding(2, own)] as const]),
    ]);
    const view = viewCluster({ topology: withDisabled, own: holding(1, 0), reports, senders: [] });
    return listIssues(view, { groups, storesBuckets: () => true })
      .filter(({ topic, level }) => topic === 'vshard' && level === 'critical')
      .map(({ message }) => message);
  };

  it('is a critical issue while it holds buckets, whether it runs or not', () => {
    const message =
      'Every instance of replica set off is disabled, so its buckets are unavailable. Enable i2.';
    for (const found of [issues(1, 15, 15), issues(0, 15), issues(1), issues(0, undefined, 15)])
      assert.deepEqual(found, [message]);
  });

  it('is no issue without buckets', () => {
    for (const found of [issues(1, 30), issues(1, 15, 0), issues(0)]) assert.deepEqual(found, []);
  });
});
