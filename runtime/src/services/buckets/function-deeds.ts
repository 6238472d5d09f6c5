/**
 * What a writing function of a role has done so far, as its context can tell.
 *
 * When it fails because a leader is missing, its caller may repeat it only if nothing was done: whoever has written a row
 * before, or asked others for anything, cannot say so.
 */
import { ClusterError } from '../../core/errors.ts';
import type { RoleContext } from '../../role/role-context.ts';
import { atomic, createSpace, openSpace, type SpaceStorage } from '../space-access.ts';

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
    const act = <Part>(part: Part): Part => {
      this.#count += 1;
      return part;
    };
    return {
      ...context,
      space: (name) => openSpace(own, name),
      atomic: (work, options) => atomic(own, work, options),
      createSpace: (definition) => createSpace(own, definition),
      once: (key, fn) => act(context).once(key, fn),
      config: {
        get: (section) => context.config.get(section),
        patch: (sections, message) => act(context).config.patch(sections, message),
      },
      get rpc() {
        return act(context.rpc);
      },
      get vshard() {
        return act(context.vshard);
      },
      get crud() {
        return act(context.crud);
      },
      get schema() {
        return act(context.schema);
      },
    };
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
