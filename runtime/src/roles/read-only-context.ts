/**
 * Rejects the writes of a role function that is called in read mode, as with `vshard.callro`. Such a call is retried
 * after a failure, which would repeat its writes.
 */
import { rejected } from '../foundation/async/rejected.ts';
import { ClusterError } from '../foundation/errors.ts';
import type { Crud } from './api/crud.ts';
import type { AnyFunction } from './api/define-function.ts';
import type { AtomicRows, RoleContext } from './api/role-context.ts';
import { withSpaces } from './api/spaces/typed-space.ts';
import { typedBucketCalls, type Vshard } from './api/vshard.ts';

type Restriction = (context: RoleContext) => RoleContext;

/** Returns the name of the function that was called for reading, or undefined while writes are allowed. */
type Reader = () => string | undefined;

const CRUD_WRITES = [
  ...['insert', 'replace', 'upsert', 'update', 'delete'],
  ...['insertMany', 'replaceMany', 'upsertMany', 'truncate'],
] as readonly (keyof Crud)[];

const SPACE_WRITES = ['insert', 'replace', 'update', 'delete'] as const;

/** `what` describes the write, such as "create a space". */
export function writeInReadCall(fn: string, what: string): ClusterError {
  return new ClusterError('WRITE_IN_READ_CALL', {
    message: `"${fn}" was called for reading, and cannot ${what}. Call it with callrw or mapCallrw. Background work that writes belongs in a task.`,
  });
}

/**
 * Returns a function that turns a call's context into one that rejects writes whenever `reader` names a function.
 *
 * A call's context has its own `space` and `atomic`, so those two are wrapped for each call. Everything else is the
 * same as in the role's context `base`, and is wrapped only once.
 */
export function readOnlyContexts(base: RoleContext, reader: Reader): Restriction {
  const shared = {
    ...guarded(base, ['createSpace'], reader, () => 'create a space'),
    ...guarded(base, ['once'], reader, () => 'use once'),
    call: readOnlyClients(base.call, reader),
    jobs: {
      ...base.jobs,
      ...guarded(base.jobs, ['enqueue', 'cancel'], reader, (name) => `${name} a job`),
    },
    vshard: readOnlyVshard(base.vshard, reader),
    crud: withSpaces({
      ...base.crud,
      ...guarded(base.crud, CRUD_WRITES, reader, (name) => `use crud.${name}`),
    }),
    schema: { ...base.schema, ...guarded(base.schema, ['set'], reader, () => 'change the schema') },
    config: {
      ...base.config,
      ...guarded(base.config, ['patch'], reader, () => 'change the config'),
    },
  } satisfies Partial<RoleContext>;
  return (context) => ({
    ...context,
    ...shared,
    space: (name) => {
      const space = context.space(name);
      return { ...space, ...guarded(space, SPACE_WRITES, reader, () => writeTo(name)) };
    },
    atomic: (work, options) => {
      const fn = reader();
      if (fn === undefined) return context.atomic(work, options);
      return context.atomic((rows) => work(readOnlyRows(rows, fn)), options);
    },
  });
}

function writeTo(space: string): string {
  return `write to space "${space}"`;
}

/** Returns wrappers for the named asynchronous methods of `target`, which reject during a read call. */
function guarded<Target, Name extends keyof Target>(
  target: Target,
  names: readonly Name[],
  reader: Reader,
  describe: (name: Name) => string,
): Pick<Target, Name> {
  const methods: Partial<Record<Name, unknown>> = {};
  for (const name of names) {
    methods[name] = (...args: readonly unknown[]): unknown => {
      const fn = reader();
      if (fn !== undefined) return rejected(writeInReadCall(fn, describe(name)));
      return (target[name] as (...given: readonly unknown[]) => unknown)(...args);
    };
  }
  return methods as Pick<Target, Name>;
}

/** The clients are kept, because a route usually asks for one in each request. */
function readOnlyClients(clientOf: RoleContext['call'], reader: Reader): RoleContext['call'] {
  const clients = new WeakMap<object, unknown>();
  return (role) => {
    if (clients.has(role)) return clients.get(role) as never;
    const client = clientOf(role);
    const mutations = Object.entries(role.functions ?? {}).flatMap(([name, fn]) =>
      (fn as AnyFunction).kind === 'mutation' ? [name as keyof typeof client & string] : [],
    );
    const writes = guarded(client, mutations, reader, (name) => `call the mutation ${name}`);
    // A method has properties of its own, such as `watch`.
    for (const name of mutations) Object.assign(writes[name] as object, client[name]);
    const restricted = { ...client, ...writes };
    clients.set(role, restricted);
    return restricted;
  };
}

function readOnlyRows(rows: AtomicRows, fn: string): AtomicRows {
  const write = (space: string): never => {
    throw writeInReadCall(fn, writeTo(space));
  };
  return {
    get: (space, key, index) => rows.get(space, key, index),
    select: (space, options) => rows.select(space, options),
    insert: write,
    replace: write,
    update: write,
    delete: write,
  };
}

function readOnlyVshard(vshard: Vshard, reader: Reader): Vshard {
  const names = ['call', 'callrw', 'mapCallrw'] as const;
  const writes = guarded(vshard, names, reader, () => 'make a writing call');
  const call: Vshard['call'] = (bucketId, mode, ...rest) => {
    const isWrite = (typeof mode === 'string' ? mode : mode.mode) === 'write';
    return (isWrite ? writes : vshard).call(bucketId, mode, ...rest);
  };
  return {
    ...vshard,
    ...writes,
    get bucketCount() {
      return vshard.bucketCount;
    },
    call,
    of: typedBucketCalls(call),
    group: (name) => readOnlyVshard(vshard.group(name), reader),
  };
}
