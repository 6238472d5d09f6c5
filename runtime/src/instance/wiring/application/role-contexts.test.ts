import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { buildConfig } from '../../../config/core/apply-patch.ts';
import { topologyOf } from '../../../config/core/read-sections.ts';
import type { ClusterConfig, VshardGroups } from '../../../contract/cluster-config.ts';
import type { ConfigPatch } from '../../../contract/two-phase.ts';
import { CrudRouter } from '../../../crud/router/crud-router.ts';
import { ClusterError } from '../../../foundation/errors.ts';
import { silentLogger } from '../../../foundation/logger.ts';
import type { RoleContext } from '../../../roles/api/role-context.ts';
import { ClusterSchema } from '../../../schema/ddl/cluster-schema.ts';
import type { BucketCall } from '../../../sharding/buckets/bucket-call.ts';
import { type RouterOptions, RouterService } from '../../../sharding/router/router-service.ts';
import { type BucketCover, bucketMark } from '../../../storage/core/buckets/bucket-cover.ts';
import { EngineStorage } from '../../../test-doubles/storages/engine-storage.ts';
import { SimulatedClock } from '../../../testing/simulated-clock.ts';
import { makeRoleContext } from './role-contexts.ts';

const SET_A = '00000000-0000-4000-8000-00000000000a';
const SET_B = '00000000-0000-4000-8000-00000000000b';
const GROUPS: VshardGroups = {
  default: {
    bucket_count: 10,
    bootstrapped: true,
    assignment: [
      { replicaset_uuid: SET_A, first: 1, last: 5 },
      { replicaset_uuid: SET_B, first: 6, last: 10 },
    ],
  },
};

class Fixture {
  storage = new EngineStorage();
  readonly sent: unknown[] = [];
  readonly patches: unknown[] = [];
  config: ClusterConfig | undefined;

  context(role = 'app.roles.api'): RoleContext {
    const common: Omit<RouterOptions, 'ownUuid' | 'groups' | 'storesBuckets'> = {
      clock: new SimulatedClock(),
      topology: () => ({
        servers: {
          [SET_A]: serverOf('a', SET_A),
          [SET_B]: serverOf('b', SET_B),
        },
        replicasets: {},
        failover: {} as never,
      }),
      leaderOf: (uuid) => ({ uuid, term: 1 }),
      peers: {
        call: async (address, _method, body) => {
          const { bucketId, mode, role: of, fn, args } = body as BucketCall;
          this.sent.push([address, bucketId, mode, of, fn, args]);
          const value = `from ${address}`;
          return bucketId === 0 ? { value, cover: coverOf(address) } : value;
        },
      },
    };
    const router = new RouterService({
      ...common,
      ownUuid: '',
      groups: () => GROUPS,
      storesBuckets: () => true,
    });
    return makeRoleContext(
      {
        instance: { uuid: SET_A, name: 'a', replicaSetUuid: SET_A, options: new Map() },
        admin: {} as RoleContext['admin'],
        metrics: {} as RoleContext['metrics'],
        watches: {} as never,
        expose: () => assert.fail('nothing is exposed'),
        jobs: {} as RoleContext['jobs'],
        storage: this.storage,
        forwarder: { space: (_name, local) => local },
        isWritable: () => this.storage.isWritable,
        router,
        crud: new CrudRouter({ ...common, router }),
        schema: new ClusterSchema({
          sections: () => this.config?.sections,
          patch: async (patch, message) => this.patches.push([patch, message]),
          applied: async () => undefined,
          topology: () => topologyOf(this.config),
          leaderOf: () => undefined,
          peers: { call: async () => undefined },
        }),
        config: () => this.config,
        patchConfig: async (patch: ConfigPatch, message) => this.patches.push([patch, message]),
        functions: { call: () => Promise.reject(new Error('no test calls a function')) },
        rpcCall: async (...call) => call,
      },
      {
        role,
        definition: { name: role },
        logger: silentLogger,
        signal: new AbortController().signal,
        registerHttp: () => undefined,
        services: {} as RoleContext['services'],
      },
    );
  }
}

/** Returns the count and checksum of the buckets that are assigned to the replica set at an address. */
function coverOf(address: string): BucketCover {
  const { first = 0, last = 0 } = GROUPS['default']?.assignment[address === 'a:1' ? 0 : 1] ?? {};
  const ids = Array.from({ length: last - first + 1 }, (_, index) => first + index);
  return { count: ids.length, sum: ids.reduce((sum, id) => (sum + bucketMark(id)) >>> 0, 0) };
}

function serverOf(name: string, replicaSetUuid: string) {
  return {
    uri: `${name}:1`,
    http_uri: `${name}:2`,
    alias: name,
    replicaset_uuid: replicaSetUuid,
    disabled: false,
    electable: true,
    labels: {},
  };
}

