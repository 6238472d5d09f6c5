/** Builds the HTTP request for a call of an admin operation, by the operation's name. */
import { type AdminRequest, requestOf } from './declared-request.ts';
import {
  declarationOf,
  type OperationArguments,
  type OperationName,
  type OperationOutput,
} from './table.ts';

/** Builds the request for an operation, as in `adminRequest('editUser', 'alice', { role: 'editor' })`. */
export function adminRequest<N extends OperationName>(
  name: N,
  ...args: OperationArguments<N>
): AdminRequest<OperationOutput<N>> {
  return requestOf(declarationOf(name), ...(args as [])) as AdminRequest<OperationOutput<N>>;
}
