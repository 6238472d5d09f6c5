/**
 * The types behind `defineSpace({ fields, … })`: the shape of a declaration, its compile-time checks, and the types
 * that are inferred from it.
 */
import type { Collation } from '../../../net/core/values/collations.ts';
import type { FieldType } from '../../../storage/core/spaces/field-types.ts';
import { type Period } from '../../../storage/core/spaces/space-definition.ts';
import type { PathFrom, WrongPaths } from './path-types.ts';
import type { SpaceDefinition } from './space-definition.ts';
import type { ValueOf } from './value-types.ts';

/**
 * A minimal stand-in for `z.ZodType`. Checking each schema against the full type would take most of the compile time.
 */
export interface AnySchema {
  readonly _zod: { readonly output: unknown };
}

export interface FieldSpec {
  readonly type: FieldType;
  readonly isNullable?: boolean;
  readonly collation?: Collation;
  /** Set this if the field may hold integers beyond 2^53, so that its type is `number | bigint`. */
  readonly isBigint?: boolean;
  /** The type of the elements of an `array`, or of the values of a `map`. */
  readonly of?: FieldType | AnySchema;
  /** Narrows the whole value, as `z.enum([…])` does for a `string` and `z.object({…})` for a `map`. */
  readonly schema?: AnySchema;
  /** The value of a new row that omits the field, or a function that returns it. */
  readonly default?: unknown;
  /** The name in the database, if it differs. Set it to the old name to rename a field without a migration. */
  readonly storedAs?: string;
  /** Hides the field from rows, but keeps it in the database for older code. New rows get its default. */
  readonly isRetired?: boolean;
}

export type FieldSpecs = Readonly<Record<string, FieldType | FieldSpec>>;

/** A value for `unique`: keys are unique only within a replica set, so two replica sets may hold the same key. */
export type PerReplicaSet = 'per-replica-set';

type PartSpec<Name> =
  | Name
  | {
      readonly field: Name;
      /** The path to a value inside the field, such as `city` or `[*].sku`. Only a secondary index can have one. */
      readonly path?: string;
      /** The type of the value at the path. Default: derived from the field's `of` or `schema`. */
      readonly type?: FieldType;
      /** Whether the value at the path may be null or missing. Default: derived like `type`. */
      readonly isNullable?: boolean;
      readonly collation?: Collation;
      readonly excludeNull?: boolean;
    };
type PartSpecs<Name> = readonly [PartSpec<Name>, ...PartSpec<Name>[]];

interface IndexOptionsSpec<Name> {
  readonly parts: PartSpecs<Name>;
  /** Whether keys are unique. `true` requires the parts to include every field of the sharding key. Default: false. */
  readonly unique?: boolean | PerReplicaSet;
  readonly type?: 'tree' | 'hash';
}

interface PrimaryOptionsSpec<Name> extends IndexOptionsSpec<Name> {
  /** The name of the index. Default: `primary`. */
  readonly name?: string;
  /** Must be `'per-replica-set'` if the parts do not include every field of the sharding key. */
  readonly unique?: true | PerReplicaSet;
}

export type IndexSpec<Name = string> = PartSpecs<Name> | IndexOptionsSpec<Name>;
export type PrimaryKeySpec<Name = string> = PartSpecs<Name> | PrimaryOptionsSpec<Name>;
export type IndexSpecs<Name = string> = Readonly<
  Record<string, IndexSpec<Name | PathFrom<Name & string>>>
>;
export type ShardingKeySpec<Name = string> = readonly [Name, ...Name[]] | 'none' | 'everywhere';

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

export interface SpaceDeclaration<
  Fields = FieldSpecs,
  Primary = PrimaryKeySpec,
  Sharding = ShardingKeySpec,
  Indexes = IndexSpecs,
  Totals = TotalSpecs,
