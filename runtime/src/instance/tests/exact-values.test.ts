/** Arbitrary MessagePack goes through every write and read path of a real instance, and comes back unchanged. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { connect as dial, type Socket } from 'node:net';
import { after, before, describe, it } from 'node:test';
import * as fc from 'fast-check';
import type { Client } from '../../client/client.ts';
import { connect } from '../../client/connect.ts';
import { key, requestType } from '../../net/core/iproto/protocol.ts';
import { decode, MsgpackReader } from '../../net/core/msgpack/decode.ts';
import { encode } from '../../net/core/msgpack/encode.ts';
import { skip } from '../../net/core/msgpack/skip.ts';
import { decimal } from '../../net/core/values/decimal.ts';
import { EncodedValue } from '../../net/core/values/encoded-value.ts';
import type { Numeric, Value } from '../../net/core/values/values.ts';
import { defineRole } from '../../roles/api/define-role.ts';
import type { RoleContext, SpaceRow } from '../../roles/api/role-context.ts';
import { defineSpace } from '../../roles/api/spaces/define-space.ts';
import {
  anyMsgpack,
  canonical,
  shortestMsgpack,
} from '../../test-doubles/fuzzing/arbitrary-msgpack.ts';
import { type Fields, requestFrame } from '../../test-doubles/protocol/iproto-frames.ts';
import { COOKIE, OneInstance } from '../../testing/one-instance.ts';

const things = defineSpace({
  name: 'things',
  format: [
    { name: 'id', type: 'number' },
    { name: 'bucket_id', type: 'unsigned' },
    { name: 'value', type: 'any' },
    { name: 'count', type: 'unsigned', isNullable: true },
    { name: 'price', type: 'decimal', isNullable: true },
    { name: 'label', type: 'scalar', isNullable: true },
  ],
  indexes: [
    { name: 'primary', parts: ['id'] },
    { name: 'bucket_id', unique: false, parts: ['bucket_id'] },
  ],
  shardingKey: ['id'],
});

const app = defineRole({
  name: 'app',
  dependencies: ['crud-storage', 'crud-router'],
  async applyConfig(context, _config, { isLeader }) {
    if (isLeader) await context.createSpace(things);
  },
  rpc: {
    async rewrite({ crud }: RoleContext, id: number) {
      await crud.replace('things', (await crud.get('things', id)) ?? {});
    },
    read: (context: RoleContext, id: number) => context.space('things').get([id]),
    write: (context: RoleContext, row: SpaceRow) => context.space('things').replace(row),
    async rewriteRemotely({ vshard }: RoleContext, id: number) {
      const row = await vshard.callro(vshard.bucketId(id), 'app.read', [id]);
      await vshard.callrw(vshard.bucketId(id), 'app.write', [row]);
    },
    async seen({ crud }: RoleContext, id: number) {
      return JSON.stringify((await crud.get('things', id, { fields: ['value'] })) ?? null);
    },
  },
});

const SEED = { seed: 26, numRuns: 60 };
const OPTIONS = { timeout: 10 };
const UUID = 'd8026f1d2c3b4a594e688776a5b4c3d2e1f0';
const raw = (hex: string): EncodedValue => new EncodedValue(Buffer.from(hex, 'hex'));
const hexOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');

let one: OneInstance;
let socket: Socket;
let client: Client;

async function receive(size: number): Promise<Buffer> {
  for (;;) {
    const bytes = socket.read(size) as Buffer | null;
    if (bytes !== null) return bytes;
    await once(socket, 'readable');
  }
}

/**
 * Returns the encoded bytes of a nested MessagePack value. `path` lists the array positions and map keys that lead to
 * it.
 */
