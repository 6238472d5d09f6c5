/**
 * The state directory of `tonearm up`, which holds its Kubernetes objects, volumes, logs and settings.
 *
 * A PID file lets only one process use the directory at a time. The file also records that process's start time, so a
 * file left by a killed process is recognized as stale even if the PID has been reused.
 */
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import path from 'node:path';
import { z } from 'zod';
import { readIfPresent } from '../read-if-present.ts';
import { newApiSecret } from './api/http/api-secret.ts';
import { processStartTime } from './node/processes/start-time.ts';

const memorySchema = z.strictObject({
  formatVersion: z.literal(1),
  stateProvider: z.enum(['stateboard', 'etcd']),
  /** The application folder for each image name. */
  images: z.record(z.string(), z.string()),
});

export type StateMemory = z.output<typeof memorySchema>;

const ownerSchema = z.object({ pid: z.int(), startTime: z.string() });

export type LockVerdict =
  { readonly kind: 'locked' } | { readonly kind: 'taken'; readonly pid: number };

export class StateDirectory {
  readonly root: string;

  constructor(root: string) {
    this.root = path.resolve(root);
  }

  get objectsFile(): string {
    return path.join(this.root, 'objects.json');
  }

  get kubeconfigFile(): string {
    return path.join(this.root, 'kubeconfig');
  }

  /**
   * Returns the secret that authorizes requests to the embedded Kubernetes API, as part of its URL. The secret is the
   * same at every start, because users may have copied the kubeconfig that contains it.
   */
  apiSecret(): string {
    const file = path.join(this.root, 'api-secret');
    const known = readIfPresent(file).trim();
    if (/^[0-9a-f]{32}$/.test(known)) return known;
    const secret = newApiSecret();
    writeFileSync(file, `${secret}\n`, { mode: 0o600 });
    return secret;
  }

  get logs(): string {
    return path.join(this.root, 'logs');
  }

  get processes(): string {
    return path.join(this.root, 'node');
  }

  /** Returns the data folder of a helper program, such as the stateboard. */
  folderOf(program: string): string {
    return path.join(this.root, program);
  }

  /**
   * Creates the directory, readable only by this user because it holds passwords and keys. An existing folder with
   * unrelated files is rejected, because `purge` would delete them.
   */
  create(): void {
    if (existsSync(this.root) && !statSync(this.root).isDirectory())
      throw new Error(`${this.root} is a file: --state takes a folder`);
    mkdirSync(this.root, { recursive: true, mode: 0o700 });
    const files = readdirSync(this.root).map((name) => path.join(this.root, name));
    const firstFiles = [this.#pidFile, `${this.#memoryFile}.new`];
    if (files.includes(this.#memoryFile) || files.every((file) => firstFiles.includes(file)))
      return;
    throw new Error(
      `${this.root} contains other files, which "tonearm down --purge" would delete: pass a new or empty folder to --state`,
    );
  }

  lock(): LockVerdict {
    const { pid } = process;
    const text = JSON.stringify({ pid, startTime: processStartTime(pid) ?? '' });
    for (;;) {
      try {
        writeFileSync(this.#pidFile, text, { flag: 'wx' });
        return { kind: 'locked' };
      } catch (error) {
        if (!(error instanceof Error && 'code' in error && error.code === 'EEXIST')) throw error;
      }
      const owner = this.runningPid();
      if (owner !== undefined) return { kind: 'taken', pid: owner };
      rmSync(this.#pidFile, { force: true });
    }
  }

  unlock(): void {
    unlinkSync(this.#pidFile);
  }

  /** Returns the PID of the process that owns the directory, if one is running. */
  runningPid(): number | undefined {
    const owner = ownerSchema.safeParse(parseJson(readIfPresent(this.#pidFile)));
    if (!owner.success) return undefined;
    const { pid, startTime } = owner.data;
    return processStartTime(pid) === startTime ? pid : undefined;
  }

  remember(memory: StateMemory): void {
    const temporary = `${this.#memoryFile}.new`;
    writeFileSync(temporary, `${JSON.stringify(memory, undefined, 2)}\n`);
    renameSync(temporary, this.#memoryFile);
  }

  recall(): StateMemory | undefined {
    if (!existsSync(this.#memoryFile)) return undefined;
    const memory = memorySchema.safeParse(parseJson(readFileSync(this.#memoryFile, 'utf8')));
    if (memory.success) return memory.data;
    throw new Error(
      `${this.#memoryFile} cannot be read: ${z.prettifyError(memory.error)}; restore it, or start over after "tonearm down --purge"`,
    );
  }

  /**
   * Deletes the state directory. A folder with other contents is rejected, because `--state` may have been mistyped.
   */
  purge(): void {
    if (!existsSync(this.root)) return;
    const isEmpty = readdirSync(this.root).length === 0;
    if (!isEmpty && !existsSync(this.#memoryFile)) {
      throw new Error(
        `${this.root} is not a state directory of tonearm (it has no memory.json): nothing was deleted`,
      );
    }
    rmSync(this.root, { recursive: true });
  }

  get #pidFile(): string {
    return path.join(this.root, 'tonearm.pid');
  }

  get #memoryFile(): string {
    return path.join(this.root, 'memory.json');
  }
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    // The caller's schema check reports invalid JSON with a better message.
    return undefined;
  }
}
