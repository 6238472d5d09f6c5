/** A space with every kind of path and multikey index, and random rows and keys for it. */
import type { Tuple, Value } from '../../net/core/values/values.ts';
import type { FieldOptions, IndexOptions } from '../../storage/core/spaces/space-definition.ts';
import type { SeededRandom } from '../../testing/seeded-random.ts';

export const documentFormat: readonly FieldOptions[] = [
  { name: 'id', type: 'unsigned' },
  { name: 'rank', type: 'unsigned' },
  { name: 'address', type: 'map' },
  { name: 'tags', type: 'array' },
  { name: 'order', type: 'map' },
  { name: 'pair', type: 'array' },
];

const sku = { field: 'order', path: 'items[*].sku', type: 'string' } as const;
const count = {
  field: 'order',
  path: 'items[*].count',
  type: 'integer',
  isNullable: true,
} as const;
const zip = { field: 'address', path: 'geo.zip', type: 'unsigned', isNullable: true } as const;

export const documentIndexes: readonly IndexOptions[] = [
  { name: 'primary', parts: ['id'] },
  {
    name: 'city',
    unique: false,
    parts: [{ field: 'address', path: 'city', type: 'string' }, 'rank'],
  },
  { name: 'zip', parts: [zip] },
  {
    name: 'tag',
    unique: false,
    parts: [{ field: 'tags', path: '[*]', type: 'string', collation: 'unicode_ci' }],
  },
  { name: 'line', unique: false, parts: ['rank', sku, count] },
  { name: 'serial', parts: [{ field: 'order', path: 'serials[*]', type: 'unsigned' }] },
  {
    name: 'second',
    unique: false,
    parts: [{ field: 'pair', path: '[2]', type: 'number', isNullable: true }],
  },
];

const WORDS = ['a', 'A', 'b', 'B', 'ab', 'c', 'a long word that shares a prefix', 'z'];

export class RandomDocuments {
  readonly #random: SeededRandom;
  /** How many primary keys there are. Unique keys are drawn from a range that makes some of them collide. */
  readonly #size: number;

  constructor(random: SeededRandom, size: number) {
    this.#random = random;
    this.#size = size;
  }

  id(): number {
    return this.below(this.#size);
  }

  below(limit: number): number {
    return this.#random.integer(limit);
  }

  pick<T>(choices: readonly T[]): T {
    return this.#random.pick(choices);
  }

  row(): Tuple {
    return documentFormat.map(({ name }) => this.field(name));
  }

  field(name: string): Value {
    if (name === 'id') return this.id();
    if (name === 'rank') return this.below(3);
    if (name === 'tags') return this.#list(() => this.pick(WORDS));
    if (name === 'pair') return this.#list(() => this.pick([1, -2, 2.5, null])).slice(0, 3);
    if (name === 'address') {
      const geo = this.pick<Value>([{}, { zip: null }, { zip: this.below(8 * this.#size) }]);
      return { city: this.pick(WORDS), ...(this.below(4) > 0 && { geo }) };
    }
    const item = (): Value => ({
      sku: this.pick(WORDS),
      ...this.pick([{}, { count: null }, { count: this.below(4) - 1 }]),
    });
    const serials = this.#list(() => this.below(20 * this.#size));
    return {
      ...(this.below(5) > 0 && { items: this.#list(item) }),
      serials: [...serials, ...serials.slice(0, this.below(2))],
    };
  }

  /** Returns a row with one nested value that does not fit an index. */
  misfit(): Tuple {
    const [field, value] = this.pick<readonly [number, Value]>([
      [2, {}],
      [2, { city: 1 }],
      [2, { city: null }],
      [2, { city: 'a', geo: 7 }],
      [2, { city: 'a', geo: { zip: -1 } }],
      [3, ['a', 1]],
      [3, [null]],
      [4, { items: {} }],
      [4, { items: [{ sku: 'a' }, {}] }],
      [4, { items: ['a'] }],
      [4, { items: [{ sku: 'a', count: 0.5 }] }],
      [4, { serials: [[1]] }],
      [5, [1, 'a']],
    ]);
    return this.row().with(field, value);
  }

  /** Returns a full key of an index. */
  key(index: string): readonly Value[] {
    const word = this.pick(WORDS);
    if (index === 'city') return [word, this.below(3)];
    if (index === 'tag') return [word];
    if (index === 'line') return [this.below(3), word, this.pick([null, 0, 1])];
    if (index === 'second') return [this.pick([null, 1, 2, 2.5])];
    return [this.below((index === 'zip' ? 8 : 20) * this.#size)];
  }

  #list(item: () => Value): Value[] {
    return Array.from({ length: this.below(5) }, item);
  }
}
