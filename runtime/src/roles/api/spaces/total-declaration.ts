/** The types behind the `totals` of `defineSpace`: their shape, and the rows and indexes that are inferred from them. */
import type { Period } from '../../../storage/core/spaces/total-definition.ts';
import type {
  FieldSpec,
  FieldSpecs,
  FormatOf,
  IndexListOf,
  IndexSpec,
} from './space-declaration.ts';

/** Groups rows by the period in which a `datetime` field, or an integer field of milliseconds since 1970, falls. */
interface PeriodSpec<Name> {
  readonly field: Name;
  readonly per: Period;
  /** The IANA name of the time zone in which periods start, such as `Europe/Berlin`. Default: UTC. */
  readonly zone?: string;
}

type GroupSpec<Name> = Name | PeriodSpec<Name>;

export interface TotalSpec<Name = string> {
  /** The fields that make a group, starting with the sharding key. They are the total's primary key. */
  readonly by: readonly [GroupSpec<Name>, ...GroupSpec<Name>[]];
  /** The integer and decimal fields to add up. Each sum has its field's name, and `count` is always there. */
  readonly sum?: readonly Name[];
  /** Indexes by name, each as a list of the total's fields. */
  readonly indexes?: Readonly<Record<string, IndexSpec<Name | 'count'>>>;
}

export type TotalSpecs<Name = string> = Readonly<Record<string, TotalSpec<Name>>>;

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
