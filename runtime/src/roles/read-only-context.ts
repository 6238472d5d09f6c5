/**
 * The context of a role function that is called in read mode, as with `vshard.callro`.
 *
 * Such a call is retried after a failure, which would repeat its writes. Each write is therefore reported to a guard
 * first, which logs a warning or rejects it.
 */
import { ClusterError } from '../foundation/errors.ts';
import type { Logger } from '../foundation/logger.ts';
import type { Crud } from './api/crud.ts';
import type { AnyFunction } from './api/define-function.ts';
import type { AtomicRows, RoleContext } from './api/role-context.ts';
import { withSpaces } from './api/spaces/typed-space.ts';
import { typedBucketCalls, type Vshard } from './api/vshard.ts';

type Restriction = (context: RoleContext) => RoleContext;

/**
 * A check that runs before each write, and throws to forbid it. `what` describes the write, such as "create a space".
 */
type WriteGuard = (what: string) => void;

const CRUD_WRITES = [
  ...['insert', 'replace', 'upsert', 'update', 'delete'],
  ...['insertMany', 'replaceMany', 'upsertMany', 'truncate'],
] as readonly (keyof Crud)[];

export function rejectWrites(fn: string): WriteGuard {
  return (what) => {
    throw new ClusterError('WRITE_IN_READ_CALL', {
      message: `"${fn}" was called for reading, and cannot ${what}. Call it with callrw or mapCallrw.`,
    });
  };
}

export function warnOfWrites(fn: string, logger: Logger): WriteGuard {
  const logged = new Set<string>();
  return (what) => {
    if (logged.has(what)) return;
    logged.add(what);
    const warning =
      `"${fn}" was called for reading, but went on to ${what}. A read call is retried, which can repeat the write. ` +
      'Call it with callrw or mapCallrw. The instance option callro_writes: false rejects such writes.';
    logger.warn({ warning }, 'a function wrote in a read call');
  };
}

/**
 * Returns a function that turns a call's context into one that runs `guard` before every write.
 *
 * A call's context has its own `space` and `atomic`, so those two are wrapped for each call. Everything else is the
 * same as in the role's context `base`, and is wrapped only once.
 */
export function readOnlyContexts(base: RoleContext, guard: WriteGuard): Restriction {
  const shared = {
    ...guarded(base, ['createSpace'], () => guard('create a space')),
    ...guarded(base, ['once'], () => guard('use once')),
    call: (role) => {
      const client = base.call(role);
      const mutations = Object.entries(role.functions ?? {}).flatMap(([name, fn]) =>
        (fn as AnyFunction).kind === 'mutation' ? [name as keyof typeof client & string] : [],
      );
      return {
        ...client,
        ...guarded(client, mutations, (name) => guard(`call the mutation ${name}`)),
      };
    },
    jobs: guarded(base.jobs, ['enqueue', 'cancel'], (name) => guard(`${name} a job`)),
    vshard: readOnlyVshard(base.vshard, () => guard('make a writing call')),
    crud: withSpaces({
      ...base.crud,
      ...guarded(base.crud, CRUD_WRITES, (name) => guard(`use crud.${name}`)),
    }),
    schema: { ...base.schema, ...guarded(base.schema, ['set'], () => guard('change the schema')) },
    config: {
      ...base.config,
      ...guarded(base.config, ['patch'], () => guard('change the config')),
    },
  } satisfies Partial<RoleContext>;
  const guardRow = (space: string): void => guard(`write to space "${space}"`);
  return (context) => ({
    ...context,
    ...shared,
    space: (name) => {
      const space = context.space(name);
      const write = async <T>(change: () => Promise<T>): Promise<T> => {
        guardRow(name);
        return change();
      };
      return {
        ...space,
        insert: (row, options) => write(() => space.insert(row, options)),
        replace: (row, options) => write(() => space.replace(row, options)),
        update: (key, operations, options) => write(() => space.update(key, operations, options)),
        delete: (key, options) => write(() => space.delete(key, options)),
      };
    },
    atomic: (work, options) =>
      context.atomic((rows) => work(readOnlyRows(rows, guardRow)), options),
  });
}

/** Returns wrappers for the named asynchronous methods of `target`. Each wrapper calls `before` and then the method. */
function guarded<Target, Name extends keyof Target>(
  target: Target,
  names: readonly Name[],
  before: (name: Name) => void,
): Pick<Target, Name> {
  const method =
    (name: Name) =>
    async (...args: readonly unknown[]): Promise<unknown> => {
      before(name);
      return (target[name] as (...given: readonly unknown[]) => unknown)(...args);
    };
  return Object.fromEntries(names.map((name) => [name, method(name)])) as Pick<Target, Name>;
}

function readOnlyRows(rows: AtomicRows, guard: (space: string) => void): AtomicRows {
  const writing = (space: string): AtomicRows => {
    guard(space);
    return rows;
  };
  return {
    get: (space, key, index) => rows.get(space, key, index),
    select: (space, options) => rows.select(space, options),
    insert: (space, row) => writing(space).insert(space, row),
    replace: (space, row) => writing(space).replace(space, row),
    update: (space, key, operations) => writing(space).update(space, key, operations),
    delete: (space, key) => writing(space).delete(space, key),
  };
}

function readOnlyVshard(vshard: Vshard, guard: () => void): Vshard {
  const writes = guarded(vshard, ['call', 'callrw', 'mapCallrw'], guard);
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
    group: (name) => readOnlyVshard(vshard.group(name), guard),
  };
}
