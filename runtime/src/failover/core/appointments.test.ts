import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Candidate, LastInSync, PromiseReport } from '../../config/core/topology/candidate.ts';
import type { Appointment, Lease } from '../../contract/provider-records.ts';
import { type Decision, planAppointments, type ReplicaSetSnapshot } from './appointments.ts';

const TTL = 2000;
const NOW = 100_000;
const [A, B, C] = ['a', 'b', 'c'];

const member = (uuid: string, change: Partial<Candidate> = {}): Candidate => ({
  uuid,
  electable: true,
  disabled: false,
  ...change,
});
const entry = (uuid: string, incarnation = 1) => ({ uuid, incarnation });

function report(
  promisedTerm: number,
  [term, sequence]: readonly [number, number],
  more: { logIncarnation?: number; lastInSync?: LastInSync } = {},
): PromiseReport {
  return { promisedTerm, position: { term, sequence }, logIncarnation: 1, ...more };
}

function acknowledgedUpTo9(
  inSync: readonly string[],
  ends: Readonly<Record<string, number>>,
): ReplicaSetSnapshot {
  const reports = new Map(Object.entries(ends).map(([uuid, end]) => [uuid, report(4, [3, end])]));
  const set = expired({ appointment: appointed(3, A, inSync), round: { term: 4, reports } });
  return { ...set, lease: { ...set.lease!, acknowledged: { term: 3, sequence: 9 } } };
}

function appointed(term: number, leader: string, inSync: readonly string[]): Appointment {
  return { v: 1, term, leader, inSync: inSync.map((uuid) => entry(uuid)), reason: '' };
}

function lease(term: number, holder: string, released = false): Lease {
  return { v: 1, term, holder, incarnation: 1, nonce: '', released };
}

/** A replica set that A led in term 3, with all members in sync and a lease that expired long ago. */
function expired(change: Partial<ReplicaSetSnapshot> = {}): ReplicaSetSnapshot {
  return {
    uuid: 'rs',
    members: [member(A), member(B), member(C)],
    appointment: appointed(3, A, [A, B, C]),
    lease: lease(3, A),
    observation: { version: '9 a', sinceMs: NOW - 1.1 * TTL },
    highestPromise: 0,
    round: undefined,
    ...change,
  };
}

function round(
  term: number,
  reports: Readonly<Record<string, PromiseReport>>,
): NonNullable<ReplicaSetSnapshot['round']> {
  return { term, reports: new Map(Object.entries(reports)) };
}

const fresh = { version: '9 a', sinceMs: NOW - 1 };
const never = { appointment: undefined, lease: undefined } as const;

function brief(decision: Decision | undefined): string {
  if (decision?.kind === 'keep') return decision.reason;
  if (decision?.kind === 'ask') return `ask ${decision.term}`;
  if (decision?.kind !== 'appoint') return 'nothing';
  const { term, inSync } = decision.appointment;
  const inSyncEntries = inSync.map(({ uuid, incarnation }) => `${uuid}${incarnation}`).join(' ');
  return `term ${term}: ${inSyncEntries} (${decision.reason})`;
}

