import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { topologySchema } from '../../../contract/cluster-config.ts';
import type { GossipView } from '../../../contract/instance-status.ts';
import { type ClusterView, clusterIssues } from './cluster-issues.ts';

const SETS = ['a', 'b'].map((letter) => `00000000-0000-4000-8000-00000000000${letter}`);

/** Two replica sets, `a` and `b`, of two instances each; the last one of `b` is disabled. */
const topology = topologySchema.parse({
  replicasets: Object.fromEntries(
    SETS.map((uuid) => [uuid, { alias: uuid.at(-1), failover_priority: [] }]),
  ),
  servers: Object.fromEntries(
    ['a1', 'a2', 'b1', 'b2'].map((alias) => [
      `00000000-0000-4000-8000-0000000000${alias}`,
      {
        alias,
        uri: `${alias}:3301`,
        http_uri: `${alias}:8081`,
        disabled: alias === 'b2',
        replicaset_uuid: SETS[alias.startsWith('a') ? 0 : 1],
      },
    ]),
  ),
});

function heard(alias: string, seen: Partial<GossipView> = {}): GossipView {
  return {
    uri: `${alias}:3301`,
    uuid: null,
    alias,
    status: 'alive',
    incarnation: 1,
    state: 'RolesConfigured',
    since: '',
    clockDeltaMs: 0,
    ...seen,
  };
}

function topics(view: Partial<ClusterView>): readonly string[] {
  const issues = clusterIssues({ topology, membership: [], storage: undefined, ...view });
  return issues
    .filter(({ topic }) => topic !== 'disabled')
    .map(({ level, topic }) => `${level} ${topic}`);
}

describe('clusterIssues', () => {
  it('warns if mode stateful has no coordinator to appoint leaders', () => {
    const withRoles = (roles: readonly string[]): ClusterView['topology'] =>
      topologySchema.parse({
        servers: topology.servers,
        replicasets: Object.fromEntries(
          SETS.map((uuid) => [uuid, { ...topology.replicasets[uuid], roles }]),
        ),
        failover: {
          mode: 'stateful',
          state_provider: { kind: 'stateboard', uri: 'board:1', prefix: '/' },
        },
      });
    assert.deepEqual(topics({ topology: withRoles([]) }), ['warning failover']);
    assert.deepEqual(topics({ topology: withRoles(['failover-coordinator']) }), []);
  });

  it('names a replica set in which no enabled instance is healthy', () => {
    const b2 = heard('b2');
    const dead = heard('b1', { status: 'dead' });
    const [issue, ...others] = clusterIssues({
      topology,
      storage: undefined,
      membership: [heard('a1', { status: 'dead' }), heard('a2'), dead, b2],
    });
    assert.deepEqual(
      others.map(({ code }) => code),
      ['instance-disabled'],
    );
    assert.equal(issue?.topic, 'unhealthy_replicasets');
    assert.deepEqual([issue.code, issue.details], ['replica-set-down', { replicaSet: 'b' }]);
    assert.match(issue.message, /replica set b .*Start b1,/);
    const broken = heard('b1', { state: 'BootError' });
    assert.deepEqual(topics({ membership: [broken] }), ['critical unhealthy_replicasets']);
    assert.deepEqual(topics({ membership: [heard('b1', { status: 'suspect' })] }), []);
  });

  it('says how to enable a disabled instance, which depends on who has disabled it', () => {
    const said = (labels: Record<string, string>): string => {
      const servers = Object.entries(topology.servers).map(
        ([uuid, one]) => [uuid, { ...(one as object), labels }] as const,
      );
      const labelled = topologySchema.parse({ ...topology, servers: Object.fromEntries(servers) });
      const issues = clusterIssues({ topology: labelled, membership: [], storage: undefined });
      return issues.map(({ level, message }) => `${level}: ${message}`).join('\n');
    };
    assert.match(said({}), /^warning: b2 is disabled.*"tonearm repair enable b2"\.$/);
    assert.match(said({ 'tonearm.dev/declared': 'disabled' }), /in the manifest\.$/);
  });

  it('reports that memory is nearly full', () => {
    const full = (memoryUsedBytes: number, memoryLimitBytes: number): ClusterView['storage'] => ({
      memoryUsedBytes,
      memoryLimitBytes,
    });
    assert.deepEqual(topics({ storage: full(85, 100) }), []);
    assert.deepEqual(topics({ storage: full(86, 100) }), ['critical memory']);
    assert.deepEqual(topics({ storage: full(86, Infinity) }), []);
  });

  it('warns if two clocks differ, even if neither is far from the local one', () => {
    const clocks = (...deltas: readonly number[]): readonly GossipView[] =>
      deltas.map((clockDeltaMs, index) => heard(`a${index}`, { clockDeltaMs }));
    assert.deepEqual(topics({ membership: clocks(-2000, 3000) }), []);
    assert.deepEqual(topics({ membership: clocks(-2001, 3000) }), ['warning clock']);
  });
});
