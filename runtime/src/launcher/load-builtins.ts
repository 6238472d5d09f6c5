/**
 * The launcher preloads this file into an instance, to load the built-in modules that every instance needs.
 *
 * Node ships those modules compiled, but V8 accepts that code only under its default flags. With the instance's flags,
 * compiling them again would take a tenth of the start. So the flags have their defaults while the modules are loaded.
 * No code of the application runs meanwhile.
 */
import { defaultsOf } from './v8-arguments.ts';

const BUILTINS =
  `assert child_process crypto dgram dns/promises fs/promises http http2 https net os perf_hooks
  stream/promises timers/promises vm zlib`.split(/\s+/);

function loadBuiltins(): void {
  const v8 = process.getBuiltinModule('node:v8');
  const defaults = defaultsOf(process.execArgv);
  for (const flag of defaults.values()) v8.setFlagsFromString(flag);
  for (const name of BUILTINS) process.getBuiltinModule(`node:${name}`);
  for (const flag of defaults.keys()) v8.setFlagsFromString(flag);
}

// The flag is removed, so that the application's child processes do not preload this file. Worker threads still do, and
// must leave V8's flags alone, because all threads share them.
process.execArgv = process.execArgv.filter((flag) => flag !== `--require=${import.meta.filename}`);
if (process.getBuiltinModule('node:worker_threads').isMainThread) loadBuiltins();