const table: readonly [string, ReplicaSetSnapshot, string][] = [
  [
    'keeps a leader whose lease is renewed',
    expired({ observation: fresh }),
    'current-leader-healthy',
  ],
  [
    'waits for the full lease time if the lease record is absent',
    expired({ observation: { version: '', sinceMs: NOW - 1 }, lease: undefined }),
    'lease-not-expired',
  ],
  ['requests the next term when the lease has expired', expired(), 'ask 4'],
  [
    'requests the next term immediately after a release',
    expired({ observation: fresh, lease: lease(3, A, true) }),
    'ask 4',
  ],
  [
    'never requests a term lower than one that was promised',
    expired({ highestPromise: 7 }),
    'ask 7',
  ],
  [
    'requests a higher term after a promise was refused',
    expired({ round: round(4, { b: report(6, [3, 5]) }) }),
    'ask 6',
  ],
  [
    'appoints the instance with the longest WAL',
    expired({ round: round(4, { b: report(4, [3, 5]), c: report(4, [3, 6]) }) }),
    'term 4: c1 b1 (new-leader-selected)',
  ],
  [
    'breaks a tie by priority',
    expired({ round: round(4, { c: report(4, [3, 6]), b: report(4, [3, 6]) }) }),
    'term 4: b1 c1 (new-leader-selected)',
  ],
  [
    'skips an instance whose lease expired, even if it has the longest WAL',
    expired({
      lapses: new Map([[A, 3]]),
      round: round(4, { a: report(4, [3, 9]), b: report(4, [3, 5]), c: report(4, [3, 6]) }),
    }),
    'term 4: c1 a1 b1 (new-leader-selected)',
  ],
  [
    'appoints an instance whose lease expired if the leases of all others expired later',
    expired({
      lapses: new Map([
        [A, 3],
        [B, 2],
      ]),
      round: round(4, { a: report(4, [3, 9]), b: report(4, [3, 5]) }),
    }),
    'term 4: b1 a1 (new-leader-selected)',
  ],
  [
    'appoints an instance whose lease expired if there is no other candidate',
    expired({ lapses: new Map([[A, 3]]), round: round(4, { a: report(4, [3, 9]) }) }),
    'term 4: a1 (new-leader-selected)',
  ],
  [
    'compares terms before sequence numbers',
    expired({ round: round(4, { b: report(4, [2, 90]), c: report(4, [3, 1]) }) }),
    'term 4: c1 b1 (new-leader-selected)',
  ],
  [
    'never appoints an instance that was not in sync, even with a longer WAL',
    expired({
      appointment: appointed(3, A, [A, B]),
      round: round(4, { b: report(4, [3, 5]), c: report(4, [3, 9]) }),
    }),
    'term 4: b1 (new-leader-selected)',
  ],
  [
    'appoints no leader while only out-of-sync instances respond',
    expired({ appointment: appointed(3, A, [A, B]), round: round(4, { c: report(4, [3, 9]) }) }),
    'no-healthy-candidates',
  ],
  [
    'does not appoint an instance that may have lost the end of its WAL',
    expired({
      appointment: appointed(3, A, [A, B]),
      round: round(4, { b: report(4, [3, 5], { logIncarnation: 2 }) }),
    }),
    'no-healthy-candidates',
  ],
  [
    'skips unelectable and disabled instances, and keeps them in the in-sync set',
    expired({
      members: [member(A), member(B, { electable: false }), member(C)],
      round: round(4, { b: report(4, [3, 9]), c: report(4, [3, 5]) }),
    }),
    'term 4: c1 b1 (new-leader-selected)',
  ],
  [
    'appoints no leader if all in-sync members are disabled',
    expired({
      members: [member(A), member(B, { disabled: true }), member(C, { disabled: true })],
      round: round(4, { b: report(4, [3, 9]), c: report(4, [3, 5]) }),
    }),
    'no-healthy-candidates',
  ],
  [
    'appoints the longest WAL once all have reported, if every in-sync member lost the end of its WAL',
    expired({
      appointment: appointed(3, A, [A, B]),
      round: round(4, {
        a: report(4, [3, 4], { logIncarnation: 2 }),
        b: report(4, [3, 5], { logIncarnation: 2 }),
        c: report(4, [2, 9]),
      }),
    }),
    'term 4: b2 (all-seats-lost)',
  ],
  [
    'appoints an instance that had fallen behind if the remaining WALs of the in-sync members are shorter',
    expired({
      appointment: appointed(3, A, [A]),
      round: round(4, {
        a: report(4, [3, 4], { logIncarnation: 2 }),
        b: report(4, [3, 9]),
      }),
    }),
    'term 4: b1 (all-seats-lost)',
  ],
  [
    'waits for the remaining WALs of the in-sync members, whichever other instances have promised',
    expired({
      appointment: appointed(3, A, [A, B]),
      round: round(4, {
        a: report(4, [3, 4], { logIncarnation: 2 }),
        c: report(4, [3, 9]),
      }),
    }),
    'no-healthy-candidates',
  ],
  [
    'does not appoint an in-sync member that is behind what it acknowledged',
    acknowledgedUpTo9([A, B], { a: 8 }),
    'no-healthy-candidates',
  ],
  [
    'drops an in-sync member that is behind what it acknowledged',
    acknowledgedUpTo9([A, B], { a: 8, b: 9 }),
    'term 4: b1 (new-leader-selected)',
  ],
  [
    'waits for every member if all in-sync members are behind what they acknowledged',
    acknowledgedUpTo9([A, B], { a: 5, b: 6 }),
    'no-healthy-candidates',
  ],
  [
    'appoints the longest WAL if all members are behind what was acknowledged',
    acknowledgedUpTo9([A, B], { a: 5, b: 6, c: 7 }),
    'term 4: c1 (all-seats-lost)',
  ],
  [
    'does not wait for an in-sync member that was expelled',
    expired({
      members: [member(B), member(C)],
      appointment: appointed(3, A, [A, B]),
      round: round(4, { b: report(4, [3, 5], { logIncarnation: 2 }) }),
    }),
    'term 4: b2 (all-seats-lost)',
  ],
  [
    'appoints a remaining instance once all have promised, if every in-sync member was expelled',
    expired({
      members: [member(B), member(C)],
      appointment: appointed(3, A, [A]),
      round: round(4, { b: report(4, [3, 5]), c: report(4, [3, 6]) }),
    }),
    'term 4: c1 (all-seats-expelled)',
  ],
  [
    'waits for all remaining instances if every in-sync member was expelled',
    expired({
      members: [member(B), member(C)],
      appointment: appointed(3, A, [A]),
      round: round(4, { b: report(4, [3, 5]) }),
    }),
    'no-healthy-candidates',
  ],
  [
    'reappoints a leader that was overtaken by a promise, once it has promised the new term',
    expired({
      observation: fresh,
      highestPromise: 4,
      round: round(4, { a: report(4, [3, 8]), b: report(4, [3, 7]) }),
    }),
    'term 4: a1 b1 (higher-term-promised)',
  ],
  [
    'waits for the lease of an overtaken leader that does not respond',
    expired({ observation: fresh, highestPromise: 4, round: round(4, { b: report(4, [3, 7]) }) }),
    'lease-not-expired',
  ],
  ['requests the first term', expired(never), 'ask 1'],
  [
    'makes no first appointment before every instance has responded',
    expired({ ...never, round: round(1, { a: report(1, [0, 0]), b: report(1, [0, 0]) }) }),
    'waiting-for-all-members',
  ],
  [
    'immediately appoints the first in priority if the set has never had a leader',
    expired({
      ...never,
      observation: { version: '', sinceMs: NOW },
      round: round(1, { c: report(1, [0, 0]), b: report(1, [0, 0]), a: report(1, [0, 0]) }),
    }),
    'term 1: a1 (first-appointment)',
  ],
  [
    'skips an empty instance when a restored set gets its first leader',
    expired({
      ...never,
      observation: { version: '', sinceMs: NOW },
      round: round(1, { a: report(1, [0, 0]), b: report(1, [0, 70]), c: report(1, [0, 70]) }),
    }),
    'term 1: b1 (first-appointment)',
  ],
  [
    'appoints no first leader while only an ineligible instance has the restored rows',
    expired({
      ...never,
      members: [member(A), member(B, { electable: false })],
      observation: { version: '', sinceMs: NOW },
      round: round(1, { a: report(1, [0, 0]), b: report(1, [0, 70]) }),
    }),
    'no-healthy-candidates',
  ],
  [
    'waits for all instances if the provider has lost its data',
    expired({ ...never, round: round(5, { a: report(5, [4, 2]), b: report(5, [4, 1]) }) }),
    'waiting-for-all-members',
  ],
  [
    'appoints the longest WAL as the only in-sync member if the provider has lost its data',
    expired({
      ...never,
      round: round(5, {
        a: report(5, [3, 9], { lastInSync: { term: 3, leader: A, inSync: [entry(A), entry(C)] } }),
        b: report(5, [4, 2], { lastInSync: { term: 4, leader: B, inSync: [entry(B), entry(C)] } }),
        c: report(5, [4, 1]),
      }),
    }),
    'term 5: b1 (provider-had-forgotten)',
  ],
  [
    'keeps instances at the position of the leader in sync if the provider has lost its data',
    expired({
      ...never,
      round: round(5, {
        a: report(5, [3, 9]),
        b: report(5, [4, 2], { lastInSync: { term: 4, leader: B, inSync: [entry(B), entry(C)] } }),
        c: report(5, [4, 2]),
      }),
    }),
    'term 5: b1 c1 (provider-had-forgotten)',
  ],
  [
    'skips a member of an outdated in-sync set if the provider has lost its data and the last in-sync member is lost',
    expired({
      ...never,
      round: round(5, {
        a: report(5, [4, 9], {
          logIncarnation: 2,
          lastInSync: { term: 4, leader: A, inSync: [entry(A)] },
        }),
        b: report(5, [4, 2], { lastInSync: { term: 4, leader: A, inSync: [entry(A), entry(B)] } }),
        c: report(5, [3, 9]),
      }),
    }),
    'term 5: a2 (provider-had-forgotten)',
  ],
  [
    'reports no lost WAL after the restore of a lost set, whose members have copied the old appointment',
    expired({
      members: [member(B), member(C)],
      appointment: appointed(3, A, [A]),
      round: round(1_000_000_003, {
        b: report(1_000_000_003, [1_000_000_002, 9], {
          lastInSync: { term: 3, leader: A, inSync: [entry(A)] },
        }),
        c: report(1_000_000_003, [1_000_000_002, 9]),
      }),
    }),
    'term 1000000003: b1 c1 (provider-had-forgotten)',
  ],
  [
    'reports a lost WAL if the provider has lost its data and the last in-sync member was expelled',
    expired({
      ...never,
      members: [member(B)],
      round: round(5, {
        b: report(5, [4, 9], { lastInSync: { term: 3, leader: A, inSync: [entry(A)] } }),
      }),
    }),
    'term 5: b1 (all-seats-lost)',
  ],
  [
    'distrusts a record that is older than what an instance has seen',
    expired({ round: round(6, { a: report(6, [5, 1]), b: report(6, [3, 5]) }) }),
    'waiting-for-all-members',
  ],
];

