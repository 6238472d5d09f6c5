/** Calls the crud API, which reads and writes sharded rows, through the route `/admin/rows` of any instance. */
import type { adminOperations, OperationName } from '@tonearm/runtime/internal/contract';
import {
  decode,
  encode,
  fieldTypes,
  type SpaceRoutes,
  skip,
  spaceRoutesSchema,
  type Tuple,
  type Value,
} from '@tonearm/runtime/internal/wire';
import { z } from 'zod';
import { CommandError } from '../command-error.ts';
import { refusal, requireRelease, send } from '../connection/admin-client.ts';
import type { AdminTarget } from '../connection/admin-target.ts';
import type { SpaceDescription } from './space-layout.ts';

type Route = (typeof adminOperations)[OperationName]['route'];
type FunctionOf<R> = R extends `POST /admin/rows/${infer Name}` ? Name : never;
/** The names of the crud functions that the admin API serves at `POST /admin/rows/NAME`. */
export type CrudFunction = FunctionOf<Route>;

const MSGPACK = 'application/vnd.msgpack';
/** The timeout of a crud call. It is long enough to wait out a failover or a bucket transfer. */
const TIMEOUT_SECONDS = 20;
const REQUEST_LIMIT_MS = 180_000;

const describedSchema = z.object({
  format: z.array(
    z.object({ name: z.string(), type: z.enum(fieldTypes), is_nullable: z.boolean().optional() }),
  ),
  indexes: z.record(
    z.string(),
    z.object({
      name: z.string(),
      unique: z.boolean(),
      parts: z.array(
        z.object({
          fieldno: z.number(),
          collation: z.string().optional(),
          path: z.string().optional(),
        }),
      ),
    }),
  ),
});
const errorSchema = z.object({
  code: z.string(),
  err: z.string(),
  effect: z.string().optional(),
  at: z.number().optional(),
  kind: z.string().optional(),
});
export type CrudError = z.infer<typeof errorSchema>;

export interface CrudResponse {
  /** The result, still encoded as MessagePack. */
  readonly result: Uint8Array;
  readonly errors: readonly CrudError[];
}

export class Crud {
  readonly #target: AdminTarget;
  readonly #group: string;

  constructor(target: AdminTarget, group: string) {
    this.#target = target;
    this.#group = group;
  }

  async call(
    name: CrudFunction,
    args: Tuple,
    options: Readonly<Record<string, Value>> = {},
  ): Promise<CrudResponse> {
    await requireRelease(this.#target);
    const path = `/admin/rows/${name}`;
    const common = { timeout: TIMEOUT_SECONDS, vshard_router: this.#group };
    const response = await send(this.#target, path, {
      method: 'POST',
      signal: AbortSignal.timeout(REQUEST_LIMIT_MS),
      headers: { authorization: this.#target.authorization, 'content-type': MSGPACK },
      body: encode([...args, { ...common, ...options }]),
    });
    if (!response.ok || response.type !== MSGPACK) {
      const said: unknown = await response.json().catch(() => undefined);
      throw refusal(`${this.#target.url}${path}`, response.status, said);
    }
    const body = await response.bytes();
    const bytes = new Uint8Array(body.buffer, body.byteOffset, body.length);
    const errorAt = skip(bytes, 1);
    const errors = z.array(errorSchema).parse([decode(bytes, errorAt) ?? []].flat());
    return { result: bytes.subarray(1, errorAt), errors };
  }

  async read(...call: Parameters<Crud['call']>): Promise<Uint8Array> {
    const { result, errors } = await this.call(...call);
    if (errors[0] !== undefined) throw new CommandError(`${errors[0].err} (${errors[0].code})`);
    return result;
  }

  async spaces(): Promise<ReadonlyMap<string, SpaceDescription>> {
    const all = Object.entries(decode(await this.read('schema', [null])) as object);
    return new Map(all.map(([name, space]) => [name, descriptionOf(space)]));
  }

  /** With `read`, the name may also be that of a total. */
  async describe(
    name: string,
    use: 'read' | 'write',
  ): Promise<readonly [SpaceDescription, SpaceRoutes]> {
    const spaces = await this.spaces();
    const description = spaces.get(name) ?? (await this.#describeTotal(name, use));
    if (description === undefined) {
      const known = spaces.size === 0 ? 'none' : [...spaces.keys()].toSorted().join(', ');
      throw new CommandError(
        `there is no sharded space "${name}" in vshard group "${this.#group}"; it has ${known}`,
      );
    }
    return [description, spaceRoutesSchema.parse(decode(await this.read('routes', [name])))];
  }

  /** The list of spaces leaves out totals, so a name that only the cluster knows is one. */
  async #describeTotal(name: string, use: 'read' | 'write'): Promise<SpaceDescription | undefined> {
    const dot = name.lastIndexOf('.');
    if (dot < 0) return undefined;
    const { result, errors } = await this.call('schema', [name]);
    if (errors.length > 0) return undefined;
    if (use === 'read') return descriptionOf(decode(result));
    throw new CommandError(
      `"${name}" is a total, which cannot be written. It follows the rows of "${name.slice(0, dot)}", so import those.`,
    );
  }
}

function descriptionOf(space: unknown): SpaceDescription {
  const { format, indexes } = describedSchema.parse(space);
  return {
    fields: format.map(({ name, type, is_nullable: isNullable = false }) => ({
      name,
      type,
      isNullable,
    })),
    uniqueIndexes: Object.values(indexes)
      .filter(({ unique }) => unique)
      .map(({ name, parts }) => ({
        name,
        parts: parts.map(({ fieldno, collation, path }) => ({
          field: fieldno - 1,
          ...(path !== undefined && { path }),
          collation: collation === 'unicode' || collation === 'unicode_ci' ? collation : undefined,
        })),
      })),
  };
}
