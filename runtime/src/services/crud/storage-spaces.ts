/**
 * The spaces of this storage as routers know them.
 *
 * Every request is compared with the schema in the same step in which it is done: what a router made of another one is
 * refused, and answered with the present one.
 */
import { type CrudSpace, schemaHash } from '../../core/crud/crud-space.ts';
import type { Stale } from '../../core/crud/storage-messages.ts';
import { readSharding } from '../../core/ddl/schema-rows.ts';
import type { SpaceDefinition } from '../../core/schema/space-definition.ts';
import type { Reader } from '../../core/storage/engine.ts';

/** All that are sharded, or the one of that name. */
export function shardedSpaces(reader: Reader, name?: string): readonly CrudSpace[] {
  const definitions = name === undefined ? reader.spaces() : [reader.space(name)];
  return definitions.flatMap((one) => (one && crudSpace(reader, one)) ?? []);
}

/** The space of a request, if the router knows it as it is; `index` is what the request goes along. */
export function openCrudSpace(
  reader: Reader,
  request: { readonly space: string; readonly hash: number; readonly index?: string },
): CrudSpace | Stale {
  const definition = reader.space(request.space);
  const space = definition === undefined ? undefined : crudSpace(reader, definition);
  if (space === undefined) return { kind: 'stale', space: null };
  const isKnown = schemaHash(space, request.index) === request.hash;
  return isKnown ? space : { kind: 'stale', space };
}

function crudSpace(reader: Reader, definition: SpaceDefinition): CrudSpace | undefined {
  const sharding = readSharding(reader, definition);
  return sharding === undefined ? undefined : { definition, sharding };
}
