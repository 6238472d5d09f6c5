import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { DateTime } from './datetime.ts';
import { type Decimal, decimal, type Rounding } from './decimal.ts';

const at = (text: string): DateTime => DateTime.parse(text) as DateTime;
const NINES = '9'.repeat(38);

/** Checks all four operators on every pair. The values of a group are equal, and the groups ascend. */
function assertOrder(groups: readonly (readonly (Decimal | DateTime)[])[]): void {
  const ranked = groups.flatMap((group, rank) => group.map((value) => ({ value, rank })));
  for (const { value: a, rank: x } of ranked)
    for (const { value: b, rank: y } of ranked)
      assert.deepEqual(
        [a < b, a <= b, a > b, a >= b, a.equals(b as never)],
        [x < y, x <= y, x > y, x >= y, x === y],
        `${String(a)} and ${String(b)}`,
      );
}

function assertText(value: Decimal | DateTime, text: string): void {
  const typed = value as unknown as string;
  const quote = '"';
  const texts = [`"${typed}"`, quote + typed + quote, `"${String(value)}"`, JSON.stringify(value)];
  assert.deepEqual(new Set(texts), new Set([`"${text}"`]));
}

describe('Decimal', () => {
  it('compares exactly with operators', () => {
    const groups = [
      [`-${NINES}`],
      ['-10', '-1e1'],
      ['-9.00'],
      ['-1e-38'],
      ['0', '-0.00', '0e5'],
      ['1e-38'],
      ['1', '1.000'],
      [`1.${'0'.repeat(36)}1`],
      ['9.00'],
      ['10.00'],
      ['9007199254740992'],
      ['9007199254740993'],
      [NINES],
    ];
    assertOrder(groups.map((group) => group.map(decimal)));
  });

  it('converts to a string and to a number', () => {
    for (const text of ['1.50', '-0.001', '0', '12345678901234567890.123456789']) {
      assertText(decimal(text), text);
      assert.equal(Number(decimal(text)), Number(text));
    }
    assert.equal(BigInt(decimal(NINES) as unknown as string), BigInt(NINES));
  });

  it('adds, subtracts and multiplies exactly, or throws', () => {
    const price = decimal('19.90');
    const results = [
      decimal('0.1').add(0.2),
      price.subtract(decimal('20')),
      price.subtract(1n),
      price.multiply(100),
      price.multiply(decimal('0.075')),
      decimal(`2.${'0'.repeat(30)}`)
        .multiply(decimal('1e30'))
        .trimmed(),
    ];
    const expected = ['0.3', '-0.10', '18.90', '1990.00', '1.49250', `2${'0'.repeat(30)}`];
    assert.deepEqual(results.map(String), expected);
    assert.throws(() => decimal(NINES).add(decimal('0.1')), RangeError);
    assert.throws(() => decimal(NINES).multiply(2), RangeError);
    assert.throws(() => price.add(Number.NaN), RangeError);
  });

  it('rounds in every mode', () => {
    const values = ['2.5', '3.5', '-2.5', '2.4', '-2.6', '2'].map(decimal);
    const expected: Record<Rounding, string> = {
      'half-up': '3,4,-3,2,-3,2',
      'half-even': '2,4,-2,2,-3,2',
      down: '2,3,-2,2,-2,2',
      up: '3,4,-3,3,-3,2',
      floor: '2,3,-3,2,-3,2',
      ceiling: '3,4,-2,3,-2,2',
    };
    for (const [mode, rounded] of Object.entries(expected))
      assert.equal(values.map((value) => value.round(0, mode as Rounding)).join(), rounded, mode);
    const others = [decimal('1.005').round(2), decimal('1.5').round(2), decimal('150').round(-2)];
    assert.deepEqual(others.map(String), ['1.01', '1.50', '200']);
    assert.equal(String(decimal('10').divide(decimal('-0.3'), 2, 'floor')), '-33.34');
    assert.throws(() => decimal('1').divide(0, 2), RangeError);
    assert.throws(() => decimal('1').round(0.5), RangeError);
  });
});

describe('DateTime', () => {
  it('compares instants with operators', () => {
    const groups = [
      ['-000200-01-01'],
      ['-000001-01-01'],
      ['0000-01-01'],
      ['1969-12-31T23:59:59.999999999Z'],
      ['2027-01-01T10:00:00+05:00', '2027-01-01T05:00:00Z'],
      ['2027-01-01T05:00:00.000000001Z'],
      ['2027-01-01T05:00:00.00001Z'],
      ['2027-01-01T05:00:00.5Z', '2027-01-01T00:00:00.500-05:00'],
      ['2027-01-01T09:00:00Z'],
      ['9999-12-31'],
      ['+010000-01-01'],
      ['+275760-09-13T00:00:00Z'],
      ['+275760-09-13T00:00:00.5Z'],
    ];
    assertOrder(groups.map((group) => group.map(at)));
  });

  it('keeps its offset in strings', () => {
    const text = '2027-01-01T10:00:00.5+05:00';
    assertText(at(text), text);
    assert.deepEqual(new Date(at(text) as unknown as string), new Date(text));
  });

  it('adds and measures durations', () => {
    const start = at('2027-01-01T00:00:00.000000001+03:00');
    const earlier = start.addMilliseconds(-1500);
    assert.equal(String(earlier), '2026-12-31T23:59:58.500000001+03:00');
    assert.equal(String(earlier.addMilliseconds(1500)), String(start));
    assert.equal(start.millisecondsSince(earlier), 1500);
    assert.throws(() => start.addMilliseconds(Number.NaN), RangeError);
  });
});
