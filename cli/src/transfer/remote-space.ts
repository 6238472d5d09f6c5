/** A sharded space of the cluster, read and written through `/admin/rows` of any instance. */
import {
  bucketOfKey,
  decode,
  EncodedValue,
  encode,
  fieldTypes,
  MsgpackReader,
  type SpaceRoutes,
  skip,
  spaceRoutesSchema,
  type Tuple,
  type Value,
} from '@tonearm/runtime/wire';
import { z } from 'zod';
import { CommandError } from '../command-error.ts';
import { refusal, send } from '../commands/admin-client.ts';
import type { AdminTarget } from '../commands/admin-target.ts';
import { BUCKET_ID, type Field, type SpaceShape } from './fields.ts';
import { itemsOf, readPages } from './pages.ts';

const MSGPACK = 'application/vnd.msgpack';
/** Long enough for a failover or a bucket transfer. */
const TIMEOUT_SECONDS = 20;
const REQUEST_LIMIT_MS = 180_000;

const describedSchema = z.object({
  format: z.array(
    z.object({ name: z.string(), type: z.enum(fieldTypes), is_nullable: z.boolean().optional() }),
  ),
});
const errorSchema = z.object({
  code: z.string(),
  err: z.string(),
  at: z.number().optional(),
  kind: z.string().optional(),
});
export type CrudError = z.infer<typeof errorSchema>;

export class Crud {
  readonly #target: AdminTarget;
  readonly #group: string;

  constructor(target: AdminTarget, group: string) {
    this.#target = target;
    this.#group = group;
  }

  /** The encoded result, and the errors. */
  async call(
    name: string,
    args: Tuple,
    options: Readonly<Record<string, Value>> = {},
  ): Promise<{ readonly result: Uint8Array; readonly errors: readonly CrudError[] }> {
    const path = `/admin/rows/${name}`;
    const common = { timeout: TIMEOUT_SECONDS, vshard_router: this.#group };
    const response = await send(this.#target, path, {
      method: 'POST',
      signal: AbortSignal.timeout(REQUEST_LIMIT_MS),
      headers: { authorization: this.#target.authorization, 'content-type': MSGPACK },
      body: encode([...args, { ...common, ...options }]),
    });
    if (!response.ok || response.headers.get('content-type') !== MSGPACK) {
      const said: unknown = await response.json().catch(() => undefined);
      throw refusal(`${this.#target.url}${path}`, response.status, said);
    }
    const bytes = new Uint8Array(await response.arrayBuffer());
    const errorAt = skip(bytes, 1);
    const errors = z.array(errorSchema).parse([decode(bytes, errorAt) ?? []].flat());
    return { result: bytes.subarray(1, errorAt), errors };
  }

  async read(...call: Parameters<Crud['call']>): Promise<Uint8Array> {
    const { result, errors } = await this.call(...call);
    if (errors[0] !== undefined) throw new CommandError(`${errors[0].err} (${errors[0].code})`);
    return result;
  }

  async spaces(): Promise<ReadonlyMap<string, readonly Field[]>> {
    const all = Object.entries(decode(await this.read('schema', [null])) as object);
    const fieldsOf = (space: unknown): Field[] =>
      describedSchema
        .parse(space)
        .format.map(({ name, type, is_nullable: isNullable = false }) => ({
          name,
          type,
          isNullable,
        }));
    return new Map(all.map(([name, space]) => [name, fieldsOf(space)]));
  }

  async open(name: string): Promise<RemoteSpace> {
    const spaces = await this.spaces();
    const fields = spaces.get(name);
    if (fields === undefined) {
      const known = spaces.size === 0 ? 'none' : [...spaces.keys()].toSorted().join(', ');
      throw new CommandError(
        `there is no sharded space "${name}" in vshard group "${this.#group}"; it has ${known}`,
      );
    }
    const routes = spaceRoutesSchema.parse(decode(await this.read('routes', [name])));
    return new RemoteSpace(this, name, fields, routes);
  }
}

export class RemoteSpace implements SpaceShape {
  readonly name: string;
  readonly fields: readonly Field[];
  readonly primary: readonly number[];
  readonly shardingKey: readonly number[];
  readonly bucketField: number;
  readonly bucketCount: number;
  readonly #crud: Crud;
  readonly #sharded: Parameters<typeof bucketOfKey>[0];

  constructor(crud: Crud, name: string, fields: readonly Field[], routes: SpaceRoutes) {
    const positionOf = (wanted: string): number => fields.findIndex((one) => one.name === wanted);
    this.#crud = crud;
    this.name = name;
    this.fields = fields;
    this.primary = routes.primary_key.map(positionOf);
    this.shardingKey = routes.sharding_key.map(positionOf);
    this.bucketField = positionOf(BUCKET_ID);
    this.bucketCount = routes.bucket_count;
    this.#sharded = {
      definition: { name, format: fields },
      sharding: { key: routes.sharding_key, func: routes.sharding_func },
    };
  }

  /** The bucket that follows from the row's sharding key; undefined if the key cannot be hashed. */
  bucketOf(tuple: Tuple): number | undefined {
    const key = this.shardingKey.map((at) =>
      at === this.bucketField ? null : (tuple[at] ?? null),
    );
    try {
      return bucketOfKey(this.#sharded, key, this.bucketCount);
    } catch {
      return undefined;
    }
  }

  async length(): Promise<number> {
    return Number(decode(await this.#crud.read('len', [this.name])));
  }

  /** All rows, encoded, in the order of the primary index or else of the buckets. */
  pages(): AsyncGenerator<readonly Uint8Array[]> {
    let index: Value = true;
    return readPages(async (first, last) => {
      const after = last === undefined ? null : this.#positionOf(last);
      const options = { first, batch_size: first, after, index, fullscan: true };
      const reader = new MsgpackReader(await this.#crud.read('select', [this.name, null], options));
      let rows: readonly Uint8Array[] = [];
      for (let left = reader.mapHeader(); left > 0; left--) {
        const key = reader.value();
        if (key === 'index') index = decode(reader.bytes, reader.position);
        if (key === 'rows') rows = itemsOf(reader.bytes, reader.position);
        reader.position = skip(reader.bytes, reader.position);
      }
      return rows;
    });
  }

  async write(
    change: 'insert' | 'replace',
    rows: readonly Uint8Array[],
  ): Promise<readonly CrudError[]> {
    const tuples = rows.map((row) => new EncodedValue(row));
    const args = [this.name, tuples];
    return (await this.#crud.call(`${change}_many`, args, { noreturn: true })).errors;
  }

  /** The row with only the fields that order it. */
  #positionOf(row: Uint8Array): Tuple {
    return itemsOf(row, 0).map((field, at) =>
      at === this.bucketField || this.primary.includes(at) ? new EncodedValue(field) : null,
    );
  }
}