function pick(bytes: Uint8Array, ...path: readonly (string | number)[]): Uint8Array {
  const reader = new MsgpackReader(bytes);
  for (const step of path) {
    const isMap = !Array.isArray(decode(bytes, reader.position));
    const count = isMap ? reader.mapHeader() : reader.arrayHeader();
    for (let at = 0; ; at++) {
      assert.ok(
        at < count,
        `no ${step} in ${JSON.stringify(decode(bytes), (_, item: unknown) => (typeof item === 'bigint' ? String(item) : item))}`,
      );
      if ((isMap ? reader.value() : at) === step) break;
      reader.position = skip(bytes, reader.position);
    }
  }
  return bytes.subarray(reader.position, skip(bytes, reader.position));
}

async function request(type: number, body: Fields): Promise<Uint8Array> {
  socket.write(requestFrame(type, 1, body));
  const reply = await receive(decode(await receive(5)) as number);
  const answer = reply.subarray(skip(reply, 0));
  assert.equal(decode(pick(reply, key.REQUEST_TYPE)), 0, hexOf(answer));
  return answer;
}

async function call(name: string, ...args: readonly Value[]): Promise<Uint8Array> {
  const body = [
    [key.FUNCTION_NAME, name],
    [key.TUPLE, args],
  ] as const;
  return pick(await request(requestType.CALL, body), key.DATA);
}

const crud = (name: string, ...args: readonly Value[]) => call(`crud.${name}`, 'things', ...args);
const fieldOf = (answer: Uint8Array, field = 2): string => hexOf(pick(answer, 0, 'rows', 0, field));
const stored = async (id: Value, field = 2): Promise<string> =>
  fieldOf(await crud('get', id), field);
const idsOf = async (...conditions: readonly Value[]): Promise<readonly string[]> => {
  const rows = decode(
    pick(await crud('select', conditions), 0, 'rows'),
  ) as readonly (readonly Numeric[])[];
  return rows.map(([id]) => String(id));
};

async function post(path: string, body: string): Promise<string> {
  const headers = {
    authorization: `Basic ${btoa(`admin:${COOKIE}`)}`,
    'content-type': 'application/json',
  };
  const text = `{"space":"things",${body}}`;
  return (await fetch(`${one.url}/crud/${path}`, { method: 'POST', headers, body: text })).text();
}

before(async () => {
  one = await OneInstance.start([app], ['app']);
  client = await connect({ addresses: `127.0.0.1:${one.port}`, password: COOKIE });
  socket = dial(one.port, '127.0.0.1');
  const salt = Buffer.from((await receive(128)).toString('latin1', 64, 108), 'base64');
  const sha1 = (...parts: readonly (Buffer | string)[]): Buffer =>
    parts.reduce((hash, part) => hash.update(part), createHash('sha1')).digest();
  const mask = sha1(salt.subarray(0, 20), sha1(sha1(COOKIE)));
  const scramble = sha1(COOKIE).map((byte, at) => byte ^ (mask[at] ?? 0));
  await request(requestType.AUTH, [
    [key.USER_NAME, 'admin'],
    [key.TUPLE, ['chap-sha1', scramble]],
  ]);
  await client.space(things).len();
});

after(async () => {
  socket.destroy();
  await client.close();
  await one[Symbol.asyncDispose]();
});

