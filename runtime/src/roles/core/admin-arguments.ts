/** Checks the declaration of an admin function, and the arguments of a call against it. */
import type { AdminFunctionInfo } from '../../contract/admin/admin-functions.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { didYouMean } from '../../foundation/suggest.ts';

type Argument = AdminFunctionInfo['args'][number];
type Value = string | number | boolean;

/** An admin function's arguments cannot have these names, because they are flags of `tonearm admin`. */
const RESERVED =
  'name list help instance conn run_dir debug quiet verbose url state output token cfg'.split(' ');
const NAME = /^[A-Za-z][A-Za-z0-9_.-]*$/;
const NUMBER = /^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i;
const TYPES: readonly string[] = ['string', 'number', 'boolean'];

const plain = (name: string): string => name.replaceAll('-', '_');

/** Returns what is wrong with the declaration, or undefined if it is valid. */
export function faultOfDeclaration({ name, args }: AdminFunctionInfo): string | undefined {
  if (!NAME.test(name))
    return 'its name must start with a letter and have only letters, digits, "_", "-" and "."';
  for (const [at, { name: arg, type }] of args.entries()) {
    if (!NAME.test(arg)) return `"${arg}" is not a valid argument name`;
    if (RESERVED.includes(plain(arg))) return `the argument name "${arg}" is reserved`;
    if (!TYPES.includes(type)) return `the type of "${arg}" must be one of ${TYPES.join(', ')}`;
    if (args.findIndex((other) => plain(other.name) === plain(arg)) !== at)
      return `the argument "${arg}" is declared twice`;
  }
  return undefined;
}

/**
 * Parses a call's arguments. As on a command line, `-` and `_` in names are equivalent, and numbers and booleans may be
 * strings.
 */
export function readArguments(
  { name: fn, args }: AdminFunctionInfo,
  given: Readonly<Record<string, unknown>>,
): Readonly<Record<string, Value>> {
  const values = new Map<string, Value>();
  for (const [name, value] of Object.entries(given)) {
    const declared = args.find((arg) => plain(arg.name) === plain(name));
    if (declared === undefined) {
      const hint = didYouMean(
        name,
        args.map((arg) => arg.name),
      );
      throw invalid(name, `"${fn}" has no such argument${hint}`);
    }
    if (value !== null) values.set(declared.name, readValue(declared, value));
  }
  const missing = args.find(({ name, required }) => required && !values.has(name));
  if (missing !== undefined) throw invalid(missing.name, 'is required');
  return Object.fromEntries(values);
}

function readValue({ name, type }: Argument, given: unknown): Value {
  const value = typeof given === 'string' ? (fromString(type, given.trim()) ?? given) : given;
  if (typeof value !== type) throw invalid(name, `must be a ${type}`);
  if (typeof value === 'number' && !(Math.abs(value) <= Number.MAX_SAFE_INTEGER))
    throw invalid(name, 'is too large for a number');
  return value as Value;
}

function fromString(type: Argument['type'], text: string): Value | undefined {
  if (type === 'number') return NUMBER.test(text) ? Number(text) : undefined;
  if (type === 'boolean' && /^(true|false)$/i.test(text)) return text.toLowerCase() === 'true';
  return undefined;
}

function invalid(name: string, rule: string): ClusterError {
  return new ClusterError('REQUEST_INVALID', {
    field: `args.${name}`,
    message: `args.${name}: ${rule}`,
  });
}
