/** The bodies of `POST /admin/api`. */
import { z } from 'zod';
import { type ClusterError, renderError } from '../../../foundation/errors.ts';

const QUERY_LENGTH_MAX = 100_000;

export const graphqlRequestSchema = z.object({
  query: z
    .string()
    .max(QUERY_LENGTH_MAX, `is longer than ${QUERY_LENGTH_MAX} characters: use variables`),
  variables: z.record(z.string(), z.unknown()).nullish(),
  operationName: z.string().nullish(),
});
export type GraphqlRequest = z.infer<typeof graphqlRequestSchema>;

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
  const { message, ...rest } = renderError(error);
  return { message, extensions: { ...rest, 'io.tarantool.errors.class_name': error.code } };
}
