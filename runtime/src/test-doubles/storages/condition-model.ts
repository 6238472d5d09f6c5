/** A space with indexes of every kind, random rows and queries for it, and a model that filters and sorts an array. */
import type { Collation } from '../../net/core/values/collations.ts';
import { decimal } from '../../net/core/values/decimal.ts';
import { compareValues, type Value } from '../../net/core/values/values.ts';
import type { SpaceDefinition } from '../../roles/api/role-context.ts';
import type { SeededRandom } from '../../testing/seeded-random.ts';

export type ModelRow = Readonly<Record<string, Value>>;
export type ModelCondition = readonly [operator: string, operand: string, value: Value];

const plain = (name: string, parts: SpaceDefinition['indexes'][number]['parts']) =>
  ({ name, parts, unique: false }) as const;
const TAG = { field: 'tags', path: '[*]', type: 'string', collation: 'unicode_ci' } as const;

export const modelSpace: SpaceDefinition = {
  name: 'things',
  format: [
    { name: 'id', type: 'unsigned' },
    { name: 'bucket_id', type: 'unsigned' },
    { name: 'owner', type: 'string' },
    { name: 'name', type: 'string', isNullable: true, collation: 'unicode_ci' },
    { name: 'price', type: 'decimal', isNullable: true },
    { name: 'rank', type: 'unsigned' },
    { name: 'address', type: 'map', isNullable: true },
    { name: 'tags', type: 'array', isNullable: true },
    { name: 'lines', type: 'array' },
  ],
  shardingKey: ['owner'],
  indexes: [
    { name: 'pk', parts: ['id', 'owner'] },
    plain('bucket_id', ['bucket_id']),
    plain('name_price', ['name', 'price']),
    plain('priced', [{ field: 'price', excludeNull: true }]),
    { name: 'hashed', type: 'hash', parts: ['rank', 'id', 'owner'] },
    plain('id_rank', ['id', 'rank']),
    plain('city', [{ field: 'address', path: 'city', type: 'string' }]),
    plain('tag', [TAG]),
    plain('owner_tag', ['owner', TAG]),
    plain('line', [
      { field: 'lines', path: '[*].sku', type: 'unsigned' },
      { field: 'lines', path: '[*].count', type: 'number', isNullable: true },
    ]),
  ],
};

export const OWNERS = ['ann', 'bob', 'cy', 'dee', 'eve'];

interface Column {
  /** The values that rows have. */
  readonly stored: readonly Value[];
  /** Other values that conditions use. */
  readonly asked?: readonly Value[];
  readonly collation?: Collation;
  /** The array that the column goes through. */
  readonly array?: string;
  readonly read?: (from: ModelRow) => Value | undefined;
}

const COLUMNS: Readonly<Record<string, Column>> = {
  id: { stored: [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 2n ** 60n], asked: [null, -1, 2.5, decimal('3.0')] },
  bucket_id: { stored: [] },
  owner: { stored: OWNERS, asked: ['ANN', 'zed'] },
  name: { stored: [null, 'ann', 'Ann', 'bob', 'Bób', 'eve'], collation: 'unicode_ci' },
  price: { stored: [null, decimal('2.50'), decimal('2.5'), decimal('3')], asked: [2.5, 3, 4] },
  rank: { stored: [0, 1, 2], asked: [1.5] },
  'address.city': {
    stored: [null, 'Oslo', 'Rome', 'Bern'],
    read: ({ address }) => (address as ModelRow | null)?.['city'],
  },
  'tags[*]': {
    stored: ['a', 'A', 'b', 'c', 'd', 'e'],
    asked: [null, 'bb'],
    collation: 'unicode_ci',
    array: 'tags',
    read: (item) => item,
  },
  'lines[*].sku': { stored: [1, 2, 3], asked: [1.5], array: 'lines', read: ({ sku }) => sku },
  'lines[*].count': { stored: [null, 1, 2.5], array: 'lines', read: ({ count }) => count },
  'lines[*].note': { stored: [null, 'x', 7], array: 'lines', read: ({ note }) => note },
};

