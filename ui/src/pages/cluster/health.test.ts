/** Tests what the Cluster page concludes from the overview: its health, the harm of an action, and filter matches. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import type { InstanceFragment, ReplicaSetFragment } from '../../api/operations.ts';
import { filterSets } from './filter.ts';
import { harmOfLosing, harmOfRoles, type Layout } from './harm.ts';
import { type Facts, judgeBuckets, judgeHealth } from './health.ts';

const DOWN = { status: 'unreachable' };
const OFF = { disabled: true };

function set(
  alias: string,
  members: readonly Partial<InstanceFragment>[],
  fields: Partial<ReplicaSetFragment> = {},
): ReplicaSetFragment {
  const servers = members.map((member, at) => ({
    ...{ uuid: `${alias}-${at}`, alias: `${alias}-${at}`, uri: '', status: 'healthy', message: '' },
    ...{ disabled: false, electable: true, in_sync: true, zone: null, labels: [], lag: null },
    ...{ config_version: 1, statistics: null, boxinfo: null, ...member },
  }));
  return {
    ...{ uuid: alias, alias, roles: ['store', 'api'], status: 'healthy', vshard_group: 'default' },
    ...{ weight: 1, bucket_count: 50, all_rw: false, locked: false, rebalancer: null, servers },
    ...{ leader_state: 'writable', active_master: { uuid: `${alias}-0` }, ...fields },
  };
}

const router = (members: readonly Partial<InstanceFragment>[]): ReplicaSetFragment =>
  set('router', members, {
    roles: ['api', 'failover-coordinator'],
    weight: null,
    bucket_count: null,
  });

function cluster(sets: readonly ReplicaSetFragment[], state = 'balanced'): Facts & Layout {
  return {
    sets,
    issues: [],
    vshard_groups: [{ bucket_count: 100, bootstrapped: true, rebalancing: { state, left: 0 } }],
    known_roles: [{ name: 'api', implies_router: true }],
    failover_params: { mode: 'stateful' },
  };
}

it('is green only while every member and every bucket is in service', () => {
  const judged = (second: ReplicaSetFragment, state?: string): string => {
    const facts = cluster([set('a', [{}, {}]), second], state);
    return `${judgeHealth(facts).tone}, ${judgeBuckets(facts)?.text ?? ''}`;
  };
  assert.equal(judged(set('b', [{}, {}])), 'good, all available');
  assert.equal(judged(set('b', [{}, OFF])), 'warn, all available');
  assert.equal(judged(set('b', [OFF, OFF], { leader_state: 'read-only' })), 'bad, 50 unavailable');
  assert.equal(judged(set('b', [{}, {}], { leader_state: 'read-only' })), 'bad, 50 read-only');
  assert.equal(judged(set('b', [DOWN], { leader_state: 'none' }), 'moving'), 'bad, 50 unavailable');
  assert.equal(judged(set('b', [{}], { bucket_count: 48 })), 'warn, 2 unavailable');
  assert.equal(judged(set('b', [{}], { bucket_count: 48 }), 'moving'), 'good, all available');
});

it('names the last member, router and coordinator that an action would take away', () => {
  const losing = (own: ReplicaSetFragment): string =>
    harmOfLosing(cluster([own, set('other', [{}])]), own.servers[0]!, own).join(' ');
  assert.equal(losing(router([{}, {}])), '');
  for (const members of [[{}], [{}, DOWN], [DOWN, OFF]])
    assert.match(losing(router(members)), /no working member.*No working router.*coordinator/);
  assert.match(losing(set('a', [{}, { in_sync: false }])), /^No other member of a .* lead it\.$/);
  const front = router([{}, {}]);
  assert.match(harmOfRoles(cluster([front]), front, ['api']).join(), /^No working failover/);
});

it('matches any characters with * in a filter', () => {
  const found = (filter: string): string =>
    filterSets([router([{}]), set('storage-1', [{}, {}])], filter)
      .flatMap(({ instances }) => instances.map(({ alias }) => alias))
      .join();
  assert.equal(found('alias:storage-*'), 'storage-1-0,storage-1-1');
  assert.equal(found('alias:s*-0'), 'storage-1-0');
  assert.equal(found('alias:*oute'), 'router-0');
  assert.equal(found('ro*-0'), 'router-0');
  assert.equal(found('alias:storage'), '');
});
