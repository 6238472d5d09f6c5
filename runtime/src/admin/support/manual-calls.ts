/** Runs the application's mutations and queries for `tonearm call` and the Web UI, as `POST /functions/…` would. */

import type { AuditedCall } from '../../auth/audit/core/audited-call.ts';
import { type Identity, requireRight } from '../../auth/core/identity.ts';
import type { FunctionList, FunctionRun } from '../../contract/admin/support.ts';
import type { Json } from '../../contract/json.ts';
import { requireJsonLimits } from '../../contract/parsing/json-limits.ts';
import { valueFromJson, valueToJson } from '../../crud/json/crud-json-values.ts';
import { parseKeepingNumbers } from '../../crud/json/json-numbers.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { requireExactInput } from '../../functions/core/json-input.ts';
import type { FunctionRouter } from '../../functions/router/function-router.ts';
import { decode } from '../../net/core/msgpack/decode.ts';
import type { RoleHost } from '../../roles/role-host.ts';
import { outlineInput } from './outline-input.ts';

export class ManualCalls {
  readonly #router: FunctionRouter;
  readonly #roles: Pick<RoleHost, 'definitions'>;

  constructor(router: FunctionRouter, roles: Pick<RoleHost, 'definitions'>) {
    this.#router = router;
    this.#roles = roles;
  }

  list(): FunctionList['functions'] {
    return [...this.#roles.definitions].flatMap(([role, { functions = {} }]) =>
      Object.entries(functions).map(([name, { kind, input, description = null }]) => {
        return { name: `${role}/${name}`, kind, input: outlineInput(input), description };
      }),
    );
  }

  /** `full` is `ROLE.FUNCTION`. An unknown name is no query. */
  isQuery(full: string): boolean {
    const at = full.lastIndexOf('.');
    const found = this.#router.find(full.slice(0, Math.max(0, at)), full.slice(at + 1));
    return found !== undefined && found.kind !== 'mutation';
  }

  async run(
    caller: Identity,
    full: string,
    { input, ...options }: FunctionRun,
    noteAudit: (note: { key?: AuditedCall['key'] }) => void,
  ): Promise<Json> {
    const at = full.lastIndexOf('.');
    if (at === -1) {
      const message = 'function: must be ROLE.FUNCTION';
      throw new ClusterError('REQUEST_INVALID', { field: 'function', message });
    }
    const [role, name] = [full.slice(0, at), full.slice(at + 1)];
    const alike = this.#roles.definitions.has(role)
      ? undefined
      : this.list().find((one) => one.name.endsWith(`/${name}`));
    if (alike !== undefined) {
      const message = `The application has no role "${role}". Did you mean ${alike.name}?`;
      throw new ClusterError('ROLE_UNKNOWN', { message });
    }
    const call = { role, name, input: parseInput(input), user: caller.name, options };
    if (this.#router.kindOf(call) === 'mutation') requireRight(caller, 'write', 'A mutation');
    noteAudit({ key: () => this.#router.keyOf(call) });
    if (input !== undefined) requireExactInput(this.#router.find(role, name)?.input, input);
    return valueToJson(decode(await this.#router.call(call)));
  }
}

function parseInput(text: string | undefined): unknown {
  requireJsonLimits(text ?? '', 'input');
  try {
    return text === undefined ? undefined : valueFromJson(undefined, parseKeepingNumbers(text));
  } catch (error) {
    if (error instanceof ClusterError) throw error;
    const message = 'input: must be JSON, such as {"id": 7} or "ada".';
    throw new ClusterError('REQUEST_INVALID', { field: 'input', message });
  }
}
