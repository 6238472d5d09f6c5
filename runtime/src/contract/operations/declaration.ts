/** Defines how an admin operation is declared, and the types that are inferred from a declaration. */
import { z } from 'zod';
import type { Json } from '../json.ts';

/**
 * The right that a caller needs for a route or an operation.
 *
 * - `public`: none.
 * - `read`, `write`, `admin`: at least the role viewer, editor or admin, respectively.
 * - `cluster`: the cluster cookie or an operator token. No user or API token has this right.
 */
export const rights = ['public', 'read', 'write', 'admin', 'cluster'] as const;
export type Right = (typeof rights)[number];

/**
 * What an operation does for a user or token whose role is narrowed by grants. The caller needs the right in any case.
 *
 * - `ignored`: it runs as usual. Neither its result nor its errors can hold a row or a key, and it changes no row.
 * - `checked`: its guard in `admin/grants/guards.ts`, or its HTTP handler, checks the caller's grants, or leaves out what
 *   they do not cover and says so.
 * - `denied`: it is rejected. This suits whatever could get around grants, and all that needs an admin, who has none.
 */
export type GrantRule = 'ignored' | 'checked' | 'denied';

export type HttpMethod = 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
export type MediaType = typeof YAML | typeof MSGPACK | 'text/event-stream' | 'text/javascript';

export const YAML = 'application/yaml';
export const MSGPACK = 'application/vnd.msgpack';
/** The size limit for bodies that hold a config or rows. Other bodies keep Fastify's limit of 1 MiB. */
export const LARGE_BODY_BYTES = 64 * 1024 * 1024;

/** The manual tells applications to keep out of this prefix, so every new route goes under it. */
export const RESERVED_PREFIX = '/admin/_tonearm/';

interface Common {
  readonly summary: string;
  /**
   * Lets a role's route at the same path win, except for a request with `BUILT_IN_HEADER`. Every route under
   * `RESERVED_PREFIX` does that too.
   */
  readonly yieldsToRoles?: true;
  /** The operation makes at most one change, which is its last step, so the effect of its error is that of the whole call. */
  readonly isAtomic?: true;
  /** The first release with this route, if the previous release lacks it. */
  readonly since?: `${number}.${number}.0`;
  readonly right: Right;
  readonly grants: GrantRule;
  /** The schema of the query for a GET, and of the body for other methods. */
  readonly input?: z.ZodType | typeof YAML | typeof MSGPACK;
  /** Set if the operation's implementation validates the input itself. `input` then serves only as documentation. */
  readonly validatesItself?: true;
  readonly output: z.ZodType | MediaType;
  /** The HTTP status of a successful response. Default: 200. */
  readonly status?: number;
  readonly bodyBytesMax?: number;
  /** Set if the body can have a stored config, which no limit on the number or depth of values may reject. */
  readonly carriesStoredConfig?: true;
  /** Makes a browser save the response under this name. */
  readonly filename?: string;
  /**
   * Set if the operation needs HTTP cookies, streams or raw bytes. The console and roles cannot call such an operation.
   */
  readonly httpOnly?: true;
  /** Set if the response can show rows or keys. It lists the input fields that the `admin.read` event records. */
  readonly reads?: readonly string[];
  /** Set if the operation writes rows in bulk. Its events then cannot push other admin actions out of the audit log. */
  readonly writesRows?: true;
}

interface Reading extends Common {
  /** A path has at most one parameter, such as `:name`. */
  readonly route: `GET /admin/${string}`;
  readonly audit?: never;
}

interface Acting extends Common {
  readonly route: `${Exclude<HttpMethod, 'GET'>} /admin/${string}`;
  /**
   * The input fields that the `admin.action` event records, or false for no event. Name only fields that say what was
   * acted on. Never name one that could hold a password or a config value. The field `key` is only ever hashed.
   */
  readonly audit: readonly string[] | false;
}

export type Declaration = Reading | Acting;
export type Declarations = Readonly<Record<string, Declaration>>;

/** The name of the parameter in the route's path, such as `name` for `/users/:name`, or `never` if there is none. */
export type ParameterOf<D> = D extends { readonly route: `${string}/:${infer Rest}` }
  ? Rest extends `${infer Name}/${string}`
    ? Name
    : Rest
  : never;

/**
 * Makes a type read-only at every depth. `Json` is left as is: it is already read-only, and it refers to itself, so the
 * compiler would never finish expanding it.
 */
export type DeepReadonly<T> = [Json] extends [T]
  ? T
  : T extends object
    ? { readonly [K in keyof T]: DeepReadonly<T[K]> }
    : T;

export type OutputOf<D> = D extends { readonly output: infer Schema extends z.ZodType }
  ? z.output<Schema>
  : string;

type Query<T> = { readonly [K in keyof T]?: T[K] | undefined };

type InputArgument<D> = D extends { readonly input: infer Schema extends z.ZodType }
  ? D extends Reading
    ? [query?: Query<z.output<Schema>>]
    : undefined extends z.input<Schema>
      ? [input?: DeepReadonly<z.input<Schema>>]
      : [input: DeepReadonly<z.input<Schema>>]
  : D extends { readonly input: string }
    ? [text: string]
    : [];

/** What a caller passes: the parameter of the path if there is one, and then the input. */
export type ArgumentsOf<D> = D extends unknown
  ? [ParameterOf<D>] extends [never]
    ? InputArgument<D>
    : [parameter: string, ...InputArgument<D>]
  : never;

/** The output of an operation that has nothing to report. */
export const nothing = z.object({});

export interface Route {
  readonly method: HttpMethod;
  readonly path: string;
  readonly parameter: string | undefined;
}

export function routeOf({ route }: Pick<Declaration, 'route'>): Route {
  const [method, path = ''] = route.split(' ');
  return { method: method as HttpMethod, path, parameter: /:(\w+)/.exec(path)?.[1] };
}

export function yieldsToRoles(declaration: Declaration): boolean {
  return (
    declaration.yieldsToRoles === true || routeOf(declaration).path.startsWith(RESERVED_PREFIX)
  );
}
