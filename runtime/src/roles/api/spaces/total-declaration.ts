/** The compile-time checks of the `totals` of `defineSpace`, and the rows and indexes that are inferred from them. */
import type {
  FieldSpec,
  FieldSpecs,
  FormatOf,
  IndexListOf,
  IndexSpec,
  TotalSpec,
  TotalSpecs,
} from './space-declaration.ts';

type NameIn<Group> = Group extends { readonly field: infer Name } ? Name : Group;
type GroupNames<By> = { readonly [At in keyof By]: NameIn<By[At]> };
type SummedIn<Total> = Total extends { readonly sum: readonly (infer Name)[] } ? Name : never;
type IndexesIn<Total> = Total extends { readonly indexes: infer Indexes } ? Indexes : unknown;
type SpecOf<Field> = Field extends FieldSpec ? Field : { readonly type: Field };
type Keeping<Field, Keys> = {
  readonly [Key in keyof SpecOf<Field> as Extract<Key, Keys>]: SpecOf<Field>[Key];
};

/** A field's `schema` describes the values in rows, and so neither the start of a period nor a sum. */
type TotalFields<Fields, Total extends TotalSpec> = {
  readonly [Group in Total['by'][number] as NameIn<Group> & string]: Keeping<
    Fields[NameIn<Group> & keyof Fields],
    'type' | 'isNullable' | 'isBigint' | 'storedAs' | (Group extends string ? 'schema' : never)
  >;
} & {
  readonly [Name in SummedIn<Total> & keyof Fields]: Keeping<
    Fields[Name],
    'type' | 'isBigint' | 'storedAs'
  >;
} & { readonly count: 'unsigned' };

export type TotalFormatOf<Fields, Total extends TotalSpec> =
  TotalFields<Fields, Total> extends infer Own extends FieldSpecs ? FormatOf<Own> : never;

export type TotalIndexesOf<Total extends TotalSpec> = IndexListOf<
  GroupNames<Total['by']>,
  IndexesIn<Total>
>;

type Summable<Fields> = {
  [Name in keyof Fields]: SpecOf<Fields[Name]>['type'] extends 'unsigned' | 'integer' | 'decimal'
    ? Name
    : never;
}[keyof Fields];

/** Rejects misspelled options, a sum that would drift, and an index on a field that the total lacks. */
export type CheckedTotals<Totals extends TotalSpecs, Fields> = {
  readonly [Name in keyof Totals]: {
    readonly [Key in Exclude<keyof Totals[Name], keyof TotalSpec>]: never;
  } & {
    readonly sum?: readonly Summable<Fields>[];
    readonly indexes?: Readonly<Record<string, IndexSpec<keyof TotalFields<Fields, Totals[Name]>>>>;
  };
};
