/** The roles of Tarantool's `sharded-queue` module (`docs/reference/sharded-queue.md`). */
import {
  QUEUE_API,
  QUEUE_STORAGE,
  readTubes,
  TUBES_SECTION,
} from '../jobs/tubes/core/tube-config.ts';
import { type AnyRole, defineRole } from '../roles/api/define-role.ts';
import { VSHARD_STORAGE } from './built-in-roles.ts';

export function shardedQueueRoles(): readonly AnyRole[] {
  const config = {
    section: TUBES_SECTION,
    validateConfig: (next: unknown): void => void readTubes(next),
  };
  return [
    /** The binary protocol server responds to `queue.*` while this role runs. */
    defineRole({ name: QUEUE_API, dependencies: ['vshard-router'], ...config }),
    /** The empty list of jobs makes the storage create the space for jobs. */
    defineRole({ name: QUEUE_STORAGE, dependencies: [VSHARD_STORAGE], jobs: [], ...config }),
  ];
}
