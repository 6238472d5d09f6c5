/**
 * Writes and reads every field type, as a value and as a sharding key, on every surface of a cluster with two replica
 * sets. Each row is written in one spelling on one surface, and must then be found in every spelling on all of them.
 */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { type Client, connect } from '@tonearm/runtime/client';
import {
  ClusterError,
  DateTime,
  Decimal,
  defineRole,
  defineSpace,
  mutation,
  mutationJob,
  query,
  type RoleContext,
  type ShardingKey,
  stream,
} from '@tonearm/runtime/role';
import { z } from 'zod';
import { isIndexable } from '../../../runtime/src/storage/core/spaces/field-types.ts';
import { bodyOf } from '../../../runtime/src/testing/admin-request.ts';
import { COOKIE, type OneInstance } from '../../../runtime/src/testing/one-instance.ts';
import { Transfers } from '../../support/clients/transfer.ts';
import { eventually } from '../../support/wait-until.ts';
import { type FieldCase, fieldCases, type Spellings } from './field-type-cases.ts';
import { startTwoReplicaSets } from './two-replica-sets.ts';

/** The fields have a type that is known only at run time, so the compiler is told that they hold anything. */
function declare({ name, field }: FieldCase) {
  const value = field as { readonly type: 'any' };
  const key = isIndexable(field.type) ? value : ({ type: 'string' } as unknown as typeof value);
  const fields = { key, id: 'unsigned', value } as const;
  const space = defineSpace({ name, fields, primaryKey: ['key', 'id'], shardingKey: ['key'] });
  const by = (input: { readonly key?: unknown }) => input.key as ShardingKey;
  const input = space.validator;
  const functions = {
    [`${name}_save`]: mutation({ input, by, run: (tx, row) => tx(space).insert(row) }),
    [`${name}_list`]: query({
      input: input.pick({ key: true }),
      by,
      run: (tx) => tx(space).select(),
    }),
    [`${name}_unchecked`]: query({
      input: z.object({ key: z.unknown() }),
      by,
      run: (tx) => tx(space).select(),
    }),
  };
  const job = mutationJob({ name, input, by, run: (tx, row) => void tx(space).insert(row) });
  return { space, functions, job };
}

type Declared = ReturnType<typeof declare>;
type Row = { readonly key: unknown; readonly id: number; readonly value: unknown };

const declared = new Map(fieldCases.map((each) => [each, declare(each)]));
const spaces = [...declared.values()].map(({ space }) => space);
const streamed = new Map<number, Row>();
let context: RoleContext;

const role = defineRole({
  name: 'app',
  spaces,
  functions: Object.fromEntries(
    [...declared.values()].flatMap(({ functions }) => Object.entries(functions)),
  ),
  jobs: [...declared.values()].map(({ job }) => job),
  streams: [
    stream({
      name: 'all',
      spaces,
      run(_context, events) {
        for (const { after: row } of events) if (row !== null) streamed.set(row.id, row);
      },
    }),
  ],
  init(given) {
    context = given;
    given.http.register(async (app) => {
      for (const space of spaces) {
        const rows = given.crud.space(space);
        const body = space.validator;
        app.post(`/${space.name}/save`, { schema: { body } }, (request) =>
          rows.insert(request.body),
        );
        const schema = { body: body.pick({ key: true }), response: { 200: z.array(body) } };
        app.post(`/${space.name}/list`, { schema }, async (request) => [
          ...(await rows.select([['=', 'primary', [request.body.key]]])),
        ]);
      }
    });
  },
});

let instances: readonly OneInstance[] = [];
let router: OneInstance;
let client: Client;
let direct: Client;
let lastId = 0;

async function post(url: string, json: string): Promise<unknown> {
  return bodyOf(await router.send('POST', url, json, 'application/json'));
}

function call(name: string, input: object, options = {}): Promise<unknown> {
  return context.call(role)[name]?.(input, options) ?? Promise.reject(new Error(name));
}

type Surfaces<Input> = Readonly<Record<string, (input: Input) => Promise<unknown>>>;

function writers({ space, job }: Declared): Surfaces<Row> {
  const { name } = space;
  return {
    tx: (row) => call(`${name}_save`, row),
    'tx with an idempotency key': async (row) => {
      const options = { idempotencyKey: String(row.id) };
      await call(`${name}_save`, row, options);
      return call(`${name}_save`, row, options);
    },
    job: (row) => context.jobs.enqueue(job, row),
    'typed crud': (row) => context.crud.space(space).insert(row),
    'string crud': (row) => context.crud.insert(name, row),
    client: (row) => client.space(space).insert(row),
    'direct client': (row) => direct.space(space).insert(row),
    'IPROTO call': (row) => client.call(`app.${name}_save`, [row]),
  };
}

function jsonWriters({ space: { name } }: Declared): Surfaces<string> {
  return {
    'function route': (row) => post(`/functions/app/${name}_save`, row),
    'role route': (row) => post(`/${name}/save`, row),
  };
}

function readers({ space }: Declared): Surfaces<unknown> {
  const { name } = space;
  const functions = client.role<typeof role>('app');
  return {
    tx: (key) => call(`${name}_list`, { key }),
    'typed crud': (key) => context.crud.space(space).select([['=', 'primary', [key]]]),
    'string crud': (key) => context.crud.select(name, [['=', 'key', key]]),
    client: (key) => client.space(space).select([['=', 'primary', [key]]]),
    'client function': async (key) => functions[`${name}_list`]?.({ key }),
    'IPROTO call': (key) => client.call(`app.${name}_list`, [{ key }]),
  };
}

