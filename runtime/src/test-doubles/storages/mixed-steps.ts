/** Lets the storages of a mixed `World` run steps, on one replica set with two buckets. */
import type { Clock } from '../../foundation/clock.ts';
import { silentLogger } from '../../foundation/logger.ts';
import type { StepHost } from '../../functions/steps/step-host.ts';
import type { RoleDefinition } from '../../roles/api/define-role.ts';
import type { BucketCall } from '../../sharding/buckets/bucket-call.ts';
import { BucketLocks } from '../../sharding/locks/bucket-locks.ts';
import { keepLockSpaces } from '../../sharding/locks/lock-spaces.ts';
import {
  BUCKET_SPACE,
  bucketFormat,
  bucketIndexes,
} from '../../storage/core/buckets/bucket-row.ts';
import { SeededRandom } from '../../testing/seeded-random.ts';
import type { EngineStorage } from './engine-storage.ts';
import { oneLeaderRouter } from './one-leader-router.ts';

export const BUCKET_COUNT = 2;

/** `serve` runs the steps of the other bucket. Returns the host for the storage that has a role. */
export async function startSteps(
  engine: EngineStorage,
  clock: Clock,
  serve: (call: BucketCall) => Promise<unknown>,
): Promise<(role: RoleDefinition) => StepHost> {
  await engine.write((rows) => {
    rows.createSpace(BUCKET_SPACE, { format: bucketFormat });
    for (const index of bucketIndexes) rows.createIndex(BUCKET_SPACE, index);
    for (let id = 1; id <= BUCKET_COUNT; id++)
      rows.insert(BUCKET_SPACE, [id, 'active', 1, null, null]);
  });
  await keepLockSpaces(engine, { hasSteps: true });
  const storage = Object.assign(engine, { term: { promisedTerm: 1 }, replicaSetUuid: 'set' });
  const locks = new BucketLocks({ clock, table: () => engine.buckets.locks });
  const random = new SeededRandom(1);
  const context = { logger: silentLogger };
  return (role) => {
    const roles = {
      definitions: new Map([[role.name, role]]),
      isEnabled: () => true,
      contextOf: () => context,
    };
    return {
      clock,
      random,
      logger: silentLogger,
      router: oneLeaderRouter(clock, serve, { bucketCount: BUCKET_COUNT }) as never,
      roles: () => roles as never,
      storage: () => storage,
      locks: () => locks,
      group: () => 'default',
      groupsOf: () => ['default'],
      storesBuckets: () => true,
      isEventual: () => false,
      isStandby: () => false,
      isUnchangeable: () => true,
      lossTerm: () => 0,
      isRemade: () => false,
      hasReplicaSet: () => true,
      ownCause: () => ['set', 1, 1],
      recordCause: () => undefined,
    };
  };
}
