import assert from 'node:assert/strict';
import { it } from 'node:test';
import { SeededRandom } from '../../testing/seeded-random.ts';
import { type Claim, claimKey, describeStale, findRival, isAbandoned } from './sites.ts';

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