describe('a value', () => {
  /** Lists crud calls that each store `value` in row 1, as `[function, whether the row must exist, ...arguments]`. */
  const writesOf = (value: Value): readonly (readonly [string, boolean, ...Value[]])[] => {
    const [tuple, object, assign] = [[1, null, value], { id: 1, value }, [['=', 'value', value]]];
    return [
      ...['insert', 'replace'].flatMap((name) => [
        [name, false, tuple] as const,
        [`${name}_object`, false, object] as const,
        [`${name}_many`, false, [tuple]] as const,
        [`${name}_object_many`, false, [object]] as const,
      ]),
      ['update', true, 1, assign],
      [
        'update',
        true,
        1,
        [
          ['#', 3, 1],
          ['!', 3, value],
        ],
      ],
      ['upsert', false, tuple, []],
      ['upsert', true, [1, null, 0], assign],
      ['upsert_object', false, object, []],
      ['upsert_object', true, { id: 1 }, assign],
      ['upsert_many', false, [[tuple, []]]],
      ['upsert_many', true, [[[1, null, 0], assign]]],
      ['upsert_object_many', false, [[object, []]]],
      ['upsert_object_many', true, [[{ id: 1 }, assign]]],
    ];
  };

  for (const module of ['crud', 'crud-router']) {
    // The router decodes every call that names the role.
    it(`is stored byte for byte by every write of ${module}`, async () => {
      const property = fc.property(anyMsgpack, fc.boolean(), async (bytes, hasOptions) => {
        for (const [name, exists, ...args] of writesOf(new EncodedValue(bytes))) {
          await (exists ? crud('replace', [1, null, 'before']) : crud('delete', 1));
          const answer = await call(
            `${module}.${name}`,
            'things',
            ...args,
            hasOptions ? OPTIONS : null,
          );
          if (!name.startsWith('upsert')) assert.equal(fieldOf(answer), hexOf(bytes), name);
          assert.equal(await stored(1), hexOf(bytes), name);
        }
      });
      await fc.assert(property, { ...SEED, numRuns: 25 });
    });
  }

  it('is returned byte for byte by every read of crud', async () => {
    const property = fc.property(anyMsgpack, async (bytes) => {
      const tuple = [1, null, new EncodedValue(bytes)];
      const fields = ['value'];
      await crud('replace', tuple);
      const refused = await crud('insert_many', [tuple]);
      const returned = {
        get: fieldOf(await crud('get', 1, OPTIONS)),
        projection: fieldOf(await crud('get', 1, { fields, prefer_replica: true }), 0),
        select: fieldOf(await crud('select', [['>=', 'id', 1]])),
        selectFields: fieldOf(await crud('select', null, { fields }), 0),
        min: fieldOf(await crud('min')),
        max: fieldOf(await crud('max', null, { fields }), 0),
        update: fieldOf(await crud('update', 1, [['=', 'count', 1]], OPTIONS)),
        error: hexOf(pick(refused, 1, 0, 'operation_data', 2)),
        cut: fieldOf(await call('crud.cut_rows', [tuple], null, ['id', 'bucket_id', 'value'])),
        delete: fieldOf(await crud('delete', 1, OPTIONS)),
      };
      for (const [name, hex] of Object.entries(returned)) assert.equal(hex, hexOf(bytes), name);
    });
    await fc.assert(property, SEED);
  });

  it('keeps its types when a role or the typed client writes back what it has read', async () => {
    const space = client.space(things);
    const property = fc.property(shortestMsgpack, async (bytes) => {
      await crud('replace', [1, null, new EncodedValue(bytes)]);
      const row = await space.get(1);
      assert.ok(row !== undefined);
      assert.deepEqual(row.value, decode(bytes));
      await space.replace(row);
      await call('app.rewrite', 1);
      await call('app.rewriteRemotely', 1);
      const returned = pick(await call('app.read', 1), 0, 'value');
      assert.equal(canonical(returned), canonical(bytes));
    });
    await fc.assert(property, { ...SEED, numRuns: 150 });
  });

  it('is a plain JavaScript value to a role', async () => {
    await crud('replace', [1, null, raw(`93${UUID}cb40000000000000008201a161a131a162`)]);
    assert.deepEqual(decode(await call('app.seen', 1)), [
      '{"value":["6f1d2c3b-4a59-4e68-8776-a5b4c3d2e1f0",2,{"1":"b"}]}',
    ]);
  });

  it('takes the type of its field if the field allows only one', async () => {
    await crud('replace', [1, null, 0, raw('cb4000000000000000'), null, raw(UUID)]);
    await crud('update', 1, [['+', 'count', raw('cb3ff0000000000000')]]);
    assert.deepEqual([await stored(1, 3), await stored(1, 5)], ['03', UUID]);
  });

  it('cannot be nested beyond 128 levels by updates', async () => {
    const levels = (count: number): EncodedValue => raw(`${'91'.repeat(count)}01`);
    await crud('replace', [1, null, levels(100)]);
    const path = `value${'[1]'.repeat(100)}`;
    for (const options of [null, OPTIONS]) {
      for (const [name, row] of [
        ['update', 1],
        ['upsert', [1, null, 0]],
      ] as const) {
        const answer = await crud(name, row, [['=', path, levels(28)]], options);
        assert.match(decode(pick(answer, 1, 'err')) as string, /limit of 128 levels/);
      }
    }
    await crud('update', 1, [['=', path, levels(27)]]);
    assert.equal(await stored(1), hexOf(levels(127).bytes));
  });
});

