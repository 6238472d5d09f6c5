import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Topology, topologySchema } from '../../../contract/cluster-config.ts';
import { decideParticipants, type ParticipantsQuestion } from './decide-participants.ts';

const R = 'dddddddd-dddd-4ddd-addd-dddddddddddd';

function uuid(letter: string): string {
  return 'xxxxxxxx-xxxx-4xxx-axxx-xxxxxxxxxxxx'.replaceAll('x', letter);
}

/** Builds a topology from letters. In `ab-c!d`, a and b are enabled, c is expelled, and d is disabled. */
function topology(text: string): Topology {
  const servers: readonly [string, unknown][] = [...text.matchAll(/([-!]?)([a-f])/g)].map(
    ([, mark, letter = '']) => [
      uuid(letter),
      mark === '-'
        ? 'expelled'
        : {
            uri: `${letter}:1`,
            http_uri: `${letter}:2`,
            alias: letter,
            replicaset_uuid: R,
            disabled: mark === '!',
          },
    ],
  );
  return topologySchema.parse({ servers: Object.fromEntries(servers) });
}

const cases: readonly {
  readonly name: string;
  readonly previous: string;
  readonly next: string;
  readonly authority: ParticipantsQuestion['authority'];
  readonly missing?: string;
  readonly want: string;
}[] = [
  {
    name: 'all enabled instances',
    previous: 'abc',
    next: 'a!bc',
    authority: 'provider',
    want: 'ac',
  },
  {
    name: 'no expelled instance',
    previous: 'abc',
    next: 'ab-c',
    authority: 'provider',
    want: 'ab',
  },
  {
    name: 'the others if one instance is down',
    previous: 'abc',
    next: 'abc',
    authority: 'provider',
    missing: 'b',
    want: 'ac',
  },
  {
    name: 'no minority of the instances',
    previous: 'abc',
    next: 'abc',
    authority: 'provider',
    missing: 'bc',
    want: 'refused',
  },
  {
    name: 'no group of exactly half of the instances',
    previous: 'ab',
    next: 'ab',
    authority: 'provider',
    missing: 'b',
    want: 'refused',
  },
  {
    name: 'no minority of the previous instances',
    previous: 'abc',
    next: 'a-b-cdef',
    authority: 'provider',
    missing: 'a',
    want: 'refused',
  },
  {
    name: 'no participants if a joining instance is down',
    previous: 'abc',
    next: 'abcd',
    authority: 'provider',
    missing: 'd',
    want: 'refused',
  },
  {
    name: 'expelled instances too, but last, without a provider',
    previous: 'abc',
    next: '-abc',
    authority: 'participants',
    want: 'bca',
  },
  {
    name: 'no participants if one is missing, without a provider',
    previous: 'abc',
    next: 'abc',
    authority: 'participants',
    missing: 'c',
    want: 'refused',
  },
  {
    name: 'the others if an expelled instance is lost, without a provider',
    previous: 'abc',
    next: '-abc',
    authority: 'participants',
    missing: 'a',
    want: 'bc',
  },
  {
    name: 'no participants if a disabled instance is missing, without a provider',
    previous: 'abc',
    next: '!abc',
    authority: 'participants',
    missing: 'a',
    want: 'refused',
  },
  {
    name: 'no half that expels the other half, without a provider',
    previous: 'abcd',
    next: '-a-bcd',
    authority: 'participants',
    missing: 'ab',
    want: 'refused',
  },
  {
    name: 'no participants if a joining instance is missing, without a provider',
    previous: 'abc',
    next: '-abcd',
    authority: 'participants',
    missing: 'ad',
    want: 'refused',
  },
  { name: 'not an empty list', previous: 'a', next: '-a', authority: 'provider', want: 'refused' },
];

describe('decideParticipants', () => {
  for (const { name, previous, next, authority, missing = '', want } of cases) {
    it(`takes ${name}`, () => {
      const answer = decideParticipants({
        previous: topology(previous),
        next: topology(next),
        authority,
        missing: missing.split('').map(uuid),
      });
      const got =
        answer.kind === 'participants'
          ? answer.participants.map((participant) => participant.httpUri[0]).join('')
          : 'refused';
      assert.equal(got, want);
    });
  }
});

describe('a change with a provider that replaces instance a by f', () => {
  const decide = (missing: string, { weight = 0, alias = 'a' } = {}): string => {
    const next = topology('-abcdef');
    const blank = next.servers[uuid('f')];
    assert.ok(typeof blank === 'object');
    const answer = decideParticipants({
      previous: topology('abcde'),
      next: topologySchema.parse({
        servers: { ...next.servers, [uuid('f')]: { ...blank, alias } },
        replicasets: { [R]: { alias: 'set', weight, failover_priority: [uuid('b')] } },
      }),
      authority: 'provider',
      missing: missing.split('').map(uuid),
    });
    if (answer.kind === 'refused') return 'refused';
    return answer.participants.map(({ httpUri }) => httpUri[0]).join('');
  };

  it('counts the replacement towards the majority', () => {
    assert.equal(decide('abc'), 'def');
    assert.equal(decide('abc', { alias: 'another' }), 'refused');
  });

  it('needs no majority while a storage keeps the config', () => {
    assert.equal(decide('abcd', { weight: 1 }), 'ef');
    assert.equal(decide('abcd'), 'refused');
    assert.equal(decide('abcde', { weight: 1 }), 'refused');
  });
});

describe('a change without a provider that replaces instances a and b by e and f', () => {
  const decide = (previous: string, addresses: string): string => {
    const next = topology(`-a-b${previous.slice(2)}ef`);
    for (const [index, letter] of ['e', 'f'].entries())
      Object.assign(next.servers[uuid(letter)]!, { http_uri: `${addresses[index]}:2` });
    const missing = ['a', 'b'].map(uuid);
    const question = { previous: topology(previous), next, missing };
    const answer = decideParticipants({ ...question, authority: 'participants' });
    return answer.kind === 'refused' ? answer.reason : answer.kind;
  };

  it('counts a replacement only if it has the address of the lost instance', () => {
    assert.equal(decide('abcd', 'ab'), 'participants');
    assert.equal(decide('abc', 'ab'), 'participants');
    assert.match(decide('abcd', 'ef'), /"tonearm repair disable a b"$/);
  });

  it('needs one instance that has the config', () => {
    assert.match(decide('ab', 'ab'), /does not respond/);
  });
});
