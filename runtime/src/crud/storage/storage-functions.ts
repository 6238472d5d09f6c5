/** The functions of the `crud-storage` role, which routers call. */

import { Turns } from '../../foundation/async/turns.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError, obstacleOf } from '../../foundation/errors.ts';
import type { RoleFunction } from '../../roles/api/define-role.ts';
import type { DeclaredSpace } from '../../roles/api/spaces/define-space.ts';
import type { SpaceStorage } from '../../sharding/spaces/space-access.ts';
import {
  borderRequestSchema,
  countRequestSchema,
  getRequestSchema,
  type Refused,
  type Stale,
  type StorageAnswer,
  selectRequestSchema,
  spaceRequestSchema,
  writeManyRequestSchema,
  writeRequestSchema,
} from '../core/storage-messages.ts';
import type { CrudKeys } from '../top/crud-keys.ts';
import { StorageReads } from './storage-reads.ts';
import { readableSpaces } from './storage-spaces.ts';
import { StorageWrites } from './storage-writes.ts';
import { WaitingRequest } from './waiting-request.ts';

export interface CrudStorageOptions {
  readonly storage: () => SpaceStorage;
  /** Whether the rows of a bucket can be read on this replica set. */
  readonly hasBucket: (id: number) => boolean;
  readonly clock: Clock;
  readonly crudKeys?: CrudKeys;
  readonly declaredSpaces?: () => readonly DeclaredSpace[];
  /** `crud.check_bucket_id` of the cluster config. Default true. */
  readonly checksBucket?: () => boolean;
}

export function crudStorageFunctions({
  storage,
  hasBucket,
  clock,
  crudKeys,
  declaredSpaces,
  checksBucket = () => true,
}: CrudStorageOptions): Readonly<Record<string, RoleFunction>> {
  const reads = new StorageReads({ storage, hasBucket, clock, crudKeys });
  const writes = new StorageWrites({
    storage,
    checksBucket,
    crudKeys,
    declaredSpaces,
    turns: new Turns(clock),
  });
  return {
    get: orPlain(answering((request) => reads.get(getRequestSchema.parse(request)))),
    border: answering((request) => reads.border(borderRequestSchema.parse(request))),
    select: orPlain(answering((request) => reads.select(selectRequestSchema.parse(request)))),
    count: answering((request) => reads.count(countRequestSchema.parse(request))),
    length: answering((request) => reads.length(spaceRequestSchema.parse(request).space)),
    write: orPlain(answering((request) => writes.write(writeRequestSchema.parse(request)))),
    writeMany: answering((request) => writes.writeMany(writeManyRequestSchema.parse(request))),
    checkMany: answering((request) => writes.checkMany(writeManyRequestSchema.parse(request))),
    reserveKeys: answering((request) => writes.reserveKeys(writeManyRequestSchema.parse(request))),
    // Unlike the other functions, `truncate` throws every error instead of returning retryable ones as a result. It
    // runs on all replica sets, and the router needs the errors to report on which of them it failed.
    truncate: (_context, request: unknown) =>
      writes.truncate(spaceRequestSchema.parse(request).space),
    spaces: answering((request) => {
      const name = spaceRequestSchema.nullable().parse(request)?.space;
      return storage().read((reader) => readableSpaces(reader, name));
    }),
    info: () => ({ status: 'running' }),
  };
}

/** Returns a misrouted request as a result, which the router retries. Each function writes at most one transaction. */
function answering<Result>(
  work: (request: unknown) => Promise<Result | Stale>,
): (context: unknown, request?: unknown) => Promise<StorageAnswer<Result>> {
  return async (_context, request) => {
    try {
      const result = await work(request);
      return isStale(result) ? result : { kind: 'done', result };
    } catch (error) {
      if (!(error instanceof ClusterError) || error.effect !== 'none') throw error;
      if (obstacleOf(error) === 'routing') return refused(error);
      throw error;
    }
  };
}

/** Lets a function also take a plain request that has waited for its bucket. Such a request sends its own reply. */
function orPlain(fn: (context: unknown, request?: unknown) => unknown): RoleFunction {
  return (context, request: unknown) =>
    request instanceof WaitingRequest ? request.run() : fn(context, request);
}

function isStale(result: unknown): result is Stale {
  return typeof result === 'object' && result !== null && 'kind' in result;
}

function refused({ code, message, details }: ClusterError): Refused {
  return { kind: 'refused', code, message, ...(details === undefined ? {} : { details }) };
}
