/**
 * The spaces of this storage as routers know them.
 *
 * Every request is compared with the schema in the same step in which it is done: what a router made of another one is
 * refused, and answered with the present one.
 */

import { readSharding } from '../../sharding/core/space-sharding.ts';
import type { Reader } from '../../storage/core/engine.ts';
import type { SpaceDefinition } from '../../storage/core/spaces/space-definition.ts';
import { type CrudSpace, schemaHash } from '../core/crud-space.ts';
import type { Stale } from '../core/storage-messages.ts';

/** All that are sharded, or the one of that name. */
export function shardedSpaces(reader: Reader, name?: string): readonly CrudSpace[] {
  const definitions = name === undefined ? reader.spaces() : [reader.space(name)];
  return definitions.flatMap((one) => (one && crudSpace(reader, one)) ?? []);
}

/** What a request says of the space that it was made for. */
export interface MadeFor {
  readonly space: string;
  readonly hash: number;
  readonly otherHashes?: readonly number[] | undefined;
  /** What it goes along. */
  readonly index?: string;
}

/** The space of a request, if the router knows it as it is. */
export function openCrudSpace(reader: Reader, request: MadeFor): CrudSpace | Stale {
  const definition = reader.space(request.space);
  const space = definition === undefined ? undefined : crudSpace(reader, definition);
  if (space === undefined) return { kind: 'stale', space: null };
  const hash = schemaHash(space, request.index);
  const isKnown = hash === request.hash || request.otherHashes?.includes(hash) === true;
  return isKnown ? space : { kind: 'stale', space };
}

function crudSpace(reader: Reader, definition: SpaceDefinition): CrudSpace | undefined {
  const sharding = readSharding(reader, definition);
  return sharding === undefined ? undefined : { definition, sharding };
}
