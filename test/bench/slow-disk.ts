/** Gives servers a disk whose syncs take longer, as those of a cloud volume do. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { chmodSync, mkdtempDisposableSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

export class SlowDisk implements Disposable {
  /** The variables to start a server with. */
  readonly environment: Readonly<Record<string, string>>;
  readonly #folder = mkdtempDisposableSync(path.join(tmpdir(), 'tonearm-slow-disk-'));
  readonly #library = path.join(this.#folder.path, 'slow-disk.so');

  constructor(syncMs: number) {
    // PostgreSQL runs under another account.
    chmodSync(this.#folder.path, 0o755);
    const source = path.join(import.meta.dirname, 'slow-disk.c');
    execFileSync(process.env['CC'] ?? 'cc', [
      '-std=gnu23',
      '-O2',
      '-shared',
      '-fPIC',
      '-o',
      this.#library,
      source,
    ]);
    this.environment = {
      LD_PRELOAD: this.#library,
      SLOW_DISK_NS: String(Math.round(syncMs * 1e6)),
    };
  }

  /** The loader only warns of a library that it cannot load, which would give that server an unfair advantage. */
  requireIn(...pids: readonly number[]): void {
    for (const pid of pids) {
      const isLoaded = readFileSync(`/proc/${pid}/maps`, 'utf8').includes(this.#library);
      assert.ok(isLoaded, `The process ${pid} does not have the slow disk.`);
    }
  }

  [Symbol.dispose](): void {
    this.#folder.remove();
  }
}
