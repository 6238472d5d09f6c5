/**
 * A space while replica sets differ in it, as each of them migrates by itself. Pure.
 *
 * An altered space has all fields of before in their places, and admits all rows of before. So rows of both forms can be
 * read as rows of the later one, along the indexes that both have.
 */
import { admitsFormat } from '../../storage/core/spaces/altered-format.ts';
import type { IndexDefinition } from '../../storage/core/spaces/space-definition.ts';
import { type CrudSpace, schemaHash } from './crud-space.ts';

/** What a request is made for. */
export interface CommonSpace extends CrudSpace {
  /** As the replica sets have it, where they differ. */
  readonly forms?: readonly CrudSpace[];
  /** Fields that other replica sets have got already: a row may name them, as long as they are nil. */
  readonly laterFields?: readonly string[];
}

/** The form that a replica set has told instead of the one that a request was made for. */
export function withLaterFields(told: CrudSpace, madeFor: CrudSpace): CommonSpace {
  if (!isAlteredFrom(madeFor, told)) return told;
  const later = madeFor.definition.format.slice(told.definition.format.length);
  return { ...told, laterFields: later.map(({ name }) => name) };
}

/** Could `alterSpace` have made one of the other? */
export function isAlteredFrom(later: CrudSpace, earlier: CrudSpace): boolean {
  return admitsRows(later, earlier) && !admitsRows(earlier, later);
}

/** The one that admits the rows of all; undefined where rows mean other things in them. */
export function widestOf(forms: readonly CrudSpace[]): CrudSpace | undefined {
  return forms.find((form) => forms.every((other) => admitsRows(form, other)));
}

/** With one more form that a replica set has told; that one alone where it has nothing in common with the others. */
export function withForm(common: CommonSpace | undefined, told: CrudSpace): CommonSpace {
  return (common && commonOf(told, common)) ?? told;
}

/** With the forms of both; undefined where rows mean other things in them. */
export function commonOf(one: CommonSpace, other: CommonSpace): CommonSpace | undefined {
  const forms = [one, other].flatMap((space) => space.forms ?? [space]);
  const widest = widestOf(forms);
  if (widest === undefined) return undefined;
  const indexes = widest.definition.indexes.filter(
    (index, at) => at === 0 || forms.every((form) => hasIndex(form, index)),
  );
  return { definition: { ...widest.definition, indexes }, sharding: widest.sharding, forms };
}

/** What a read along this index says of the space that it was made for. */
export function hashesOf(
  space: CommonSpace,
  indexName: string,
): { readonly hash: number; readonly otherHashes?: readonly number[] } {
  const hash = schemaHash(space, indexName);
  const otherHashes = space.forms?.map((form) => schemaHash(form, indexName));
  return otherHashes === undefined ? { hash } : { hash, otherHashes };
}

function admitsRows(wide: CrudSpace, narrow: CrudSpace): boolean {
  const { format } = wide.definition;
  if (!admitsFormat(format, narrow.definition.format)) return false;
  const widened = { ...narrow, definition: { ...narrow.definition, format } };
  // The primary key, and what decides the bucket.
  return schemaHash(widened) === schemaHash(wide);
}

function hasIndex({ definition }: CrudSpace, { name, type, parts }: IndexDefinition): boolean {
  const own = definition.indexes.find((index) => index.name === name);
  return own?.type === type && JSON.stringify(own?.parts) === JSON.stringify(parts);
}
