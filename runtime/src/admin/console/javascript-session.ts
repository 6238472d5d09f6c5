/** Runs console statements in the instance's own JavaScript context, with variables that belong to one session. */
import { format, inspect } from 'node:util';
import { constants, runInThisContext } from 'node:vm';
import type { ConsoleResult } from '../../contract/admin/console.ts';
import { GUARD, HANDLE, type Statement } from './compile-statement.ts';
import type { ConsoleSession } from './console-service.ts';

type Variables = Record<string, unknown>;
type Compiled = (globals: object, variables: Variables) => Promise<unknown>;
type Callback = (...args: unknown[]) => unknown;

const OUTPUT_LINES_MAX = 1000;
const TEXT_LENGTH_MAX = 1_000_000;

export class JavaScriptSession implements ConsoleSession {
  readonly #globals: () => object;
  readonly #variables = Object.create(null) as Variables;
  /** The printed lines. Lines that callbacks print between two statements are returned with the next statement. */
  #output: string[] = [];

  constructor(globals: () => object) {
    this.#globals = globals;
  }

  async run({ body, declared }: Statement, colors: boolean): Promise<ConsoleResult> {
    for (const name of declared) this.#variables[name] ??= Reflect.get(this.#scope(), name);
    const source = `(async function () { with (arguments[0]) with (arguments[1]) {\n${body}\n} })`;
    try {
      const compiled = runInThisContext(source, {
        filename: 'console',
        lineOffset: -1,
        importModuleDynamically: constants.USE_MAIN_CONTEXT_DEFAULT_LOADER,
      }) as Compiled;
      const value = await compiled(this.#scope(), this.#variables);
      if (value === undefined) return this.#result('value', '');
      this.#variables['_'] = value;
      return this.#result('value', inspect(value, { colors, depth: 6 }));
    } catch (error) {
      this.#variables['_error'] = error;
      return this.#result('error', describeError(error));
    }
  }

  complete(path: string): readonly string[] {
    const names = path.split('.');
    const start = names.pop() ?? '';
    const roots = [this.#variables, this.#scope(), globalThis];
    const [first] = names;
    const root = roots.find((one) => first !== undefined && first in one);
    const owners = first === undefined ? roots : [names.reduce<unknown>(propertyOf, root)];
    return [...new Set(owners.flatMap(propertyNames))]
      .filter((name) => name.startsWith(start) && /^(?!__)[A-Za-z_$][\w$]*$/.test(name))
      .toSorted()
      .map((name) => [...names, name].join('.'));
  }

  #result(kind: ConsoleResult['kind'], text: string): ConsoleResult {
    const output = this.#output;
    this.#output = [];
    return { kind, output, text: text.slice(0, TEXT_LENGTH_MAX) };
  }

  #scope(): object {
    const print = (...values: unknown[]): void => {
      if (this.#output.length < OUTPUT_LINES_MAX) this.#output.push(format(...values));
      else this.#output[OUTPUT_LINES_MAX] = '… more lines were dropped';
    };
    // Timer callbacks are wrapped to catch their errors, because an uncaught error would crash the instance.
    const timer =
      (start: (callback: Callback, ...rest: never[]) => unknown) =>
      (callback: Callback, ...rest: never[]) => {
        const run = async (args: unknown[]): Promise<unknown> => callback(...args);
        const report = (error: unknown): void => print(describeError(error));
        return start((...args) => void run(args).catch(report), ...rest);
      };
    return {
      ...this.#globals(),
      console: { log: print, info: print, warn: print, error: print, debug: print },
      setTimeout: timer(setTimeout),
      setInterval: timer(setInterval),
      setImmediate: timer(setImmediate),
      [HANDLE]: markHandled,
      [GUARD]: (callback: Callback) =>
        function (this: unknown, ...args: unknown[]) {
          return markHandled(callback.apply(this, args));
        },
    };
  }
}

/** Prevents an unhandled rejection. Code that awaits the promise still gets its error. */
function markHandled(value: unknown): unknown {
  if (value instanceof Promise) value.catch(() => undefined);
  return value;
}

function describeError(error: unknown): string {
  if (!(error instanceof Error)) return `Uncaught ${inspect(error)}`;
  const code = 'code' in error && typeof error.code === 'string' ? ` (${error.code})` : '';
  return `${error.name}: ${error.message}${code}`;
}

function propertyOf(owner: unknown, name: string): unknown {
  try {
    return (owner as Variables | undefined)?.[name];
  } catch {
    // If a getter throws, tab completion offers nothing for that property.
    return undefined;
  }
}

function propertyNames(value: unknown): readonly string[] {
  if (value === undefined || value === null || value === Object.prototype) return [];
  const hasIndexes = typeof value === 'string' || Array.isArray(value) || ArrayBuffer.isView(value);
  const inherited: unknown = Object.getPrototypeOf(value);
  const own = hasIndexes && value !== Array.prototype ? [] : Object.getOwnPropertyNames(value);
  return [...own, ...propertyNames(inherited)].filter((name) => name !== 'constructor');
}