> extends Pick<SpaceDefinition, 'name' | 'engine' | 'ack' | 'isSync'> {
  /** The fields by name. Each is a type, or an object with a type and options. Tonearm adds `bucket_id` itself. */
  readonly fields: Fields;
  readonly primaryKey: Primary;
  /**
   * The fields that determine where a row is stored. Rows with equal values in them are always on the same replica set.
   * With `'none'`, the space is not sharded and each replica set has its own rows. With `'everywhere'`, it is a
   * reference space, which every storage has a copy of. This option cannot be changed later.
   */
  readonly shardingKey: Sharding;
  /** Has no effect. Remove it. */
  readonly waitsForUpgrade?: boolean;
  /** Secondary indexes by name. A part may be a path, such as `address.city`, or `tags[*]` for every item of an array. */
  readonly indexes?: Indexes;
  /** Counts and sums by group, by name. Each follows every write, and is read like a space: `tx(space.totals.name)`. */
  readonly totals?: Totals;
}

type PartsIn<Index> = Index extends { readonly parts: infer Parts } ? Parts : Index;
type NamesIn<Parts> = Parts extends readonly (infer Part)[]
  ? Part extends { readonly field: infer Name }
    ? Name
    : Part
  : never;
type NoOthers<Given, Known> = { readonly [Key in Exclude<keyof Given, keyof Known>]: never };

/** Rejects misspelled options, a default of the wrong type, and a field `bucket_id`. */
export type CheckedFields<Fields> = {
  readonly [Name in keyof Fields]: Name extends 'bucket_id'
    ? never
    : Fields[Name] extends FieldSpec
      ? NoOthers<Fields[Name], FieldSpec> & {
          readonly default?: ValueOf<Fields[Name]> | (() => ValueOf<Fields[Name]>);
        }
      : unknown;
};

/** Requires `unique: 'per-replica-set'` on a unique index that lacks a field of the sharding key. */
type Enforceable<Index, Sharding> = [NamesIn<Sharding>] extends [NamesIn<PartsIn<Index>>]
  ? unknown
  : { readonly unique: PerReplicaSet };

type KnownOptions<Index, Known> = Index extends readonly unknown[]
  ? unknown
  : NoOthers<Index, Known>;

export type CheckedPrimaryKey<Primary, Sharding> = Enforceable<Primary, Sharding> &
  KnownOptions<Primary, PrimaryOptionsSpec<string>>;

export type CheckedIndexes<Indexes, Sharding> = {
  readonly [Name in keyof Indexes]: KnownOptions<Indexes[Name], IndexOptionsSpec<string>> &
    (Indexes[Name] extends { readonly unique: true }
      ? Enforceable<Indexes[Name], Sharding>
      : unknown);
};

type ItemsOf<List> = List extends readonly (infer Item)[] ? Item : never;
type NoWrongPath<Part> = [Part] extends [never]
  ? unknown
  : { readonly 'a path must lead to a scalar of a declared type': Part };

/** Rejects a path that is misspelled, or whose type is neither declared nor given. */
export type CheckedPaths<Indexes, Fields extends FieldSpecs> = {
  readonly [Name in keyof Indexes]: NoWrongPath<
    WrongPaths<FormatOf<Fields>[number], ItemsOf<PartsIn<Indexes[Name]>>>
  >;
};

/** The fields as `row-types.ts` reads them. `bucket_id` is stored too, but is not part of a row's type. */
export type FormatOf<Fields extends FieldSpecs> = readonly {
  [Name in keyof Fields & string]: Fields[Name] extends FieldType
    ? { readonly name: Name; readonly type: Fields[Name] }
    : Fields[Name] extends { readonly isRetired: true }
      ? never
      : { readonly name: Name } & Extract<Fields[Name], FieldSpec>;
}[keyof Fields & string][];

interface NamedIndex<Name, Index> {
  readonly name: Name;
  readonly parts: Extract<PartsIn<Index>, PartSpecs<string>>;
}

export type IndexListOf<Primary, Indexes> = readonly [
  NamedIndex<
    Primary extends { readonly name: infer Name extends string } ? Name : 'primary',
    Primary
  >,
  ...{ [Name in keyof Indexes & string]: NamedIndex<Name, Indexes[Name]> }[keyof Indexes &
    string][],
];
