/**
 * Declares a space once, both for the role that stores it and for all code that reads or writes its rows.
 *
 * The declaration provides the stored format, the types of rows, keys and conditions (`row-types.ts`), and a validator.
 */
import type { z } from 'zod';
import { type AnyTime, declaredTotals, type TotalOrigin } from './declared-totals.ts';
import type { DefinedSpace, FieldDeclaration, IndexDeclaration } from './defined-space.ts';
import type { NewRowOf, RowOf } from './row-types.ts';
import type {
  CheckedFields,
  CheckedIndexes,
  CheckedPaths,
  CheckedPrimaryKey,
  FieldSpecs,
  FormatOf,
  IndexListOf,
  IndexSpecs,
  PrimaryKeySpec,
  ShardingKeySpec,
  SpaceDeclaration,
  TotalSpecs,
} from './space-declaration.ts';
import type { SpaceDefinition } from './space-definition.ts';
import { rowValidator } from './space-validator.ts';
import { splitFields, storedSpace } from './stored-space.ts';
import type { CheckedTotals, TotalFormatOf, TotalIndexesOf } from './total-declaration.ts';

export type { DefinedSpace, FieldDeclaration, IndexDeclaration };

/**
 * An entry in a role's `spaces`. `format` and `indexes` describe the space as it is first created, including
 * `bucket_id`. Their values and those of `shardingKey` have the stored names, and their types have the declared ones.
 */
export interface DeclaredSpace<
  Format extends readonly FieldDeclaration[] = readonly FieldDeclaration[],
  Indexes extends readonly IndexDeclaration[] = readonly IndexDeclaration[],
> extends DefinedSpace<Format, Indexes> {
  /** The fields as they were declared, except for retired ones. */
  readonly fields: FieldSpecs;
  readonly retiredFields?: FieldSpecs;
  /** The stored name of each declared index. It is present only if a field has `storedAs`. */
  readonly storedIndexNames?: Readonly<Record<string, string>>;
  /** Validates a new row and fills in its defaults. It also accepts the row's JSON, and rejects undeclared fields. */
  readonly validator: z.ZodType;
  /** It is present only if the declaration has `totals`. */
  readonly totals?: Readonly<Record<string, DeclaredTotal>>;
}

/** An entry in the `totals` of a declared space. It is read like a space named `<space>.<total>`, and cannot be written. */
export interface DeclaredTotal extends DeclaredSpace, TotalOrigin {}

/** A schema for each field of a row. The two parameters of `z.ZodType` are the output and the input. */
type ShapeOf<Row> = {
  readonly [Name in keyof Row]-?: Pick<Row, Name> extends Required<Pick<Row, Name>>
    ? z.ZodType<Row[Name], Row[Name]>
    : z.ZodType<Row[Name], Row[Name]> & {
        readonly _zod: { readonly optin: 'optional'; readonly optout: 'optional' };
      };
};

/** The result of `defineSpace`, with inferred types. */
export interface InferredSpace<
  Format extends readonly FieldDeclaration[],
  Indexes extends readonly IndexDeclaration[],
> extends DeclaredSpace<Format, Indexes> {
  readonly validator: z.ZodObject<ShapeOf<NewRowOf<DefinedSpace<Format>>>, z.core.$strict>;
}

/** A total with inferred types. */
export interface InferredTotal<
  Format extends readonly FieldDeclaration[],
  Indexes extends readonly IndexDeclaration[],
> extends InferredSpace<Format, Indexes>,
    TotalOrigin {
  /** Returns the value that a field with `per` has in the groups of this time: the start of its period, in the total's zone. */
  startOf<Name extends keyof RowOf<DefinedSpace<Format>>>(
    field: Name,
    time: AnyTime,
  ): NonNullable<RowOf<DefinedSpace<Format>>[Name]>;
}