describe('an appointment after every in-sync member was expelled', () => {
  function givenUp(hasWeight: boolean, position: readonly [number, number]): unknown {
    const set = expired({
      members: [member(B)],
      appointment: appointed(3, A, [A]),
      hasWeight,
      acknowledged: { term: 3, sequence: 9 },
      round: round(4, { b: report(4, position) }),
    });
    const [decision] = planAppointments({ ttlMs: TTL, replicaSets: [set] }, NOW);
    return decision?.kind === 'appoint' ? decision.appointment.forced : assert.fail();
  }

  it('records what was lost', () => {
    const told = { term: 4, command: 'expulsion', missing: [A] };
    assert.deepEqual(givenUp(false, [3, 5]), { ...told, rowsLost: 4 });
    assert.deepEqual(givenUp(true, [0, 0]), { ...told, rowsLost: 9 });
  });

  it('records nothing for a replica set without buckets that restarts empty', () => {
    assert.equal(givenUp(false, [0, 0]), undefined);
  });
});

describe('planAppointments', () => {
  for (const [name, set, wanted] of table) {
    it(name, () => {
      const [decision, ...others] = planAppointments({ ttlMs: TTL, replicaSets: [set] }, NOW);
      assert.deepEqual(others, []);
      assert.equal(brief(decision), wanted);
    });
  }
});
