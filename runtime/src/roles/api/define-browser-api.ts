/** Declares which functions of a role browsers may call, and for whom (`docs/reference/browser.md`). */
import type { FastifyRequest } from 'fastify';
import { rejectUnknownKeys, unknownKeys } from '../../foundation/check-options.ts';
import { didYouMean } from '../../foundation/suggest.ts';
import { faultOfKeyFields, withKeyReader } from '../core/key-fields.ts';
import {
  type AnyFunction,
  type AnyFunctions,
  type DefinedFunction,
  reference,
  type ShardingKey,
} from './define-function.ts';
import { type Exposure, type Guard, recordExposure } from './exposures.ts';
import type { RoleWithFunctions } from './function-client.ts';

/** An authenticated person. The names are those of a JSON Web Token, so its verified claims can be returned unchanged. */
export interface EndUser {
  /** The user's ID, which functions get as `context.endUser`. */
  readonly sub: string;
  /** When the credentials expire, in seconds since 1970. The user's watches end then. */
  readonly exp?: number | undefined;
}

/** Admits authenticated users. Unless it has `guard` or `allow`, the call's sharding key must be the user's ID. */
export interface UserRule<User, Input> {
  /** The field of the input that the router sets to the user's ID. The browser leaves it out. */
  readonly userField?: keyof NonNullable<Input> & string;
  /** Returns whether the user may make this call. It gets the validated input, and replaces the check of the key. */
  readonly allow?: (user: User, input: Input) => boolean | Promise<boolean>;
  /** Decides from the rows of the call's key, and again with each result of a watch. It replaces the check of the key. */
  readonly guard?: Guard<Input>;
  /** The sharding key whose rows the guard of a `queryAll` reads: a field of the input, or a function. Default: the user's ID. */
  readonly guardBy?:
    | (keyof NonNullable<Input> & string)
    | ((input: Input, user: { readonly sub: string }) => ShardingKey);
}

type RulesFor<Functions, User> = {
  readonly [Name in keyof Functions]?: Functions[Name] extends DefinedFunction<
    AnyFunction['kind'],
    infer Input,
    unknown
  >
    ? 'public' | UserRule<User, Input>
    : never;
};

export interface BrowserLimits {
  /** The size of a request's body. Default: 102400. */
  readonly bodyBytes: number;
  /** Default: 100. */
  readonly watchesPerConnection: number;
  /** The watches of one user on one router. Default: 500. */
  readonly watchesPerUser: number;
  /** The watches of public queries on one router, for all callers together. Default: 10000. */
  readonly publicWatches: number;
  /** After at most this time a connection ends, and the browser authenticates again. Default: 900000. */
  readonly connectionMs: number;
  /** The interval between heartbeats. Default: 20000. */
  readonly heartbeatMs: number;
}

const DEFAULT_LIMITS: BrowserLimits = {
  bodyBytes: 102_400,
  watchesPerConnection: 100,
  watchesPerUser: 500,
  publicWatches: 10_000,
  connectionMs: 900_000,
  heartbeatMs: 20_000,
};
/** Timers overflow beyond this value, and browsers wait for more than two heartbeats. */
const LIMIT_MAX = 500_000_000;
const OPTIONS = ['name', 'role', 'authenticate', 'functions', 'group', 'build', 'limits'];

type Authenticate<User> = (request: FastifyRequest) => User | undefined | Promise<User | undefined>;

export interface BrowserApiOptions<Functions, User, Rules> {
  /** Keeps the idempotency keys and retries of this API's users apart from those of other APIs. Do not change it. */
  readonly name: string;
  readonly role: RoleWithFunctions<Functions>;
  /** Returns who sent the request. To reject it, return undefined or throw an error that has a 4xx `statusCode`. */
  readonly authenticate?: Authenticate<User>;
  /** The exposed functions. A `'public'` one runs for everybody, and is not told the user. */
  readonly functions: Rules;
  /** The vshard group. It is needed only if replica sets of several groups run the role. */
  readonly group?: string;
  /** Identifies the application's pages, for example by a commit. Pages with another `build` get `onOutdated`. */
  readonly build?: string | undefined;
  readonly limits?: Partial<BrowserLimits>;
}

export type AnyRule = 'public' | UserRule<EndUser, Readonly<Record<string, unknown>>>;

export interface ExposedFunction {
  readonly definition: AnyFunction;
  readonly rule: AnyRule;
  readonly exposure: Exposure;
}

export interface BrowserApi<Functions = unknown, Rules = unknown> {
  readonly name: string;
  readonly role: string;
  readonly authenticate: Authenticate<EndUser> | undefined;
  readonly functions: ReadonlyMap<string, ExposedFunction>;
  readonly group: string | undefined;
  readonly build: string | undefined;
  readonly limits: BrowserLimits;
  /** This property only carries types, and is never set at run time. */
  readonly '~types'?: { readonly functions: Functions; readonly rules: Rules };
}

/**
 * Defines an API for `context.http.expose`. Call it at the top level of a module, so that storages know its guards too.
 * Throws a `TypeError` for a rule that could not protect its function.
 */
export function defineBrowserApi<
  Functions,
  const Rules extends RulesFor<Functions, User>,
  User extends EndUser = EndUser,
