/** Sends the requests of a router's fast path to a storage's server, and checks that they are executed in runs. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { PeerRequest } from '../../net/connections/peer-request.ts';
import { closeRequest, openRequest } from '../../net/core/iproto/peer-frames.ts';
import { key, requestType } from '../../net/core/iproto/protocol.ts';
import { IprotoRequest, lengthSize } from '../../net/core/iproto/request.ts';
import { MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import type { Value } from '../../net/core/values/values.ts';
import { ADMIN } from '../../server/iproto/iproto-users.ts';
import { BucketRoutes } from '../../sharding/router/core/bucket-routes.ts';
import type { RouterRoutes } from '../../sharding/router/router-routes.ts';
import { requestFrame } from '../../test-doubles/protocol/iproto-frames.ts';
import { BUCKETS, FIRST_SPACE, RunWorld } from '../../test-doubles/protocol/run-world.ts';
import { LoneTarget } from '../../test-doubles/storages/lone-target.ts';
import { noNotNullFields } from '../core/fields.ts';
import { CrudStats } from '../router/crud-stats.ts';
import type { SpaceCache } from '../router/space-cache.ts';
import { CrudFastPath } from './crud-fast-path.ts';
import type { FastPathCaller } from './fast-path.ts';

/** Makes crud calls on a router, gives its requests to the storage in one read, and returns the data of each reply. */
function callAll(storage: RunWorld, name: string, values: readonly Value[]): readonly Value[][] {
  const out = new MsgpackWriter();
  const send = (request: PeerRequest): void => {
    const at = openRequest(out, request, { place: out.length, turn: 1 });
    request.writeBody(out);
    closeRequest(out, at);
  };
  const { schemaVersion } = storage.engine();
  const lone = new LoneTarget(send, () => ({ id: FIRST_SPACE, schemaVersion }));
  const fastPath = routerOf(storage, lone);
  const caller = { user: ADMIN, callBegan: () => undefined } as unknown as FastPathCaller;
  for (const value of values) {
    const frame = requestFrame(requestType.CALL, 1, [
      [key.FUNCTION_NAME, name],
      [key.TUPLE, ['hashed', value]],
    ]);
    const request = new IprotoRequest();
    request.read(frame, lengthSize(frame[0] ?? 0), frame.length);
    assert.ok(fastPath.take(request, caller));
  }
  lone.flush();
  storage.connection.give(out.take());
  storage.acknowledge();
  return storage.connection.take().map(({ body }) => body[String(key.DATA)] as Value[]);
}

function routerOf(storage: RunWorld, { targets, clock }: LoneTarget): CrudFastPath {
  const { catalog } = storage.engine();
  const sharding = { key: ['id'], func: 'vshard.router.bucket_id_strcrc32' };
  const spaces = new Map([
    ['hashed', { definition: catalog.byName('hashed').definition, sharding }],
  ]);
  const assignment = [{ replicaset_uuid: 'set', first: 1, last: BUCKETS }];
  const routes = new BucketRoutes({ bucket_count: BUCKETS, bootstrapped: true, assignment });
  return new CrudFastPath({
    notNullFields: () => noNotNullFields,
    routes: { of: () => routes } as Partial<RouterRoutes> as RouterRoutes,
    spaces: { version: 1, all: () => spaces } as unknown as SpaceCache,
    targets,
    clock,
    stats: new CrudStats(clock, () => true),
    isServed: () => true,
  });
}

describe('the requests of the fast path', () => {
  it('form runs on a storage, for inserts and for gets', () => {
    const storage = new RunWorld({ hasRuns: true });
    const engine = storage.engine();
    const ids = Array.from({ length: 100 }, (_, n) => `key ${n}`);
    const tuples = ids.map((id, n) => [id, null, n, 0, null]);
    const rows = callAll(storage, 'crud.insert', tuples).flat();
    assert.equal(engine.catalog.byName('hashed').size, 100);
    // The first request establishes the shape, and the last has no spare bytes after it.
    assert.equal(engine.operationsInRuns, 98);
    const keys = [...ids.slice(0, 30), 'missing', ...ids.slice(30)];
    const expected = [...rows.slice(0, 30), null, ...rows.slice(30)];
    assert.deepEqual(callAll(storage, 'crud.get', keys), [expected]);
    assert.equal(engine.operationsInRuns, 98 + 101);
  });
});