const INDEXES: Readonly<Record<string, readonly string[]>> = {
  pk: ['id', 'owner'],
  bucket_id: ['bucket_id'],
  name_price: ['name', 'price'],
  priced: ['price'],
  hashed: ['rank', 'id', 'owner'],
  id_rank: ['id', 'rank'],
  city: ['address.city'],
  tag: ['tags[*]'],
  owner_tag: ['owner', 'tags[*]'],
  line: ['lines[*].sku', 'lines[*].count'],
};

const columnOf = (name: string): Column => COLUMNS[name] as Column;
const columnsOf = (operand: string): readonly string[] => INDEXES[operand] ?? [operand];
const arrayOf = (operand: string): string | undefined =>
  columnsOf(operand)
    .map((name) => columnOf(name).array)
    .find((array) => array !== undefined);

function some<T>(random: SeededRandom, most: number, make: () => T): T[] {
  return Array.from({ length: random.integer(most + 1) }, make);
}

export function randomRows(random: SeededRandom): ModelRow[] {
  const any = (name: string): Value => random.pick(columnOf(name).stored);
  const line = (): Value => ({
    sku: any('lines[*].sku'),
    count: any('lines[*].count'),
    note: any('lines[*].note'),
  });
  return OWNERS.flatMap((owner) =>
    columnOf('id').stored.map((id) => ({
      id,
      owner,
      name: any('name'),
      price: any('price'),
      rank: any('rank'),
      address: random.pick([null, {}, { city: any('address.city'), street: 'long' }]),
      tags: random.integer(8) === 0 ? null : some(random, 4, () => any('tags[*]')),
      lines: some(random, 3, line),
    })),
  );
}

export interface ModelQuery {
  readonly conditions: readonly ModelCondition[];
  readonly options: { readonly index?: string; readonly order?: 'asc' | 'desc' };
}

/** With `owner`, the conditions name no other sharding key. */
export function randomQuery(random: SeededRandom, owner?: string): ModelQuery {
  const operands = Object.keys({ ...COLUMNS, ...INDEXES }).filter((name) => name !== 'bucket_id');
  const valueFor = (name: string): Value => {
    const { stored, asked = [] } = columnOf(name);
    return name === 'owner' && owner !== undefined ? owner : random.pick([...stored, ...asked]);
  };
  const keyFor = (operand: string): Value => {
    const key = columnsOf(operand).map(valueFor);
    const length = random.pick([key.length, key.length, random.integer(key.length + 1)]);
    return operand in INDEXES && key.length > 1 ? key.slice(0, length) : (key[0] as Value);
  };
  const conditions = some(random, 3, (): ModelCondition => {
    const operand = random.pick([...operands, 'owner', 'tags[*]']);
    const operator = random.pick(['in', 'in', 'in', 'in', '!=', '!=', '=', '>', '>=', '<', '<=']);
    const value = operator === 'in' ? some(random, 7, () => keyFor(operand)) : keyFor(operand);
    return [operator, operand, value];
  });
  const trees = Object.keys(INDEXES).filter((name) => name !== 'hashed' && name !== 'bucket_id');
  const index = random.integer(4) === 0 ? { index: random.pick(trees) } : {};
  const order = random.pick([{}, {}, { order: 'asc' }, { order: 'desc' }] as const);
  return { conditions, options: { ...index, ...order } };
}

/** Values that most fields reject, or must convert. */
const ODD_VALUES: readonly unknown[] = [
  ...[null, null, undefined, -1, -0, 2.5, 2 ** 60, 3n, 2n ** 64n, Number.NaN, decimal('2')],
  ...['', '3', 'BOB', '\ud800', true, {}, Uint8Array.of(1)],
];

/** Returns conditions with the same operators and operands. Their values are mostly of the usual types, and may be any. */
export function withOtherValues(
  random: SeededRandom,
  conditions: readonly ModelCondition[],
  owner?: string,
): readonly ModelCondition[] {
  const valueFor = (name: string): Value => {
    if (random.integer(12) === 0) return ODD_VALUES[random.integer(ODD_VALUES.length)] as Value;
    const { stored, asked = [] } = columnOf(name);
    return name === 'owner' && owner !== undefined ? owner : random.pick([...stored, ...asked]);
  };
  return conditions.map(([operator, operand, value]) => {
    const names = columnsOf(operand);
    const like = (key: Value): Value =>
      Array.isArray(key)
        ? names.slice(0, random.integer(6) === 0 ? random.integer(4) : key.length).map(valueFor)
        : valueFor(names[0] as string);
    if (operator !== 'in') return [operator, operand, like(value)];
    const [key = null] = value as readonly Value[];
    return [operator, operand, some(random, 3, () => like(key))];
  });
}