describe('a batch of several slices over HTTP', () => {
  const COUNT = 2500;
  const tuples = (last: string): string =>
    `"tuples":[${Array.from({ length: COUNT - 1 }, (_, id) => `[${id},null,2.0]`).join()},${last}]`;

  it('writes nothing if its last row is invalid', async () => {
    await crud('truncate');
    for (const [last, error] of [
      ['"no row"', /"field":"tuples\.2499"/],
      [`[0,null,${'['.repeat(127)}${']'.repeat(127)}]`, /nested beyond 128 levels/],
      ['[18446744073709551617,null,0]', /18446744073709551617/],
    ] as const)
      assert.match(await post('insert_many', tuples(last)), error);
    assert.equal(decode(pick(await crud('len'), 0)), 0);
  });

  it('keeps its values, and returns every row and error', async () => {
    await crud('truncate');
    const text = await post('insert_many', tuples('[0,null,"again"]'));
    const { rows, errors } = JSON.parse(text) as Record<string, readonly { code?: string }[]>;
    assert.equal(rows?.length, COUNT - 1);
    assert.deepEqual(
      errors?.map(({ code }) => code),
      ['DUPLICATE_KEY'],
    );
    assert.equal(text.match(/"value":2\.0/g)?.length, COUNT - 1);
    assert.equal(await stored(COUNT - 2), 'cb4000000000000000');
  });
});

describe('a number', () => {
  it('is not rounded in JSON, and overwrites no other row', async () => {
    await crud('replace', [2n ** 53n, null, 'keep']);
    await post(
      'replace_object',
      '"object":{"id":9007199254740993,"value":[18446744073709551615,2.0]},"opts":{"timeout":5.0}',
    );
    assert.equal(await stored(2n ** 53n), hexOf(encode('keep')));
    assert.equal(await stored(2n ** 53n + 1n), '92cfffffffffffffffffcb4000000000000000');
    const get = '"key":9007199254740993,"opts":{"fields":["id","value"]}';
    assert.match(
      await post('get', get),
      /"id":"9007199254740993","value":\["18446744073709551615",2\.0\]/,
    );
    assert.match(
      await post('get?integers=number', get),
      /"id":9007199254740993,"value":\[18446744073709551615,2\.0\]/,
    );
  });

  it('does not hide another entry in JSON when it is a map key', async () => {
    await crud('replace', [1, null, raw('8201a161a131a162')]);
    assert.match(await post('get', '"key":1'), /"value":\{"entries":\[\[1,"a"\],\["1","b"\]\]\}/);
  });

  it('compares with decimals as in Tarantool', async () => {
    await crud('truncate');
    await crud('replace', [decimal('0.1'), null, decimal('19.99'), null, decimal('0.3')]);
    assert.deepEqual(await idsOf(['=', 'id', 0.1], ['=', 'value', 19.99]), ['0.1']);
    assert.deepEqual(await idsOf(['=', 'price', 0.1 + 0.2], ['<', 'price', 1]), ['0.1']);
    assert.deepEqual(await idsOf(['<', 'id', 0.1]), []);
    assert.equal(await stored(0.1, 0), hexOf(encode(decimal('0.1'))));
    assert.equal(decode(pick(await crud('insert', [0.1, null, 0]), 1, 'code')), 'DUPLICATE_KEY');
  });
});