type WithTotals<Fields, Totals extends TotalSpecs> = [keyof Totals] extends [never]
  ? unknown
  : {
      readonly totals: {
        readonly [Name in keyof Totals]: InferredTotal<
          TotalFormatOf<Fields, Totals[Name]>,
          TotalIndexesOf<Totals[Name]>
        >;
      };
    };

type NameOf<Format extends readonly FieldDeclaration[]> = Format[number]['name'];

/**
 * Makes unknown options a compile error. Otherwise a typo, or the schema file's spelling `is_nullable` for
 * `isNullable`, would be silently ignored.
 */
type WithoutOthers<List, Known> = {
  readonly [At in keyof List]: { readonly [Name in Exclude<keyof List[At], keyof Known>]: never };
};

/**
 * Infers the types of a definition for `context.createSpace`. In this form, you list `bucket_id` and its index
 * yourself.
 */
export function defineSpace<
  const Format extends readonly FieldDeclaration[],
  const Indexes extends readonly IndexDeclaration<NameOf<Format>>[],
>(
  definition: Omit<SpaceDefinition, 'format' | 'indexes' | 'shardingKey' | 'isReference'> & {
    /** The fields, in tuple order. */
    readonly format: Format & NoInfer<WithoutOthers<Format, FieldDeclaration>>;
    /** The indexes. The first is the primary index and must be unique. */
    readonly indexes: Indexes & NoInfer<WithoutOthers<Indexes, IndexDeclaration>>;
    /** The fields that determine a row's bucket. See `SpaceDefinition.shardingKey`. */
    readonly shardingKey?: readonly NameOf<Format>[];
  },
): DefinedSpace<Format, Indexes>;
/** Declares a space for the `spaces` of a role. Throws a `TypeError` that names the first mistake. */
export function defineSpace<
  const Fields extends FieldSpecs,
  const Primary extends PrimaryKeySpec<keyof Fields & string>,
  const Sharding extends ShardingKeySpec<keyof Fields & string>,
  // eslint-disable-next-line @typescript-eslint/no-generated-empty-object-type -- Without `indexes` there are no names.
  const Indexes extends IndexSpecs<keyof Fields & string> = Record<never, never>,
  // eslint-disable-next-line @typescript-eslint/no-generated-empty-object-type -- The same holds for `totals`.
  const Totals extends TotalSpecs<keyof Fields & string> = Record<never, never>,
>(
  declaration: SpaceDeclaration<
    Fields & NoInfer<CheckedFields<Fields>>,
    Primary & NoInfer<CheckedPrimaryKey<Primary, Sharding>>,
    Sharding,
    Indexes & NoInfer<CheckedIndexes<Indexes, Sharding> & CheckedPaths<Indexes, Fields>>,
    Totals & NoInfer<CheckedTotals<Totals, Fields>>
  >,
): InferredSpace<FormatOf<Fields>, IndexListOf<Primary, Indexes>> &
  (Sharding extends string ? unknown : { readonly shardingKey: Sharding }) &
  WithTotals<Fields, Totals>;
export function defineSpace(given: SpaceDefinition | SpaceDeclaration): SpaceDefinition {
  if ('format' in given) return given;
  const stored = storedSpace(given);
  const fields = splitFields(given.fields);
  const validator = rowValidator({ name: given.name, fields: fields.fields });
  const totals = given.totals !== undefined && { totals: declaredTotals(given, stored) };
  const space: DeclaredSpace = { ...stored, ...fields, validator, ...totals };
  return space;
}

export function isDeclaredSpace(space: unknown): space is DeclaredSpace {
  return typeof space === 'object' && space !== null && 'fields' in space && 'validator' in space;
}

export function isTotal(space: unknown): space is DeclaredTotal {
  return isDeclaredSpace(space) && 'totalOf' in space;
}

export function totalsOf(space: unknown): readonly DeclaredTotal[] {
  return isDeclaredSpace(space) ? Object.values(space.totals ?? {}) : [];
}
