/** Values of every field type, each in the ways in which programs usually write it. */
import { DateTime, type Decimal, decimal } from '@tonearm/runtime/role';
import type { FieldSpec } from '../../../runtime/src/roles/api/spaces/space-declaration.ts';

export interface Spellings {
  /** Equal values of the field's own type. The first is the form in which a read returns it. */
  readonly values: readonly unknown[];
  /** The same value as JSON texts. The first is what Tonearm writes for the first of `values`. */
  readonly json: readonly string[];
  /** The same value in other types. As a key, each must find the rows or be rejected. */
  readonly foreign: readonly unknown[];
}

export interface FieldCase {
  readonly name: string;
  readonly field: FieldSpec;
  readonly samples: readonly Spellings[];
}

const sample = (values: unknown[], json: string[], foreign: unknown[] = []): Spellings => ({
  values,
  json,
  foreign,
});
const quoted = (texts: string[]): string[] => texts.map((text) => `"${text}"`);
const at = (text: string): DateTime => DateTime.parse(text) as DateTime;

function decimals(texts: string[], numbers: number[] = []): Spellings {
  const json = [...quoted(texts), ...numbers.map(String)];
  return sample(texts.map<Decimal>(decimal), json, [...texts, ...numbers]);
}

function dateTimes(...texts: string[]): Spellings {
  return sample(texts.map(at), quoted(texts), [...texts, new Date(texts[0] ?? '')]);
}

const UUID = '0b9f6c1e-7a3d-4e5f-8a6b-c1d2e3f4a5b6';
const UUIDS = [UUID, UUID.toUpperCase()];
const BIG = 2n ** 63n + 5n;
const NOON = '2027-03-01T12:00:00Z';
const BYTES = Uint8Array.of(0, 255, 16);
const one = sample([1, 1n], ['1', '1.0', '1e0'], ['1', decimal('1.0')]);
const fraction = sample([1.5], ['1.5', '1.50', '15e-1'], ['1.50', decimal('1.50')]);

const of = (name: string, field: FieldSpec, ...samples: Spellings[]): FieldCase => ({
  name,
  field,
  samples,
});

export const fieldCases: readonly FieldCase[] = [
  of('unsigned', { type: 'unsigned' }, one, sample([1e15, 10n ** 15n], ['1000000000000000'])),
  of('integer', { type: 'integer' }, sample([-7, -7n], ['-7', '-7.0'], ['-7'])),
  of(
    'big',
    { type: 'unsigned', isBigint: true },
    sample([BIG], quoted([`${BIG}`]), [`${BIG}`, decimal(`${BIG}`)]),
    sample([5, 5n], ['5', '"5"']),
  ),
  of(
    'number',
    { type: 'number' },
    sample([1], ['1', '1.0'], [1n, '1', decimal('1.0')]),
    fraction,
    sample([0.00001], ['0.00001', '1e-5']),
  ),
  of('double', { type: 'double' }, fraction, sample([1e21], ['1e+21']), sample([2], ['2', '2.0'])),
  of('string', { type: 'string' }, sample(['1.50'], ['"1.50"'], [1.5, decimal('1.50')])),
  of('boolean', { type: 'boolean' }, sample([true], ['true'], ['true', 1])),
  of('uuid', { type: 'uuid' }, sample(UUIDS, quoted(UUIDS), UUIDS)),
  of('varbinary', { type: 'varbinary' }, sample([BYTES], ['"AP8Q"'], ['AP8Q'])),
  of(
    'decimal',
    { type: 'decimal' },
    decimals(['1.5', '1.50', '1.5e0'], [1.5]),
    decimals(['19.99', '19.990'], [19.99]),
    decimals(['100', '1e2', '100.00'], [100]),
    decimals(['-12345678901234567890.123456789']),
    decimals(['100000000000000000000000', '1e23']),
  ),
  of(
    'datetime',
    { type: 'datetime' },
    dateTimes(NOON, '2027-03-01T15:00:00+03:00', '2027-03-01T12:00:00.000Z'),
    dateTimes('2027-03-01T07:00:00.000000001-05:00', '2027-03-01T12:00:00.000000001Z'),
  ),
  of('scalar', { type: 'scalar' }, sample(['a'], ['"a"']), sample([1, 1n], ['1', '1.0'])),
  of('array', { type: 'array', of: 'decimal' }, sample([[decimal('1.50')]], ['["1.50"]'])),
  of('map', { type: 'map', of: 'datetime' }, sample([{ due: at(NOON) }], [`{"due":"${NOON}"}`])),
  of('any', { type: 'any' }, sample([{ list: [1, 'a'] }], ['{"list":[1,"a"]}'])),
];
