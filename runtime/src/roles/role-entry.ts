/** The functions that the runtime serves under a role's name, beside the role's own `rpc` functions. */
import { type Completion, promised } from '../foundation/async/completion.ts';
import type { RoleFunction } from './api/define-role.ts';
import type { RoleContext } from './api/role-context.ts';

/** Starts a function. If it throws, it has not called `done`. */
export type StartFunction = (
  context: RoleContext,
  request: unknown,
  done: Completion<unknown>,
) => void;

/** An entry with `start` can also be called without a promise. */
export type RoleEntry = RoleFunction & { readonly start?: StartFunction };

export function roleEntry(start: StartFunction): RoleEntry {
  const call = (context: RoleContext, request: unknown): Promise<unknown> =>
    promised((done) => start(context, request, done));
  return Object.assign(call, { start });
}
