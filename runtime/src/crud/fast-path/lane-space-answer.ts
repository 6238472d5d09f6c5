/** What a storage calls a space, for routers that send it requests of the protocol. */
import { z } from 'zod';
import type { InternalHandler } from '../../net/peers.ts';
import type { SpaceStorage } from '../../sharding/spaces/space-access.ts';
import { openCrudSpace } from '../storage/storage-spaces.ts';

export const LANE_SPACE_METHOD = 'crud.space';

const requestSchema = z.object({ space: z.string(), hash: z.int().min(0) });

/** Null where the router knows the space otherwise. `schemaVersion` grows with every change of a space. */
export function answerLaneSpace(
  storage: Pick<SpaceStorage, 'read'>,
  schemaVersion: () => number,
): InternalHandler {
  return async (body) => {
    const request = requestSchema.parse(body);
    return storage.read((reader) => {
      const space = openCrudSpace(reader, request);
      if ('kind' in space) return null;
      return { id: space.definition.id, schemaVersion: schemaVersion() };
    });
  };
}
