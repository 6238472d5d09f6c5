import assert from 'node:assert/strict';
import { it } from 'node:test';
import { SeededRandom } from '../../testing/seeded-random.ts';
import { chunkKey, keys, type Manifest } from './layout.ts';
import { planRetention } from './retention.ts';
import {
  type Claim,
  claimKey,
  describeStale,
  describeUnnoticed,
  findRival,
  hasOpenWork,
  isAbandoned,
} from './sites.ts';

it('a seal waits for a locked bucket', () => {
  const isOpen = (count: number): boolean => hasOpenWork({ locks: { count }, countOf: () => 0 });
  assert.deepEqual([isOpen(0), isOpen(1)], [false, true]);
});

const CLAIMS: readonly Claim[] = [
  { kind: 'break', cluster: 'source', seal: 7 },
  { kind: 'take', cluster: 'standby', seal: 7 },
  { kind: 'take', cluster: 'other', seal: 7 },
];

it('at most one of rival claims wins, however their requests interleave', () => {
  const winners = new Set<string>();
  for (let seed = 1; seed <= 1000; seed++) {
    const random = new SeededRandom(seed);
    const [stored, won] = [new Set<string>(), new Set<string>()];
    // These are the requests of `makeClaim`. Each claim is attempted twice at once, as by an old and a new leader.
    const attempts = [...CLAIMS, ...CLAIMS].map(function* (own, attempt) {
      if (findRival(own, [...stored])) return;
      const key = claimKey('sites/source/1/', own, String(attempt));
      yield;
      yield stored.add(key);
      if (findRival(own, [...stored]) === undefined) won.add(own.cluster);
      else yield* [undefined, stored.delete(key)];
    });
    for (let step = 0; step < 40; step++) random.pick(attempts).next();
    assert.ok(won.size <= 1, `seed ${seed}`);
    for (const cluster of won) winners.add(cluster);
  }
  assert.equal(winners.size, CLAIMS.length);
});

it('a broken seal does not keep a standby from using a later one', () => {
  const listed = [claimKey('sites/source/1/', CLAIMS[0]!, 'a')];
  assert.equal(findRival({ kind: 'take', cluster: 'standby', seal: 9 }, listed), undefined);
});

it('a standby that stands still is reported after an hour, and given up after a week', () => {
  const note = { cluster: 'shop', untilMs: 0, configVersion: 1 };
  const [hourMs, weekMs] = [3_600_000, 7 * 24 * 3_600_000];
  assert.equal(describeStale(note, 'note', hourMs - 1), undefined);
  assert.match(describeStale(note, 'note', hourMs) ?? '', /Retention keeps the WAL/);
  assert.deepEqual([isAbandoned(note, weekMs), isAbandoned(note, weekMs + 1)], [false, true]);
});

it('retention keeps what a standby has not applied, until the standby is given up', () => {
  const dayMs = 86_400_000;
  const wal = [1, 3].map((day) => {
    const [from, to] = [
      { term: 1, sequence: day },
      { term: 1, sequence: day + 2 },
    ];
    return chunkKey(keys.wal('c', 's'), { from, to, atMs: day * dayMs, isNotable: false });
  });
  const configs = [1, 2].map((version) => keys.config('c', version, 0));
  const manifest: Manifest = {
    ...{ id: 'b', cluster: 'shop', clusterUuid: 'c', runtimeVersion: '', parts: [] },
    ...{ startedMs: 5 * dayMs, finishedMs: 5 * dayMs, config: '', configVersion: 3 },
  };
  const facts = { manifests: [manifest], unusable: [], unreadable: [] };
  const standbys = [{ cluster: 'shop', untilMs: 2 * dayMs, configVersion: 2 }];
  const deletedOn = (day: number): readonly string[] =>
    planRetention({ count: 1 }, { ...facts, standbys, nowMs: day * dayMs }).others([
      ...wal,
      ...configs,
    ]);
  assert.deepEqual(deletedOn(6), [wal[0], configs[0]]);
  assert.deepEqual(deletedOn(10), [...wal, ...configs]);
});

it('blames a source for not noticing a standby only if it says so after the due time', () => {
  const source = { name: 'shop', has_standby: false };
  assert.match(describeUnnoticed(source, 11, 10) ?? '', /source shop has not noticed/);
  assert.equal(describeUnnoticed(source, 10, 10), undefined);
  assert.equal(describeUnnoticed({ ...source, has_standby: true }, 11, 10), undefined);
  assert.equal(describeUnnoticed({ name: 'shop' }, 11, 10), undefined);
});
