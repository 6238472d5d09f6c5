/**
 * What a writing function of a role has done so far, as its context can tell.
 *
 * When it fails because a leader is missing, its caller may repeat it only if nothing was done: whoever has written a row
 * before, or asked others for anything, cannot say so.
 */
import { ClusterError } from '../../foundation/errors.ts';
import type { RoleContext } from '../../roles/api/role-context.ts';
import { atomic, createSpace, openSpace, type SpaceStorage } from '../spaces/space-access.ts';

const ACT = Symbol('act');

type Reaching = 'rpc' | 'vshard' | 'crud' | 'schema' | 'services';

interface Acting {
  /** Counts a deed, and gives the context to do it with. */
  readonly [ACT]: () => RoleContext;
}

/**
 * Parts of a context that reach other instances. All calls share these getters: V8 makes getters among its old objects,
 * where those of one call would keep all of that call until the whole heap is collected.
 */
const REACHING: Record<Reaching, PropertyDescriptor> = {
  rpc: counted('rpc'),
  vshard: counted('vshard'),
  crud: counted('crud'),
  schema: counted('schema'),
  // A service writes with the context of its own role.
  services: counted('services'),
};

function counted(part: Reaching): PropertyDescriptor {
  return {
    enumerable: true,
    get(this: Acting) {
      return this[ACT]()[part];
    },
  };
}

export class FunctionDeeds {
  /** Of this function alone. */
  readonly context: RoleContext;
  /** Writes that may be there, and uses of what reaches other instances. */
  #count = 0;
  readonly #refusals = new WeakSet<object>();

  constructor(context: RoleContext, storage: SpaceStorage) {
    this.context = this.#watch(context, this.#watchRows(storage));
  }

  /** Only an error that its own context has given proves anything: a function may write by another one too. */
  isNothingDone(error: unknown): boolean {
    return this.#count === 0 && error instanceof ClusterError && this.#refusals.has(error);
  }

  #watch(context: RoleContext, own: SpaceStorage): RoleContext {
    const act = (): RoleContext => {
      this.#count += 1;
      return context;
    };
    const { instance, logger, signal, http, metrics } = context;
    const watched: Omit<RoleContext, Reaching> & Acting = {
      instance,
      logger,
      signal,
      http,
      metrics,
      [ACT]: act,
      space: (name) => openSpace(own, name),
      atomic: (work, options) => atomic(own, work, options),
      createSpace: (definition) => createSpace(own, definition),
      once: (key, fn) => act().once(key, fn),
      config: {
        get: (section) => context.config.get(section),
        patch: (sections, message) => act().config.patch(sections, message),
      },
    };
    return Object.defineProperties(watched, REACHING) as typeof watched &
      Pick<RoleContext, Reaching>;
  }

  #watchRows(storage: SpaceStorage): SpaceStorage {
    const refused = (error: unknown): boolean => {
      const isRefusal = error instanceof ClusterError && error.code === 'NO_LEADER';
      if (isRefusal) this.#refusals.add(error);
      return isRefusal;
    };
    return {
      makeReady: (space, plan) => storage.makeReady(space, plan),
      write: async (work, options) => {
        this.#count += 1;
        try {
          return await storage.write(work, options);
        } catch (error) {
          if (refused(error)) this.#count -= 1;
          throw error;
        }
      },
      read: async (work, options) => {
        try {
          return await storage.read(work, options);
        } catch (error) {
          refused(error);
          throw error;
        }
      },
    };
  }
}