>(options: BrowserApiOptions<Functions, User, Rules>): BrowserApi<Functions, Rules> {
  const { name, role, authenticate, group, build } = options;
  const fail = (problem: string): never => {
    throw new TypeError(`The browser API ${JSON.stringify(name)} is invalid: ${problem}`);
  };
  if (typeof name !== 'string' || name === '') fail('name must be a non-empty string.');
  rejectUnknownKeys(unknownKeys(`browser API "${name}"`, options, OPTIONS));
  checkBuild(build, fail);
  const defined = new Map(Object.entries((role.functions ?? {}) as AnyFunctions));
  const functions = new Map<string, ExposedFunction>();
  for (const [fn, rule] of Object.entries(options.functions as Record<string, AnyRule>)) {
    const definition =
      defined.get(fn) ??
      fail(`the role "${role.name}" has no function "${fn}"${didYouMean(fn, [...defined.keys()])}`);
    const problem = problemOfRule(rule, definition, authenticate !== undefined);
    if (problem !== undefined) fail(`functions.${fn} ${problem}`);
    functions.set(fn, { definition, rule, exposure: exposureOf(name, `${role.name}.${fn}`, rule) });
  }
  const limits = { ...DEFAULT_LIMITS, ...options.limits };
  for (const [limit, value] of Object.entries(limits)) {
    if (!(limit in DEFAULT_LIMITS))
      fail(`limits.${limit} is not a limit${didYouMean(limit, Object.keys(DEFAULT_LIMITS))}`);
    if (!Number.isInteger(value) || value < 1 || value > LIMIT_MAX)
      fail(`limits.${limit} must be an integer from 1 to ${LIMIT_MAX}.`);
  }
  recordExposures(functions.values());
  return { name, role: role.name, authenticate, functions, group, build, limits };
}

/** The build travels in an HTTP header. */
function checkBuild(build: unknown, fail: (problem: string) => never): void {
  if (build === undefined || (typeof build === 'string' && /^[!-~]{1,200}$/.test(build))) return;
  fail('build must be a string of 1 to 200 ASCII characters without spaces.');
}

function recordExposures(functions: Iterable<ExposedFunction>): void {
  for (const { definition, exposure } of functions) recordExposure(definition, exposure);
}

function exposureOf(api: string, fn: string, rule: AnyRule): Exposure {
  if (rule === 'public') return { fn, api, isPublic: true, guard: undefined };
  return { fn, api, isPublic: false, guard: rule.guard, guardBy: keyReaderOf(rule.guardBy) };
}

function keyReaderOf(by: unknown): Exposure['guardBy'] {
  return withKeyReader({ by }).by as Exposure['guardBy'];
}

function problemOfRule(
  rule: unknown,
  definition: AnyFunction,
  authenticates: boolean,
): string | undefined {
  if (rule === 'public') return undefined;
  if (typeof rule !== 'object' || rule === null)
    return 'must be "public", or an object with userField, guard or allow.';
  const { userField, allow, guard, guardBy, ...others } = rule as Readonly<Record<string, unknown>>;
  const [other] = Object.keys(others);
  if (other !== undefined)
    return `has "${other}", but a rule has only userField, guard, guardBy and allow.`;
  if (!authenticates) return 'is not public, so the API needs authenticate.';
  const problem =
    problemOfChecks('guard' in rule ? { allow, guard } : { allow }, definition) ??
    problemOfGuardBy(guardBy, guard, definition);
  if (problem !== undefined || userField === undefined) return problem;
  return problemOfUserField(userField, definition.input);
}

function problemOfChecks(
  checks: { readonly allow: unknown; readonly guard?: unknown },
  definition: AnyFunction,
): string | undefined {
  const { allow, guard } = checks;
  if (allow !== undefined && typeof allow !== 'function')
    return 'has an allow that is no function.';
  if (!('guard' in checks)) return allow === undefined ? whyAllowIsNeeded(definition) : undefined;
  // An undefined guard is rejected too, because a misspelt name would otherwise leave the function open.
  if (typeof guard !== 'function') return 'has a guard that is no function.';
  if (guard.constructor.name === 'AsyncFunction')
    return 'has an async guard, but a transaction cannot wait. Do asynchronous checks in allow.';
  return undefined;
}

function problemOfGuardBy(
  given: unknown,
  guard: unknown,
  definition: AnyFunction,
): string | undefined {
  if (given === undefined) return undefined;
  if (guard === undefined) return 'has a guardBy, but no guard.';
  if (definition.kind !== 'queryAll')
    return 'has a guardBy, which only a queryAll takes. Other guards read the key of their function.';
  const by = keyReaderOf(given);
  if (typeof by !== 'function') return 'has a guardBy that is neither a field name nor a function.';
  const fault = faultOfKeyFields({ ...definition, by });
  return fault && `has a guardBy that is wrong: ${fault.replaceAll('"by', '"guardBy')}.`;
}

function whyAllowIsNeeded({ kind, by }: AnyFunction): string | undefined {
  if (kind === 'queryAll') return 'reads the rows of all users, so it needs allow or guard.';
  if (by === reference)
    return 'runs on the reference spaces, which belong to no user, so it needs allow or guard.';
  return undefined;
}

function problemOfUserField(userField: unknown, input: AnyFunction['input']): string | undefined {
  // A schema would strip a misspelt field, and keep the ID that the browser has put into the real one.
  const { shape } = (input ?? { shape: {} }) as { readonly shape?: object };
  if (typeof userField === 'string' && (shape === undefined || userField in shape))
    return undefined;
  return `has the userField ${JSON.stringify(userField)}, which is not a field of the function's input.`;
}
