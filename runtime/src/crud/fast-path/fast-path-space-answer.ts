/** Reports the id that a space has on this storage, for routers that send it plain IPROTO requests. */

import type { PeerRequest, PeerResult } from '../../net/peer-method.ts';
import { hasLockSpaces } from '../../sharding/locks/lock-spaces.ts';
import type { SpaceStorage } from '../../sharding/spaces/space-access.ts';
import { crudMethods } from '../peer-methods.ts';
import { openCrudSpace } from '../storage/storage-spaces.ts';

/**
 * Creates the handler that returns a space's id and the storage's `schemaVersion`, which increases with every schema
 * change. The handler returns null if the space is missing here, or does not match the hash that the router sent.
 *
 * It also returns null where buckets can be locked, which keeps every router on the general path. A plain request cannot
 * wait for a lock, so it would overtake a call of its key that does, or be rejected and then overtaken. Creating the
 * spaces of locks changes `schemaVersion`, which voids all earlier answers.
 */
export function answerFastPathSpace(
  storage: Pick<SpaceStorage, 'read'>,
  schemaVersion: () => number,
): (
  request: PeerRequest<typeof crudMethods.space>,
) => Promise<PeerResult<typeof crudMethods.space>> {
  return async (request) =>
    storage.read((reader) => {
      const space = openCrudSpace(reader, request);
      if ('kind' in space || hasLockSpaces(reader)) return null;
      return { id: space.definition.id, schemaVersion: schemaVersion() };
    });
}
