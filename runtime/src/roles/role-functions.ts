/** Validates the `functions` and `steps` that a role declares, because Node runs TypeScript without checking types. */
import { z } from 'zod';
import { didYouMean } from '../foundation/suggest.ts';
import type { AnyFunction, FunctionKind } from './api/define-function.ts';
import type { RoleDefinition } from './api/define-role.ts';
import { faultOfKeyFields, NAMES_INSTEAD } from './core/key-fields.ts';

type Declaring = Pick<
  RoleDefinition,
  'name' | 'functions' | 'steps' | 'rpc' | 'dependencies' | 'jobs' | 'streams'
>;

const limit = z.number().positive().optional();

export const budgetSchema: z.ZodType = z
  .strictObject({ timeMs: limit, writtenBytes: limit, memoryBytes: limit, resultBytes: limit })
  .optional();

const REQUIRED: Readonly<Record<FunctionKind, readonly ('by' | 'run' | 'merge')[]>> = {
  mutation: ['by', 'run'],
  query: ['by', 'run'],
  queryAll: ['run', 'merge'],
};

const OPTIONAL: Readonly<Record<FunctionKind, readonly string[]>> = {
  mutation: [],
  query: ['preferReplica'],
  queryAll: ['preferReplica', 'sliced', 'watchEveryMs'],
};

/**
 * Returns a role's dependencies. A role with mutations, queries, steps, jobs or streams implicitly depends on
 * `vshard-storage`, because they run where the buckets are stored.
 */
export function dependenciesOf({
  dependencies = [],
  functions = {},
  steps = {},
  jobs = [],
  streams = [],
}: Declaring): readonly string[] {
  const count = Object.keys({ ...functions, ...steps }).length + jobs.length + streams.length;
  const isImplied = count > 0 && !dependencies.includes('vshard-storage');
  return isImplied ? [...dependencies, 'vshard-storage'] : dependencies;
}

/** Validates a role's mutations and queries, and throws a `TypeError` for the first mistake. */
export function checkFunctions({ name: role, functions = {}, rpc = {} }: Declaring): void {
  for (const [name, definition] of Object.entries(functions)) {
    const fault = Object.hasOwn(rpc, name)
      ? '"rpc" has a function with the same name'
      : (faultOfName(name) ?? faultOf(definition));
    if (fault !== undefined) throw new TypeError(`role "${role}", function "${name}": ${fault}`);
  }
}

export function checkSteps({ name: role, steps = {} }: Declaring): void {
  for (const [name, definition] of Object.entries<AnyFunction | undefined>(steps)) {
    const fault =
      definition?.kind === 'queryAll'
        ? 'it must come from mutation() or query(), because a step runs on one sharding key'
        : (faultOfName(name) ?? faultOf(definition));
    if (fault !== undefined) throw new TypeError(`role "${role}", step "${name}": ${fault}`);
  }
}

function faultOfName(name: string): string | undefined {
  // A client object with a method named `then` would be mistaken for a promise.
  if (name === 'then') return 'this name is reserved';
  return /^[A-Za-z_]\w*$/.test(name) ? undefined : 'a name may only have letters, digits and "_"';
}

function faultOf(definition: Partial<AnyFunction> | null | undefined): string | undefined {
  const kind = definition?.kind;
  if (definition == null || kind === undefined || !Object.hasOwn(REQUIRED, kind))
    return 'it must come from mutation(), query() or queryAll()';
  for (const part of REQUIRED[kind]) {
    const given = definition[part];
    if (typeof given !== 'function')
      return `a ${kind} needs the function "${part}"${part === 'by' ? `, ${NAMES_INSTEAD}` : ''}`;
    if (given.constructor.name === 'AsyncFunction')
      return `"${part}" must not be async, because a transaction cannot wait. Do asynchronous work in the caller`;
  }
  return faultOfOptions(definition, kind) ?? faultOfKeyFields(definition);
}

function faultOfOptions(definition: Partial<AnyFunction>, kind: FunctionKind): string | undefined {
  for (const option of ['input', 'output'] as const) {
    const schema = definition[option];
    if (schema !== undefined && typeof schema.safeParse !== 'function')
      return `"${option}" must be a zod schema`;
  }
  if (!budgetSchema.safeParse(definition.budget).success)
    return '"budget" may only have timeMs, writtenBytes, memoryBytes and resultBytes, each a positive number';
  if (!z.int().positive().optional().safeParse(definition.version).success)
    return '"version" must be a positive integer';
  if (!z.number().min(50).optional().safeParse(definition.watchEveryMs).success)
    return '"watchEveryMs" must be a number of milliseconds, at least 50';
  const ofKind = ['version', ...OPTIONAL[kind]];
  const known = ['kind', 'input', 'output', 'description', 'budget', ...REQUIRED[kind], ...ofKind];
  const other = Object.keys(definition).find((key) => !known.includes(key));
  return other && `a ${kind} has no option "${other}"${didYouMean(other, known)}`;
}
