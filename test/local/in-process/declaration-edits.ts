/** Generates two versions of a space and of a function's input, as a developer would edit them. */
import type { SeededRandom } from '@tonearm/runtime/testing';
import { z } from 'zod';

export interface Field {
  readonly name: string;
  /** The name of the field before any edit. A value must stay with it, whatever the field is called or stored as. */
  readonly origin: string;
  readonly type: 'unsigned' | 'integer' | 'string';
  readonly storedAs?: string;
  readonly isNullable?: boolean;
  readonly isRetired?: boolean;
  readonly default?: string | number;
  readonly isIndexed?: boolean;
}

export interface Version {
  readonly fields: readonly Field[];
  /** The schema and some valid values of each property of the input. */
  readonly input: Readonly<Record<string, readonly [z.ZodType, ...unknown[]]>>;
}

export interface Pair {
  readonly name: string;
  readonly edits: readonly string[];
  readonly old: Version;
  readonly next: Version;
}

type FieldEdit = (field: Field) => readonly Field[];

const added = ({ name }: Field, rest: Partial<Field>): Field => ({
  ...{ name: `new_${name}`, origin: `new_${name}`, type: 'string' },
  ...rest,
});
const filler = ({ type }: Field): string | number => (type === 'string' ? 'none' : 7);

const accepted = {
  keep: (field) => [field],
  rename: (field) => [{ ...field, name: `${field.name}_2`, storedAs: field.name }],
  'add with a default': (field) => [added(field, { default: 'basic' }), field],
  'add nullable': (field) => [field, added(field, { isNullable: true })],
  retire: (field) => [{ ...field, isRetired: true, default: filler(field) }],
  'reuse a retired name': (field) => [
    {
      ...field,
      name: `old_${field.name}`,
      storedAs: field.name,
      isRetired: true,
      default: filler(field),
    },
    added(field, { name: field.name, storedAs: `new_${field.name}`, default: 'basic' }),
  ],
  widen: (field) => [field.type === 'unsigned' ? { ...field, type: 'integer' } : field],
  'make nullable': (field) => [{ ...field, isNullable: true }],
  index: (field) => [{ ...field, isIndexed: true }],
} satisfies Record<string, FieldEdit>;

const rejected = {
  'rename carelessly': (field) => [{ ...field, name: `${field.name}_2` }],
  'add required': (field) => [field, added(field, {})],
  remove: () => [],
  retype: (field) => [{ ...field, type: field.type === 'string' ? 'unsigned' : 'string' }],
} satisfies Record<string, FieldEdit>;

const INPUT = {
  note: [z.string().optional(), 'hello', undefined],
  plan: [z.enum(['free', 'pro']), 'free', 'pro'],
  amount: [z.int().min(0), 0, 5],
} as const;

const inputEdits: Readonly<Record<string, Version['input']>> = {
  keep: INPUT,
  describe: { ...INPUT, amount: [z.int().min(0).describe('In cents.'), 0, 5] },
  'add optional': { ...INPUT, discount: [z.int().optional(), 30, undefined] },
  'add required': { ...INPUT, coupon: [z.string(), 'x'] },
  'add with a default': { ...INPUT, currency: [z.string().default('EUR'), undefined, 'USD'] },
  'add an enum value': { ...INPUT, plan: [z.enum(['free', 'pro', 'max']), 'free', 'max'] },
  'remove optional': { plan: INPUT.plan, amount: INPUT.amount },
  restrict: { ...INPUT, amount: [z.int().min(1), 1, 5] },
  retype: { ...INPUT, amount: [z.string(), '5'] },
};

/** The first field of a `rejected` pair gets an edit that needs a migration. */
export function generatePair(
  random: SeededRandom,
  name: string,
  kind: 'accepted' | 'rejected' | 'remade',
): Pair {
  const fields = ['a', 'b', 'c'].map(
    (each): Field => ({ name: each, origin: each, type: random.pick(['unsigned', 'string']) }),
  );
  const firsts = { accepted, rejected, remade: { remake: rejected['rename carelessly'] } }[kind];
  const edits = fields.map((_, at): readonly [string, FieldEdit] => {
    if (at === 0) return random.pick(Object.entries(firsts));
    const isKept = kind === 'remade' || random.chance(0.5);
    return isKept ? ['keep', accepted.keep] : random.pick(Object.entries(accepted));
  });
  const [inputEdit, input] = random.pick(Object.entries(inputEdits));
  return {
    name,
    edits: [...edits.map(([edit]) => edit), `input: ${inputEdit}`],
    old: { fields, input: INPUT },
    next: { fields: fields.flatMap((field, at) => edits[at]![1](field)), input },
  };
}

/** Every other row has the values that only a wider declaration allows. */
export function valueOf({ type, isNullable, origin }: Field, id: number): string | number | null {
  const isWide = id % 2 === 1;
  if (isNullable === true && isWide) return null;
  if (type === 'string') return `${origin}${id}`;
  return (type === 'integer' && isWide ? -1 : 1) * (id * 1000 + origin.charCodeAt(0));
}
