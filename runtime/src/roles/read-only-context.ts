/** The context of a function that is called for reading. Such a call is repeated after a failure, and so would its writes be. */
import { ClusterError } from '../foundation/errors.ts';
import type { Crud } from './api/crud.ts';
import type { AtomicRows, RoleContext } from './api/role-context.ts';
import { withSpaces } from './api/typed-space.ts';
import { typedBucketCalls, type Vshard } from './api/vshard.ts';

type Restriction = (context: RoleContext) => RoleContext;

const CRUD_WRITES = [
  ...['insert', 'replace', 'upsert', 'update', 'delete'],
  ...['insertMany', 'replaceMany', 'upsertMany', 'truncate'],
] as readonly (keyof Crud)[];

/**
 * Returns a function that makes the context of each call of `fn` read-only. `base` is the role's own context: calls
 * differ from it only in `space` and `atomic`.
 */
export function readOnlyContexts(base: RoleContext, fn: string): Restriction {
  const refuse = (what: string): never => {
    throw new ClusterError('WRITE_IN_READ_CALL', {
      message: `"${fn}" was called for reading, and cannot ${what}. Call it with callrw or mapCallrw.`,
    });
  };
  const reject = (what: string) => async (): Promise<never> => refuse(what);
  const crudWrites = CRUD_WRITES.map((name) => [name, reject(`use crud.${name}`)] as const);
  const shared = {
    createSpace: reject('create a space'),
    once: reject('use once'),
    vshard: readOnlyVshard(base.vshard, reject('make a writing call')),
    crud: withSpaces({ ...base.crud, ...Object.fromEntries(crudWrites) }),
    schema: { ...base.schema, set: reject('change the schema') },
    config: { ...base.config, patch: reject('change the config') },
  } satisfies Partial<RoleContext>;
  const refuseRow = (space: string): never => refuse(`write to space "${space}"`);
  return (context) => ({
    ...context,
    ...shared,
    space: (name) => {
      const write = async (): Promise<never> => refuseRow(name);
      return {
        ...context.space(name),
        insert: write,
        replace: write,
        update: write,
        delete: write,
      };
    },
    atomic: (work, options) =>
      context.atomic((rows) => work(readOnlyRows(rows, refuseRow)), options),
  });
}

function readOnlyRows(rows: AtomicRows, refuse: (space: string) => never): AtomicRows {
  return {
    get: (space, key, index) => rows.get(space, key, index),
    select: (space, options) => rows.select(space, options),
    insert: refuse,
    replace: refuse,
    update: refuse,
    delete: refuse,
  };
}

function readOnlyVshard(vshard: Vshard, reject: () => Promise<never>): Vshard {
  const call: Vshard['call'] = (bucketId, mode, ...rest) => {
    const writes = (typeof mode === 'string' ? mode : mode.mode) === 'write';
    return writes ? reject() : vshard.call(bucketId, mode, ...rest);
  };
  return {
    ...vshard,
    get bucketCount() {
      return vshard.bucketCount;
    },
    call,
    callrw: reject,
    mapCallrw: reject,
    of: typedBucketCalls(call),
    group: (name) => readOnlyVshard(vshard.group(name), reject),
  };
}
