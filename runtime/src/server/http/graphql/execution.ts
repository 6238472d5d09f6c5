/** One request: checks the right of each operation, runs mutations one at a time, and audits them. */
import { requireRight } from '../../../auth/core/identity.ts';
import { ClusterError } from '../../../foundation/errors.ts';
import { Exclusive } from '../../../foundation/exclusive.ts';
import { asClusterError } from '../../../net/internal-calls.ts';
import type { GraphqlField } from '../../../roles/api/role-graphql.ts';
import type { ActiveRole } from '../../../roles/role-host.ts';
import type { Operation, Request } from './operation.ts';
import type { Scene } from './topology-objects.ts';

export interface ExecutionOptions extends Omit<Request, 'commit' | 'scene'> {
  /** The running roles that have a `graphql` definition. */
  readonly roles: readonly ActiveRole[];
}

interface Field {
  readonly name: string;
  readonly isMutation: boolean;
}
type Args = Readonly<Record<string, unknown>>;

/** Arguments whose values stay out of the audit log. */
const UNLOGGED = /^(password|content|as_yaml)$/;
const LOGGED_LENGTH_MAX = 500;

export class Execution {
  readonly #options: ExecutionOptions;
  readonly #request: Request;
  /** GraphQL orders only top-level mutations, not those inside `cluster`. */
  readonly #mutations = new Exclusive();
  #scene: Promise<Scene> | undefined;

  constructor(options: ExecutionOptions) {
    this.#options = options;
    const { admin, cluster } = options;
    const survey = async (): Promise<Scene> => ({
      view: await cluster.survey(),
      roles: cluster.roles,
      listedRoles: admin.roles().map(({ name }) => name),
    });
    this.#request = {
      ...options,
      commit: (patch, message, base) => admin.patch(patch, message, base),
      scene: () => (this.#scene ??= survey()),
    };
  }

  builtIn(field: Field, { right, resolve }: Operation, given: Args): Promise<unknown> {
    const args = withoutNulls(given);
    return this.#run(field, { right, resolve: () => resolve(args as never, this.#request) }, args);
  }

  ofRole(
    field: Field & { readonly role: string },
    given: GraphqlField,
    args: Args,
  ): Promise<unknown> {
    const { right = field.isMutation ? 'write' : 'read', resolve } =
      typeof given === 'function' ? { resolve: given } : given;
    const { roles, identity } = this.#options;
    const owner = roles.find(({ role }) => role.name === field.role);
    const call = () =>
      asRole(field.role, () => owner && resolve(owner.context, args as never, identity));
    // Only the role knows which of its arguments are secret.
    return this.#run(field, { right, resolve: call }, {});
  }

  async #run(
    { name, isMutation }: Field,
    operation: { readonly right: Operation['right']; readonly resolve: () => unknown },
    args: unknown,
  ): Promise<unknown> {
    const { identity, admin, roles } = this.#options;
    const perform = async (): Promise<unknown> => {
      requireRight(identity, operation.right);
      const event = {
        operation: isMutation ? 'mutation' : 'query',
        field: name,
        identity,
      } as const;
      for (const { role, context } of roles)
        await asRole(role.name, () => role.graphql?.onResolve?.(context, event));
      return operation.resolve();
    };
    if (!isMutation) return perform();
    const action = { actor: identity.name, action: `mutation ${name}`, details: detailsOf(args) };
    return this.#mutations.run(async () => {
      try {
        const result = await perform();
        admin.events.audit(action);
        return result;
      } catch (error) {
        admin.events.audit(action, asClusterError(error).code);
        throw error;
      } finally {
        this.#scene = undefined;
      }
    });
  }
}

async function asRole(role: string, work: () => unknown): Promise<unknown> {
  try {
    return await work();
  } catch (cause) {
    if (cause instanceof ClusterError) throw cause;
    const message = cause instanceof Error ? cause.message : String(cause);
    throw new ClusterError('ROLE_FAILED', { message, details: { role }, cause });
  }
}

/** As in Cartridge, null means the same as leaving an argument out. */
function withoutNulls(value: unknown): unknown {
  if (Array.isArray(value)) return value.filter((one) => one !== null).map(withoutNulls);
  if (typeof value !== 'object' || value === null) return value;
  const given = Object.entries(value).filter(([, one]) => one !== null && one !== undefined);
  return Object.fromEntries(given.map(([name, one]) => [name, withoutNulls(one)]));
}

function detailsOf(args: unknown): Record<string, string> {
  const text = JSON.stringify(args, (name, value: unknown) => (UNLOGGED.test(name) ? '…' : value));
  return text === '{}' ? {} : { arguments: text.slice(0, LOGGED_LENGTH_MAX) };
}
