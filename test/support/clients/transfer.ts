/** Runs `tonearm import` and `export` against an instance, all in the test's process. */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { defineRole } from '@tonearm/runtime/role';
import { type StartedRole, startRole, type TestCluster } from '@tonearm/runtime/testing';
import { findTarget } from '../../../cli/src/connection/admin-target.ts';
import type { Console } from '../../../cli/src/console.ts';
import { Crud } from '../../../cli/src/transfer/crud.ts';
import { type ExportOptions, exportSpace } from '../../../cli/src/transfer/export.ts';
import {
  type CommonImportOptions,
  type ImportOptions,
  importFile,
} from '../../../cli/src/transfer/import-file.ts';
import { RemoteSpace } from '../../../cli/src/transfer/remote-space.ts';
import { type CopyOptions, copySpaces } from '../../../cli/src/transfer/tarantool/copy.ts';

interface Server {
  readonly url: string;
  readonly password: string;
  stop(): Promise<void>;
}

export class Transfers<Target extends Server = StartedRole> implements AsyncDisposable {
  readonly folder = mkdtempSync(path.join(tmpdir(), 'tonearm-transfer-'));
  readonly instance: Target;
  #files = 0;

  constructor(instance: Target) {
    this.instance = instance;
    writeFileSync(this.options.cookieFile, instance.password);
  }

  static async start(schema?: unknown): Promise<Transfers> {
    const role = defineRole({ name: 'app', dependencies: ['crud-storage'] });
    return new Transfers(
      await startRole(role, schema === undefined ? {} : { sections: { schema } }),
    );
  }

  get options(): Omit<CommonImportOptions, 'cookieFile'> & { readonly cookieFile: string } {
    const { folder } = this;
    const target = {
      url: this.instance.url,
      cookieFile: path.join(folder, 'cookie'),
      state: folder,
    };
    return { ...target, group: 'default', output: 'table', onConflict: 'reject' };
  }

  /** Imports a file, and resolves with the printed output, including any error. */
  import(
    space: string,
    file: { readonly name: string; readonly content: string | Uint8Array },
    options: Partial<ImportOptions> = {},
  ): Promise<string> {
    const written = path.join(this.folder, file.name);
    writeFileSync(written, file.content);
    const rejected = path.join(this.folder, `rejected-${++this.#files}`);
    return printed((console) =>
      importFile([space, written], { ...this.options, rejected, ...options }, console),
    );
  }

  /** Returns the rejected rows of the last import. */
  rejected(): string {
    return readFileSync(path.join(this.folder, `rejected-${this.#files}`), 'utf8');
  }

  async export(space: string, name: string, options: Partial<ExportOptions> = {}): Promise<string> {
    const file = path.join(this.folder, name);
    await printed((console) => exportSpace(space, file, { ...this.options, ...options }, console));
    return readFileSync(file, 'utf8');
  }

  copy(
    from: readonly string[],
    spaces: readonly string[],
    options: Partial<CopyOptions> = {},
  ): Promise<string> {
    const all = { ...this.options, from, discovery: true, rejected: this.folder, ...options };
    return printed((console) => copySpaces(spaces, all, console));
  }

  async space(name: string): Promise<RemoteSpace> {
    return RemoteSpace.open(new Crud(await findTarget(this.options, {}), 'default'), name);
  }

  async truncate(this: Transfers<TestCluster>, ...spaces: readonly string[]): Promise<void> {
    for (const space of spaces) {
      const body = { space, opts: { timeout: 30 } };
      assert.equal((await this.instance.request('POST', '/crud/truncate', body)).status, 200);
    }
  }

  /** Returns the rows of a space in their stored encoding. */
  async rows(name: string): Promise<Uint8Array[]> {
    const rows: Uint8Array[] = [];
    for await (const page of (await this.space(name)).pages()) rows.push(...page);
    return rows;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.instance.stop();
    rmSync(this.folder, { recursive: true, force: true });
  }
}

async function printed(command: (console: Console) => Promise<void>): Promise<string> {
  const lines: string[] = [];
  const line = (text = ''): void => void lines.push(text);
  await command({ line, problem: line, bold: String, dim: String }).catch((error: unknown) => {
    line(`${(error as Error).name}: ${(error as Error).message}`);
  });
  return lines.join('\n');
}
