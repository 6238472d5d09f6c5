/**
 * Imports the application's entry file again, with every file that it imports from outside `node_modules`.
 *
 * Node caches a module by its URL and never unloads it. To make Node read the files again, each load gives them new
 * URLs, such as `main.ts?reload=2`. The old modules stay in memory.
 */
import { execFile } from 'node:child_process';
import { readFileSync, realpathSync } from 'node:fs';
import { createRequire, registerHooks, stripTypeScriptTypes } from 'node:module';
import path from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { within } from '../../../foundation/async/within.ts';
import { systemClock } from '../../../foundation/clock.ts';
import { type ErrorPlace, excerptOf, placeInStack } from '../core/error-place.ts';

const RUNTIME_URL = new URL('../../../', import.meta.url).href;
const GENERATION = /[?&]reload=(\d+)/;
const LOAD_LIMIT_MS = 20_000;

/** Reloads the application's entry file. `Given` is the type of the options that the file passes to `runCluster`. */
export class EntryLoader<Given> {
  readonly #entry: string;
  #generation = 0;
  /** URLs of the files that the latest load has read, in order. */
  #loaded: string[] = [];
  #receive: ((given: Given) => void) | undefined;

  constructor(entry: string) {
    // This resolves the path as Node does: the extension is optional, and symbolic links are followed.
    this.#entry = realpathSync(createRequire(import.meta.url).resolve(path.resolve(entry)));
  }

  /** True once a reload has begun. Any later call of `runCluster` comes from reloaded code. */
  get hasLoaded(): boolean {
    return this.#generation > 0;
  }

  receive(given: Given): void {
    this.#receive?.(given);
  }

  /**
   * Imports the entry file again, and resolves to the options that it passes to `runCluster`. Loads must not overlap.
   */
  async load(): Promise<Given> {
    if (this.#generation === 0) this.#installHooks();
    this.#generation++;
    this.#loaded = [];
    this.#forgetCommonJs();
    const received = new Promise<Given>((resolve, reject) => {
      this.#receive = resolve;
      import(`${pathToFileURL(this.#entry).href}?reload=${this.#generation}`).catch(reject);
    });
    if (await within(systemClock, LOAD_LIMIT_MS, received)) return received;
    throw new Error(`${this.#entry} did not call runCluster within ${LOAD_LIMIT_MS / 1000} s`);
  }

  /**
   * Returns the error's message, prefixed with `FILE:LINE` if the error or its cause comes from the application's code.
   */
  async explain(error: unknown): Promise<string> {
    if (!(error instanceof Error)) return String(error);
    const { stack = '' } = error.cause instanceof Error ? error.cause : error;
    const message = error.message.replace(new RegExp(GENERATION, 'g'), '');
    const place =
      placeInStack(stack, (url) => this.#isOwn(url)) ??
      (error instanceof SyntaxError ? await this.#findSyntaxError() : undefined);
    if (place === undefined) return message;
    const file = path.relative(path.dirname(this.#entry), fileURLToPath(place.url));
    return `${file}:${place.line}: ${message}\n${place.excerpt}`.trimEnd();
  }

  #isOwn(url: string): boolean {
    if (!url.startsWith('file:') || url.startsWith(RUNTIME_URL)) return false;
    const fromEntry = path.relative(path.dirname(this.#entry), fileURLToPath(url));
    return !fromEntry.split(path.sep).includes('node_modules');
  }

  #installHooks(): void {
    registerHooks({
      resolve: (specifier, context, next) => {
        const resolved = next(specifier, context);
        const generation = GENERATION.exec(context.parentURL ?? '')?.[1];
        const isImport = !context.conditions.includes('require');
        if (generation === undefined || !isImport || !this.#isOwn(resolved.url)) return resolved;
        const url = new URL(resolved.url);
        url.searchParams.set('reload', generation);
        this.#loaded.push(resolved.url);
        return { ...resolved, url: url.href };
      },
    });
  }

  /**
   * Removes the application's CommonJS and JSON modules from the `require` cache. Node caches them by path, so a new
   * URL does not reload them.
   */
  #forgetCommonJs(): void {
    const { cache } = createRequire(import.meta.url);
    for (const file of Object.keys(cache)) {
      if (!file.endsWith('.node') && this.#isOwn(pathToFileURL(file).href))
        Reflect.deleteProperty(cache, file);
    }
  }

  /** Finds the location of a syntax error by running `node --check`, because V8's error does not include one. */
  async #findSyntaxError(): Promise<ErrorPlace | undefined> {
    const urls = new Set([...this.#loaded.toReversed(), pathToFileURL(this.#entry).href]);
    for (const url of [...urls].filter((one) => /\.m?[jt]s$/.test(one))) {
      // A file that has changed again since it was loaded may not be readable.
      const report = await checkSyntax(fileURLToPath(url)).catch(() => '');
      const line = /^\[stdin\]:(\d+)/.exec(report)?.[1];
      if (line !== undefined) return { url, line: Number(line), excerpt: excerptOf(report) };
    }
    return undefined;
  }
}

async function checkSyntax(file: string): Promise<string> {
  const source = readFileSync(file, 'utf8');
  const input = file.endsWith('ts') ? stripTypeScriptTypes(source) : source;
  return new Promise((resolve) => {
    const check = ['--input-type=module', '--check'];
    const child = execFile(process.execPath, check, { env: {} }, (_error, _output, report) =>
      resolve(report),
    );
    child.stdin?.on('error', () => undefined).end(input);
  });
}