describe('the context of a role, vshard', () => {
  it('sends a call to the owner of its bucket, split into role and function', async () => {
    const fixture = new Fixture();
    const { vshard } = fixture.context();
    await vshard.callrw(1, 'app.roles.storage.add', ['x']);
    await vshard.callro(10, 'storage.find', []);
    assert.deepEqual(fixture.sent, [
      ['a:1', 1, 'write', 'app.roles.storage', 'add', ['x']],
      ['b:1', 10, 'read', 'storage', 'find', []],
    ]);
  });

  it('calls every owner once, and returns the results by replica set', async () => {
    const fixture = new Fixture();
    assert.deepEqual(
      await fixture.context().vshard.mapCallro('storage.count', [1]),
      new Map([
        [SET_A, 'from a:1'],
        [SET_B, 'from b:1'],
      ]),
    );
    assert.deepEqual(fixture.sent, [
      ['a:1', 0, 'read', 'storage', 'count', [1]],
      ['b:1', 0, 'read', 'storage', 'count', [1]],
    ]);
  });

  it('numbers buckets from 1 to their count', () => {
    const { vshard } = new Fixture().context();
    const ids = Array.from({ length: 200 }, (_, key) => vshard.bucketId(`key-${key}`));
    assert.equal(vshard.bucketCount, 10);
    assert.deepEqual([Math.min(...ids), Math.max(...ids)], [1, 10]);
  });

  for (const name of ['', 'add', '.add', 'storage.']) {
    it(`rejects ${JSON.stringify(name)} as the name of a function`, async () => {
      const fixture = new Fixture();
      const { vshard } = fixture.context();
      const refused = (error: unknown): boolean =>
        error instanceof ClusterError && error.code === 'REQUEST_INVALID' && error.field === 'fn';
      await assert.rejects(vshard.callrw(1, name, []), refused);
      await assert.rejects(vshard.callro(1, name, []), refused);
      await assert.rejects(vshard.mapCallro(name, []), refused);
      assert.deepEqual(fixture.sent, []);
    });
  }
});

describe('the context of a role, once', () => {
  it('runs a function once in the lifetime of a replica set', async () => {
    const fixture = new Fixture();
    let runs = 0;
    const work = async (): Promise<void> => void (runs += 1);
    await fixture.context().once('seed', work);
    await fixture.context().once('seed', work);
    assert.equal(runs, 1);
  });

  it('records the run in the WAL, so that no later leader repeats it', async () => {
    const fixture = new Fixture();
    const ran: string[] = [];
    await fixture.context().once('seed', async () => void ran.push('first leader'));
    fixture.storage = fixture.storage.follower();
    await fixture.context().once('seed', async () => void ran.push('second leader'));
    await fixture.context().once('more', async () => void ran.push('more'));
    assert.deepEqual(ran, ['first leader', 'more']);
  });

  it('runs the function once for concurrent callers', async () => {
    const context = new Fixture().context();
    let runs = 0;
    const work = async (): Promise<void> => void (runs += 1);
    await Promise.all([context.once('seed', work), context.once('seed', work)]);
    assert.equal(runs, 1);
  });

  it('rejects on a follower with advice for the role, as createSpace does', async () => {
    const fixture = new Fixture();
    fixture.storage.isWritable = false;
    const context = fixture.context();
    const refusal = { code: 'NO_LEADER', message: /return early unless isLeader/ };
    await assert.rejects(
      context.once('seed', async () => undefined),
      refusal,
    );
    await assert.rejects(context.createSpace({ name: 's', format: [], indexes: [] }), refusal);
  });

  it('runs the function again after a failure', async () => {
    const context = new Fixture().context();
    await assert.rejects(
      context.once('seed', () => Promise.reject(new Error('no'))),
      /no/,
    );
    let runs = 0;
    await context.once('seed', async () => void (runs += 1));
    assert.equal(runs, 1);
  });

  it('tracks runs by role and key', async () => {
    const fixture = new Fixture();
    const ran: string[] = [];
    for (const role of ['a', 'b']) {
      for (const key of ['x', 'y']) {
        await fixture.context(role).once(key, async () => void ran.push(`${role}/${key}`));
      }
    }
    assert.deepEqual(ran, ['a/x', 'a/y', 'b/x', 'b/y']);
  });
});

describe('the context of a role, config', () => {
  it('returns a frozen section', () => {
    const fixture = new Fixture();
    const context = fixture.context();
    assert.equal(context.config.get('limits'), undefined);
    fixture.config = buildConfig(
      { limits: { list: [{ max: 1 }] } },
      {
        base: { version: 0, checksum: '' },
        changeId: '',
        clusterUuid: SET_A,
        author: '',
        message: '',
        time: '',
      },
    );
    const limits = context.config.get('limits') as { list: { max: number }[] };
    assert.deepEqual(limits, { list: [{ max: 1 }] });
    assert.throws(() => limits.list.push({ max: 2 }), TypeError);
    assert.throws(() => Object.assign(limits.list[0] ?? {}, { max: 2 }), TypeError);
    assert.equal(context.config.get('other'), undefined);
  });

  it('names the role in the default message of a config change', async () => {
    const fixture = new Fixture();
    const { config } = fixture.context();
    await config.patch({ a: 1 });
    await config.patch({ a: null }, 'why');
    assert.deepEqual(fixture.patches, [
      [{ a: 1 }, 'changed by role app.roles.api'],
      [{ a: null }, 'why'],
    ]);
  });

  it('forwards rpc calls with their options', async () => {
    const { rpc } = new Fixture().context();
    assert.deepEqual(
      [await rpc.call('r', 'f', [1]), await rpc.call('r', 'f', [1], { leaderOnly: true })],
      [
        ['r', 'f', [1], {}],
        ['r', 'f', [1], { leaderOnly: true }],
      ],
    );
  });
});
