/**
 * The launcher preloads this file into an instance. It supplies the compiled code of the application's files, and
 * spares Node the search for the runtime's own.
 */
import { readFileSync } from 'node:fs';
import { registerHooks } from 'node:module';
import { isMainThread } from 'node:worker_threads';
import { findCompiled, sourceKey } from './compiled-application.ts';

function useCompiled(file: string): void {
  const compiled = JSON.parse(readFileSync(file, 'utf8')) as Readonly<Record<string, string>>;
  registerHooks({
    load(url, context, next) {
      const loaded = next(url, context);
      const { format, source } = loaded;
      if (format !== 'module-typescript' || source === undefined) return loaded;
      const code = compiled[sourceKey(source as string | Uint8Array)];
      return code === undefined ? loaded : { format: 'module', source: code };
    },
  });
}

/**
 * The files of the bundle import each other about 700 times, and Node would examine the file system for each import. The
 * hook ends at the first `require`, which comes after those imports, so that it never affects how CommonJS is resolved.
 */
function resolveBundle(): void {
  const bundle = new URL('../', import.meta.url).href;
  const hooks = registerHooks({
    resolve(specifier, context, next) {
      const { parentURL = '', conditions } = context;
      if (!conditions.includes('import')) hooks.deregister();
      else if (parentURL.startsWith(bundle) && /^\.\.?\/.*\.js$/.test(specifier))
        return { url: new URL(specifier, parentURL).href, format: 'module', shortCircuit: true };
      return next(specifier, context);
    },
  });
}

// The flag is removed, so that the application's child processes do not preload this file. Worker threads still do.
process.execArgv = process.execArgv.filter((flag) => flag !== `--import=${import.meta.url}`);
const file = isMainThread ? findCompiled(process.argv[1] ?? '') : undefined;
if (file !== undefined) {
  useCompiled(file);
  resolveBundle();
}
