import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { DateTime } from '../../net/core/values/datetime.ts';
import { decimal } from '../../net/core/values/decimal.ts';
import { BusyKeys } from './busy-keys.ts';
import { KeyTally } from './core/key-tally.ts';
import { keyText } from './key-text.ts';

function setUp(): { busy: BusyKeys; time: { ms: number }; call: (key: number | string) => void } {
  const time = { ms: 0 };
  const busy = new BusyKeys({ monotonicMs: () => time.ms });
  const call = (key: number | string): void => {
    if (busy.isDue()) busy.record([key], 'app.buy');
  };
  return { busy, time, call };
}

describe('BusyKeys', () => {
  for (const total of [2000, 110_000, 3_000_000]) {
    it(`finds a key with 5% of ${total} calls among 100,000 keys`, () => {
      const { busy, call } = setUp();
      for (let at = 0, other = 0; at < total; at++) call(at % 20 === 7 ? 'hot' : other++ % 100_000);
      const {
        calls,
        keys: [first, second],
      } = busy.report();
      assert.ok(calls > 0.99 * total && calls <= total);
      assert.equal(first?.key, '"hot"');
      assert.ok(Math.abs(first.calls / calls - 0.05) < 0.01, `${first.calls}`);
      assert.ok(second!.calls / calls < 0.002);
    });
  }

  it('ranks a key with a few long calls above one with many short calls', () => {
    const { busy, call } = setUp();
    for (let at = 0; at < 1_000_000; at++) {
      call(at % 10 === 0 ? 'frequent' : at);
      if (at % 100_000 === 99_999 && busy.isDue(250)) busy.record(['slow'], 'app.import');
    }
    const { runMs, keys } = busy.report();
    assert.partialDeepStrictEqual(keys.slice(0, 2), [
      { key: '"slow"', calls: 10 },
      { key: '"frequent"' },
    ]);
    assert.ok(Math.abs(keys[0]!.runMs / runMs - 1 / 3) < 0.01);
  });

  it('forgets a burst after two minutes, and then counts exactly again', () => {
    const { busy, time, call } = setUp();
    for (let at = 0; at < 100_000; at++) call('old');
    time.ms = 119_000;
    assert.equal(busy.report().keys[0]?.key, '"old"');
    time.ms = 120_000;
    for (let at = 0; at < 3; at++) call(7);
    assert.partialDeepStrictEqual(busy.report(), {
      calls: 3,
      keys: [{ key: '7', calls: 3, sources: ['app.buy'] }],
    });
  });
});

describe('KeyTally', () => {
  it('stays small, and admits a heavy key that comes after it is full', () => {
    const tally = new KeyTally();
    for (let at = 0; at < 500; at++) tally.add(`early ${at}`, 30, '');
    for (let at = 0; at < 50_000; at++) tally.add(at % 20 === 0 ? 'late' : `${at}`, 1, '');
    const all = tally.heaviest(Number.POSITIVE_INFINITY);
    assert.equal(all[0]?.key, 'late');
    assert.ok(all.length <= 512);
  });

  it('lists every source of a key, the heaviest first', () => {
    const tally = new KeyTally();
    for (const [at, source] of 'abcdeeff'.split('').entries()) tally.add('key', at + 1, source);
    assert.deepEqual(tally.heaviest(1)[0]?.sources, 'fedcba'.split(''));
  });
});

describe('keyText', () => {
  it('is the same for equal values', () => {
    assert.equal(keyText([decimal('1.50')]), keyText([decimal('1.5')]));
    const [local, utc] = [DateTime.of(60, 0, { tzoffset: 120 }), DateTime.of(60)];
    assert.equal(keyText([local!]), keyText([utc!]));
  });

  it('keeps every digit, and cuts a very long key', () => {
    assert.equal(keyText(['eu', 2n ** 63n]), '["eu",9223372036854775808]');
    assert.match(keyText(['x'.repeat(10_000)]), /^"x{299}…$/);
  });
});