function jsonReaders({ space: { name } }: Declared): Surfaces<string> {
  return {
    'function route': (key) => post(`/functions/app/${name}_list`, `{"key":${key}}`),
    'role route': (key) => post(`/${name}/list`, `{"key":${key}}`),
    'HTTP crud': async (key) => {
      const body = `{"space":"${name}","conditions":[["=","key",${key}]]}`;
      return ((await post('/crud/select', body)) as { rows: unknown }).rows;
    },
  };
}

/** Reduces a value to a form that is the same for all its spellings, but differs between types. */
function canonical(value: unknown): unknown {
  if (value instanceof Decimal) return { decimal: value.trimmed().toString() };
  if (value instanceof DateTime) return { at: [value.seconds, value.nanoseconds] };
  return value instanceof Uint8Array ? { bytes: [...value] } : value;
}

function assertRows(found: unknown, ids: readonly number[], value: unknown, what: string): void {
  assert.deepEqual(
    (found as readonly Row[]).map((row) => [row.id, canonical(row.value)]),
    ids.map((id) => [id, canonical(value)]),
    what,
  );
}

function* pairs<Input>(surfaces: Surfaces<Input>, inputs: readonly Input[]) {
  for (const [surface, use] of Object.entries(surfaces))
    for (const input of inputs) yield { use, input, what: `${surface}, ${String(input)}` };
}

/** Returns the IDs of the new rows. The first row has the first spelling. */
async function writeEverywhere(own: Declared, sample: Spellings, keys: Spellings) {
  const ids: number[] = [];
  const nextId = (): number => ids[ids.push(++lastId) - 1] as number;
  for (const use of Object.values(writers(own)))
    for (const [at, value] of sample.values.entries())
      await use({ key: keys.values[at], id: nextId(), value });
  const rowOf = (at: number): string =>
    `{"key":${keys.json[at]},"id":${nextId()},"value":${sample.json[at]}}`;
  for (const at of sample.json.keys()) {
    for (const use of Object.values(jsonWriters(own))) await use(rowOf(at));
    // crud knows only the stored types, and not those of the elements of an array or a map.
    if (keys === sample)
      await post('/crud/insert_object', `{"space":"${own.space.name}","object":${rowOf(at)}}`);
  }
  return ids;
}

async function readEverywhere(own: Declared, sample: Spellings, keys: Spellings, ids: number[]) {
  for (const { use, input, what } of pairs(readers(own), keys.values))
    assertRows(await use(input), ids, sample.values[0], what);
  for (const { use, input, what } of pairs(jsonReaders(own), keys.json)) {
    const rows = (await use(input)) as readonly Row[];
    assert.deepEqual([rows.map(({ id }) => id), rows[0]?.value], [ids, jsonOf(sample)], what);
  }
}

function jsonOf({ json }: Spellings): unknown {
  return JSON.parse(json[0] ?? '');
}

async function findOrReject(own: Declared, keys: Spellings, ids: readonly number[]) {
  const { name } = own.space;
  const surfaces: Surfaces<unknown> = {
    ...readers(own),
    by: (key) => call(`${name}_unchecked`, { key }),
    get: (key) => Promise.all(ids.slice(0, 1).map((id) => context.crud.get(name, [key, id]))),
  };
  for (const { use, input, what } of pairs(surfaces, keys.foreign)) {
    const found = await use(input).catch((error: unknown) => error);
    if (found instanceof ClusterError)
      assert.match(found.code, /^(REQUEST_INVALID|TUPLE_INVALID|WRONG_SHARDING_KEY)$/, what);
    else assert.equal((found as readonly (Row | undefined)[])[0]?.id, ids[0], what);
  }
}

describe('every field type', () => {
  before(async () => {
    const sets = await startTwoReplicaSets([role], ['app']);
    [instances, router] = [sets, sets[1]];
    const options = { addresses: `127.0.0.1:${router.port}`, password: COOKIE, timeoutMs: 30_000 };
    client = await connect(options);
    direct = await connect({ ...options, direct: true });
    for (const { name } of spaces)
      await eventually('the space exists', async () =>
        assert.equal(await context.crud.len(name).catch(String), 0),
      );
  });
  after(async () => {
    await Promise.all([client.close(), direct.close()]);
    await Promise.all(instances.map((instance) => instance[Symbol.asyncDispose]()));
  });

  for (const [{ name, field, samples }, own] of declared) {
    it(`${name} works on every surface`, async () => {
      for (const sample of samples) {
        const stringKey = { values: ['k'], json: ['"k"'], foreign: [] };
        const keys = isIndexable(field.type) ? sample : stringKey;
        const ids = await writeEverywhere(own, sample, keys);
        await eventually('the stream has the rows', () => {
          const rows = ids.flatMap((id) => streamed.get(id) ?? []);
          assertRows(rows, ids, sample.values[0], 'stream events');
        });
        await readEverywhere(own, sample, keys, ids);
        await findOrReject(own, keys, ids);
      }
    });
  }

  it('keeps its value and its bucket through an export and an import', async () => {
    const server = { url: router.url, password: COOKIE, stop: () => Promise.resolve() };
    await using transfers = new Transfers(server);
    for (const { name } of spaces) {
      const rows = await context.crud.select(name);
      assert.notEqual(rows.length, 0);
      for (const format of ['csv', 'jsonl']) {
        const content = await transfers.export(name, `exported.${format}`);
        await context.crud.truncate(name);
        const file = { name: `${name}.${format}`, content };
        const output = await transfers.import(name, file, { buckets: 'compute' });
        assert.deepEqual(await context.crud.select(name), rows, `${file.name}: ${output}`);
      }
    }
  });
});
