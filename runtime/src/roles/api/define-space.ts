/**
 * Declares a space once, for all who use it: the role that creates it, and everybody who reads and writes its rows.
 *
 * The types of rows, keys and conditions follow from the declaration (`row-types.ts`). Its names are checked where it is
 * written; whatever else may be wrong is refused when the space is created.
 */
import type { FieldOptions, PartOptions } from '../../storage/core/spaces/space-definition.ts';
import type { SpaceDefinition } from './space-definition.ts';

export interface FieldDeclaration extends FieldOptions {
  /**
   * Integers beyond 2^53 are expected: the field is `number | bigint`, not `number`. Default false. Nothing is stored of
   * it.
   */
  readonly isBigint?: boolean;
}

export interface IndexDeclaration<Field extends string = string> {
  readonly name: string;
  /** Default true. */
  readonly unique?: boolean;
  /** Names of fields, or more about them. */
  readonly parts: readonly (Field | (PartOptions & { readonly field: Field }))[];
  /** Default tree. */
  readonly type?: 'tree' | 'hash';
  /** Name of a sequence; only for the first index. */
  readonly sequence?: string;
}

export interface DefinedSpace<
  Format extends readonly FieldDeclaration[] = readonly FieldDeclaration[],
  Indexes extends readonly IndexDeclaration[] = readonly IndexDeclaration[],
> extends SpaceDefinition {
  readonly format: Format;
  readonly indexes: Indexes;
}

type NameOf<Format extends readonly FieldDeclaration[]> = Format[number]['name'];

/** Refuses what would be overlooked: `is_nullable`, as a schema spells it, or a slip. */
type WithoutOthers<List, Known> = {
  readonly [At in keyof List]: { readonly [Name in Exclude<keyof List[At], keyof Known>]: never };
};

/** Gives what it is given, with its type. */
export function defineSpace<
  const Format extends readonly FieldDeclaration[],
  const Indexes extends readonly IndexDeclaration<NameOf<Format>>[],
>(
  definition: Omit<SpaceDefinition, 'format' | 'indexes' | 'shardingKey'> & {
    /** Fields in the order of the tuple. */
    readonly format: Format & NoInfer<WithoutOthers<Format, FieldDeclaration>>;
    /** The first is the primary index and must be unique. */
    readonly indexes: Indexes & NoInfer<WithoutOthers<Indexes, IndexDeclaration>>;
    /** As in `SpaceDefinition`. */
    readonly shardingKey?: readonly NameOf<Format>[];
  },
): DefinedSpace<Format, Indexes> {
  return definition;
}
