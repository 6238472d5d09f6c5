/** Connects routers and storages that run different versions of the function `r.f`, over one engine. */

import { setImmediate } from 'node:timers/promises';
import { ClusterError } from '../../foundation/errors.ts';
import { silentLogger } from '../../foundation/logger.ts';
import type { FunctionCall } from '../../functions/router/function-call.ts';
import { FunctionRouter } from '../../functions/router/function-router.ts';
import { StorageVersions } from '../../functions/router/storage-versions.ts';
import type { StepHost } from '../../functions/steps/step-host.ts';
import { FunctionStorage } from '../../functions/storage/function-storage.ts';
import { decodeInternal, encodeInternal } from '../../net/core/internal-codec.ts';
import { decode } from '../../net/core/msgpack/decode.ts';
import { callOwn, type PeerMethod } from '../../net/peer-method.ts';
import { type AnyFunction, query } from '../../roles/api/define-function.ts';
import type { RoleDefinition } from '../../roles/api/define-role.ts';
import { type DeclaredSpace, defineSpace } from '../../roles/api/spaces/define-space.ts';
import type { BucketCall } from '../../sharding/buckets/bucket-call.ts';
import { createSpace } from '../../sharding/spaces/space-access.ts';
import { SeededRandom } from '../../testing/seeded-random.ts';
import { EngineStorage } from './engine-storage.ts';
import { BUCKET_COUNT, startSteps } from './mixed-steps.ts';
import { oneLeaderRouter } from './one-leader-router.ts';

/** A function, and the spaces and steps of its role. */
export type Version = (AnyFunction & RoleParts) | undefined;

interface RoleParts {
  readonly spaces?: readonly DeclaredSpace[];
  readonly steps?: RoleDefinition['steps'];
}

export const counters = defineSpace({
  name: 'counter',
  fields: { id: 'string', value: 'unsigned' },
  primaryKey: ['id'],
  shardingKey: ['id'],
});

const roleOf = (f: Version): RoleDefinition => ({
  name: 'r',
  functions: f ? { f } : {},
  spaces: f?.spaces ?? [],
  steps: f?.steps ?? {},
});

/** One replica set for each version in `storages`. The first one serves the keyed calls. */
export class World {
  nowMs = 0;
  storages: Version[];
  /** The version that runs the steps of the other bucket. */
  stepStorage: Version;
  onSleep = (): unknown => undefined;
  readonly sent: object[] = [];
  readonly asked: string[] = [];
  readonly engine = new EngineStorage();
  readonly #started = new Map<Version, readonly [FunctionStorage, RoleDefinition]>();
  #stepHostOf: ((role: RoleDefinition) => StepHost) | undefined;
  readonly #clock = {
    wallMs: () => this.nowMs,
    monotonicMs: () => this.nowMs,
    sleep: async (ms: number) => {
      this.nowMs += ms;
      this.onSleep();
      // The verdicts about a step are sent in a later turn of the event loop.
      if (this.#stepHostOf !== undefined) await setImmediate();
    },
  };

  constructor(storages: Version[]) {
    this.storages = storages;
  }

  static async start(...storages: Version[]): Promise<World> {
    const world = new World(storages);
    await createSpace(world.engine, counters);
    await world.#storageOf(undefined)[0].prepare(true);
    return world;
  }

  static async startWithSteps(): Promise<World> {
    const world = await World.start();
    const serve = (call: BucketCall): Promise<unknown> => world.#serve(world.stepStorage, call);
    world.#stepHostOf = await startSteps(world.engine, world.#clock, serve);
    return world;
  }

  /** Returns a function that calls through a router with this version. */
  caller(
    version: Version,
    more: Partial<FunctionCall> = {},
  ): (input?: unknown, options?: object) => Promise<unknown> {
    const [role, clock] = [roleOf(version), this.#clock];
    const bucketCount = this.#stepHostOf === undefined ? 1 : BUCKET_COUNT;
    const setAt = (at: number): string => (this.#stepHostOf === undefined ? String(at) : 'set');
    const part = async (f: Version, at: number, call: BucketCall): Promise<[string, unknown]> => [
      setAt(at),
      await this.#serve(f, call),
    ];
    const router = {
      ...oneLeaderRouter(clock, (call) => this.#serve(this.storages[0], call), { bucketCount }),
      owners: () => this.storages.map((_, at) => String(at)),
      whole: {
        read: async (call: BucketCall) =>
          new Map(await Promise.all(this.storages.map((f, at) => part(f, at, call)))),
      },
      ask: (set: string, method: PeerMethod, body: unknown) => {
        this.asked.push(method.name);
        const [storage] = this.#storageOf(this.storages[set === 'set' ? 0 : Number(set)]);
        return callOwn(
          new Map([...storage.handlers(), ...(storage.steps?.handlers() ?? [])]),
          method,
          body,
        );
      },
    } as never;
    const functions = new FunctionRouter({
      router,
      releases: { add: () => undefined },
      versions: new StorageVersions({
        router,
        clock,
      }),
      roles: () => ({ definitions: new Map([['r', role]]), enabled: () => ['r'] }),
      topology: () => ({ replicasets: { set: { roles: ['r'], vshard_group: 'g' } } }) as never,
      clock,
      random: new SeededRandom(this.sent.length),
    });
    return async (input, options) =>
      decode(await functions.call({ role: 'r', name: 'f', input, user: 'u', options, ...more }));
  }

  async commits(): Promise<unknown> {
    const count = query({ by: () => 'a', run: (tx) => tx(counters).get('a')?.value ?? 0 });
    const before = this.storages;
    this.storages = [count];
    return this.caller(count)().finally(() => (this.storages = before));
  }

  #storageOf(version: Version): readonly [FunctionStorage, RoleDefinition] {
    const limits = { bytes: 1e6, idempotencyKeyTtlMs: 1e9 };
    const role = roleOf(version);
    const options = { storage: () => this.engine, roles: () => [role], clock: this.#clock, limits };
    const steps = this.#stepHostOf && { steps: this.#stepHostOf(role) };
    const started = this.#started.get(version) ?? [
      new FunctionStorage({ ...options, ...steps }),
      role,
    ];
    this.#started.set(version, started);
    return started;
  }

  async #serve(version: Version, { fn, args }: BucketCall): Promise<unknown> {
    const [storage, role] = this.#storageOf(version);
    const entry = storage.entryOf(role, fn) ?? storage.absentEntryOf(role, fn);
    const message = `Role "r" has no function "${fn}".`;
    if (entry === undefined)
      throw new ClusterError('ROLE_FUNCTION_UNKNOWN', { message, details: { function: fn } });
    const request = decodeInternal(Uint8Array.from(encodeInternal(args[0]))) as object;
    this.sent.push(request);
    return entry({ logger: silentLogger } as never, request as never);
  }
}
