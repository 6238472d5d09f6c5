/**
 * Presents this storage's spaces to routers.
 *
 * A request's schema hash is checked in the same synchronous step in which the request runs, so the schema cannot
 * change in between. If the hash differs, the request is rejected and the response contains the current schema.
 */

import { readSharding } from '../../sharding/core/space-sharding.ts';
import type { Reader } from '../../storage/core/engine.ts';
import type { SpaceDefinition } from '../../storage/core/spaces/space-definition.ts';
import { withTotals } from '../../storage/core/spaces/total-definition.ts';
import { type CrudSpace, schemaHash } from '../core/crud-space.ts';
import type { Stale } from '../core/storage-messages.ts';

/** Returns all sharded spaces, without their totals. */
export function shardedSpaces(reader: Reader): readonly CrudSpace[] {
  return reader.spaces().flatMap((one) => crudSpace(reader, one) ?? []);
}

/** Returns all sharded spaces and their totals, or only the named one. */
export function readableSpaces(reader: Reader, name?: string): readonly CrudSpace[] {
  const definitions = name === undefined ? withTotals(reader.spaces()) : [reader.space(name)];
  return definitions.flatMap((one) => (one && crudSpace(reader, one)) ?? []);
}

/** The fields of a request that identify the schema that it was built for. */
export interface MadeFor {
  readonly space: string;
  readonly hash: number;
  readonly otherHashes?: readonly number[] | undefined;
  /** The index that the request uses. */
  readonly index?: string | undefined;
}

/** Returns the space of a request, or `Stale` if the router's schema does not match. */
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