function keyOf(row: ModelRow, names: readonly string[], item: Value): readonly Value[] {
  return names.map((name) => {
    const { array, read } = columnOf(name);
    return (read ? read(array === undefined ? row : (item as ModelRow)) : row[name]) ?? null;
  });
}

function compare(names: readonly string[], a: readonly Value[], b: readonly Value[]): number {
  const sides = b.map((value, at) =>
    compareValues(a[at] ?? null, value, columnOf(names[at] as string).collation),
  );
  return sides.find((side) => side !== 0) ?? 0;
}

/** Returns the items of the operand's array, or one placeholder if it has no array. */
function itemsOf(row: ModelRow, operand: string): readonly Value[] {
  const array = arrayOf(operand);
  if (operand === 'priced' && row['price'] === null) return [];
  return array === undefined ? [null] : ((row[array] ?? []) as readonly Value[]);
}

function holds(row: ModelRow, item: Value, [operator, operand, value]: ModelCondition): boolean {
  if (operator === 'in')
    return (value as readonly Value[]).some((key) => holds(row, item, ['=', operand, key]));
  const names = columnsOf(operand);
  const side = compare(names, keyOf(row, names, item), Array.isArray(value) ? value : [value]);
  if (operator === '!=') return side !== 0;
  if (Array.isArray(value) && value.length === 0) return true;
  return operator.includes(side === 0 ? '=' : side < 0 ? '<' : '>');
}

/** Bounds on one operand must hold for the same item. */
function groupsOf(conditions: readonly ModelCondition[]): (readonly ModelCondition[])[] {
  const groups = Map.groupBy(conditions, ([operator, operand], at) =>
    /[<>]/.test(operator) ? operand : at,
  );
  return [...groups.values()];
}

function matches(row: ModelRow, group: readonly ModelCondition[]): boolean {
  const [operator, operand, value] = group[0] as ModelCondition;
  const passes = (item: Value): boolean => group.every((one) => holds(row, item, one));
  if (operator !== '!=') return itemsOf(row, operand).some(passes);
  const compared = columnsOf(operand).slice(0, Array.isArray(value) ? value.length : 1);
  const hasItems = compared.some((name) => columnOf(name).array !== undefined);
  return (hasItems ? itemsOf(row, operand) : [{}]).every(passes);
}

export function nameOf(row: object): string {
  const { id, owner } = row as { readonly id: number; readonly owner: string };
  return `${owner}:${id}`;
}

/**
 * Returns the names of the matching rows, in the order of the index. `isOrdered` is false if several conditions compare
 * the items of the index's array, because the planner then chooses which of them gives a row its position.
 */
export function modelSelect(
  rows: readonly ModelRow[],
  conditions: readonly ModelCondition[],
  { index, isDescending }: { readonly index: string; readonly isDescending: boolean },
): { readonly names: readonly string[]; readonly isOrdered: boolean } {
  const groups = groupsOf(conditions);
  const array = arrayOf(index);
  const onArray = groups.filter(
    ([[operator, operand] = ['', '', null]]) =>
      array !== undefined && operator !== '!=' && arrayOf(operand) === array,
  );
  const [entryGroup = []] = onArray;
  const names = [...columnsOf(index), 'id', 'owner'];
  const inOrder = (a: readonly Value[], b: readonly Value[]): number =>
    compare(names, a, b) * (isDescending ? -1 : 1);
  const entries = rows
    .filter((row) => groups.every((group) => matches(row, group)))
    .flatMap((row) =>
      itemsOf(row, index)
        .filter((item) => entryGroup.every((one) => holds(row, item, one)))
        .map((item) => ({ row, key: keyOf(row, names, item) })),
    )
    .sort((a, b) => inOrder(a.key, b.key));
  const isOnIndex = entryGroup.every(([, operand]) =>
    columnsOf(operand).every((name) => columnsOf(index).includes(name)),
  );
  return {
    names: [...new Set(entries.map(({ row }) => nameOf(row)))],
    isOrdered: onArray.length < 2 && isOnIndex,
  };
}
