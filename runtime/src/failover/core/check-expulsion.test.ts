import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Topology, topologySchema } from '../../contract/cluster-config.ts';
import { checkExpulsion, shrinkingSets, type Views } from './check-expulsion.ts';

const SET = '00000000-0000-4000-8000-0000000000aa';
const UUIDS = ['a', 'b', 'c'].map((end) => `00000000-0000-4000-8000-00000000000${end}`);
const [A = '', B = '', C = ''] = UUIDS;

function topologyOf(members: readonly string[], expelled: readonly string[] = []): Topology {
  const server = (uuid: string): object => {
    return { uri: `${uuid}:1`, http_uri: `${uuid}:2`, alias: uuid.slice(-1), replicaset_uuid: SET };
  };
  const set = { alias: 'set', roles: [], failover_priority: members };
  return topologySchema.parse({
    servers: Object.fromEntries([
      ...members.map((uuid) => [uuid, server(uuid)] as const),
      ...expelled.map((uuid) => [uuid, 'expelled'] as const),
    ] as readonly (readonly [string, unknown])[]),
    replicasets: members.length === 0 ? {} : { [SET]: set },
  });
}

/** Builds the views of the responding instances, each with the in-sync set that it knows under leader A. */
function said(...answers: readonly (readonly [string, readonly string[]])[]): Views {
  return new Map(
    answers.map(([uuid, inSyncEntries]) => [
      uuid,
      { term: 2, leader: A, inSync: [...inSyncEntries], position: { term: 2, sequence: 9 } },
    ]),
  );
}

const withoutA = topologyOf([B], [A]);
const table: readonly [string, Topology, Views, boolean][] = [
  ['allows expelling a leader whose follower is in sync', withoutA, said([A, [A, B]]), false],
  ['keeps the last in-sync member', withoutA, said([A, [A]]), true],
  [
    'trusts the leader rather than an instance that fell behind',
    withoutA,
    said([B, [A, B]], [A, [A]]),
    true,
  ],
  [
    'rejects replacing all in-sync members at once',
    topologyOf([C], [A, B]),
    said([B, [A, B]]),
    true,
  ],
  ['allows expelling the last in-sync member if it is lost', withoutA, said([B, [A]]), false],
  [
    'allows replacing a listed member that has set its data aside',
    topologyOf([C], [A, B]),
    new Map([[B, { term: 2, leader: A, inSync: [A, B], position: { term: 0, sequence: 0 } }]]),
    false,
  ],
  ['allows expelling a whole replica set', topologyOf([], [A, B]), said([A, [A, B]]), false],
  [
    'allows expelling any instance of a set that has never had a leader',
    withoutA,
    said([A, []], [B, []]),
    false,
  ],
];

describe('checkExpulsion', () => {
  for (const [name, wanted, views, isRefused] of table) {
    it(name, () => {
      const check = (): void => {
        for (const set of shrinkingSets(topologyOf([A, B]), wanted)) checkExpulsion(set, views);
      };
      if (isRefused) assert.throws(check, { code: 'NOT_IN_SYNC' });
      else check();
    });
  }
});
