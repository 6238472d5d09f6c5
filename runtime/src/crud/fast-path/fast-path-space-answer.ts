/** Reports the id that a space has on this storage, for routers that send it plain IPROTO requests. */

import type { PeerRequest, PeerResult } from '../../net/peer-method.ts';
import { hasLockSpaces } from '../../sharding/locks/lock-spaces.ts';
import type { SpaceStorage } from '../../sharding/spaces/space-access.ts';
import { hasOwnId } from '../core/crud-space.ts';
import { crudMethods } from '../peer-methods.ts';
import { openCrudSpace } from '../storage/storage-spaces.ts';

/**
 * Creates the handler that returns a space's id and the storage's `schemaVersion`, which increases with every schema
 * change. The handler returns null if the space is missing here, or does not match the hash that the router sent.
 *
 * Where buckets can be locked, it also returns null to a router whose requests cannot wait, such as one of the previous
 * release. They would overtake the calls that do wait. Creating the spaces of locks changes `schemaVersion`, which voids
 * all earlier answers.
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
      const hasLocks = hasLockSpaces(reader);
      if ('kind' in space || !hasOwnId(space) || (hasLocks && request.canWait !== true))
        return null;
      return { id: space.definition.id, schemaVersion: schemaVersion(), hasLocks };
    });
}
