/**
 * Builds the HTTP request for a call of an admin operation from its declaration. Unlike `adminRequest`, this does not load
 * the schemas of all other operations, which would take a quarter of a short command's time.
 */
import { z } from 'zod';
import { BUILT_IN_HEADER } from './built-in-header.ts';
import {
  type ArgumentsOf,
  type Declaration,
  type HttpMethod,
  type OutputOf,
  routeOf,
  yieldsToRoles,
} from './declaration.ts';

export interface AdminRequest<Output> {
  readonly method: HttpMethod;
  /** The path, including the query string. */
  readonly path: string;
  /** A body to send as JSON. */
  readonly body?: object;
  /** A body to send as YAML. */
  readonly text?: string;
  /** Headers that the request needs to reach the operation, and not a role's route at the same path. */
  readonly headers?: Readonly<Record<string, string>>;
  /** The first release with the route, if the previous release lacks it and may serve a role's route there. */
  readonly since?: string;
  /** The schema of the response's body. */
  readonly answer: z.ZodType<Output>;
}

/** The arguments of a call, as a route receives them. */
export interface CallInput {
  readonly parameter: unknown;
  readonly input: unknown;
}

export function requestOf<D extends Declaration>(
  declaration: D,
  ...args: ArgumentsOf<D>
): AdminRequest<OutputOf<D>> {
  const { method, path: pattern } = routeOf(declaration);
  const { parameter, input } = inputOf(declaration, args);
  const path = pattern.replace(/:\w+/, () => encodeURIComponent(String(parameter)));
  const { output, since } = declaration;
  const answer = (typeof output === 'string' ? z.string() : output) as z.ZodType<OutputOf<D>>;
  const common = {
    method,
    answer,
    ...(since !== undefined && { since }),
    ...(yieldsToRoles(declaration) && { headers: { [BUILT_IN_HEADER]: 'true' } }),
  };
  if (method === 'GET') {
    const query = new URLSearchParams(input as Record<string, string>).toString();
    return { ...common, path: query === '' ? path : `${path}?${query}` };
  }
  if (typeof input === 'string') return { ...common, path, text: input };
  return { ...common, path, ...(input !== undefined && { body: input as object }) };
}

/**
 * Splits a call's arguments into the path parameter and the input. For a GET, the input's values are converted to
 * strings, as they would arrive in a URL's query. One schema can then parse both HTTP and in-process calls.
 */
export function inputOf(declaration: Declaration, args: readonly unknown[]): CallInput {
  const { method, parameter: name } = routeOf(declaration);
  const [parameter, input = method === 'GET' ? {} : undefined] =
    name === undefined ? [undefined, ...args] : args;
  if (method !== 'GET' || typeof input !== 'object' || input === null) return { parameter, input };
  const given = Object.entries(input).filter(([, value]) => value !== undefined);
  return { parameter, input: Object.fromEntries(given.map(([key, one]) => [key, String(one)])) };
}
