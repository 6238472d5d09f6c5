/** The response of `POST /admin/api`. */
import { type ClusterError, renderError } from '../../../foundation/errors.ts';

interface GraphqlError {
  readonly message: string;
  readonly locations?: readonly object[] | undefined;
  readonly path?: readonly (string | number)[] | undefined;
  readonly extensions: Readonly<Record<string, unknown>>;
}

export interface GraphqlResponse {
  readonly data?: unknown;
  readonly errors?: readonly GraphqlError[];
}

export function renderGraphqlError(error: ClusterError): GraphqlError {
  // A resolver may make several changes, so the effect of the one that failed would mislead.
  const { message, effect: _effect, ...rest } = renderError(error);
  return { message, extensions: { ...rest, 'io.tarantool.errors.class_name': error.code } };
}
