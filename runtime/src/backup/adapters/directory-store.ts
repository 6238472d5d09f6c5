/** Stores backup objects as files, in a directory that several machines may share. */
import { randomUUID } from 'node:crypto';
import { mkdir, open, readFile, rename, rm, rmdir } from 'node:fs/promises';
import path from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { backupFailed, messageOf } from '../core/failure.ts';
import { joinPages, KEYS_PER_PAGE, type ListHints, type ObjectStore } from '../object-store.ts';
import { explainAccess } from './directory-access.ts';
import { sortedNames } from './sorted-names.ts';

export class DirectoryStore implements ObjectStore {
  readonly name: string;
  #listing: Promise<void> | undefined;

  constructor(root: string) {
    this.name = path.resolve(root);
  }

  put(key: string, bytes: Uint8Array): Promise<void> {
    return this.#try('written', key, async (file) => {
      const folder = path.dirname(file);
      // Backups contain rows and password hashes, so only the owner and the group (the pods' fsGroup) get access.
      const created = await mkdir(folder, { recursive: true, mode: 0o770 });
      const temporary = `${file}.${randomUUID()}.tmp`;
      try {
        await using handle = await open(temporary, 'wx', 0o660);
        await handle.writeFile(bytes);
        await handle.sync();
        await rename(temporary, file);
      } catch (error) {
        await rm(temporary, { force: true });
        throw error;
      }
      const top = created === undefined ? folder : path.dirname(created);
      for (let at = folder; ; at = path.dirname(at)) {
        await using handle = await open(at, 'r');
        await handle.sync();
        if (at === top) break;
      }
    });
  }

  get(key: string): Promise<Uint8Array | undefined> {
    return this.#try('read', key, (file) => readFile(file).catch(ignoreMissing));
  }

  list(prefix: string, _signal?: AbortSignal, hints: ListHints = {}): Promise<readonly string[]> {
    return joinPages(this.#walk(prefix, hints));
  }

  /** A file system returns names in no order, so a listing holds those of a whole folder. Listings therefore take turns. */
  async *pages(
    prefix: string,
    _signal?: AbortSignal,
    hints: ListHints = {},
  ): AsyncGenerator<readonly string[], void> {
    const earlier = this.#listing;
    const own = Promise.withResolvers<undefined>();
    this.#listing = own.promise;
    try {
      await earlier;
      yield* this.#walk(prefix, hints);
    } finally {
      own.resolve(undefined);
    }
  }

  remove(key: string): Promise<void> {
    return this.#try('deleted', key, async (file) => {
      await rm(file, { force: true });
      // A backup's folders are removed once they are empty. `data/<cluster>/` stays, because another backup may be
      // writing there.
      const parts = key.split('/');
      for (let depth = parts.length - 1; depth > 2 && parts[0] === 'data'; depth--) {
        await rmdir(path.join(this.name, ...parts.slice(0, depth))).catch(() => undefined);
      }
    });
  }

  async *#walk(prefix: string, hints: ListHints): AsyncGenerator<readonly string[], void> {
    const { after = '', isShallow = false } = hints;
    const afterName = after.startsWith(prefix) ? after.slice(prefix.length) : '';
    const names = await this.#try('listed', prefix, (folder) =>
      sortedNames(folder, (name) => name > afterName || name.endsWith('/')).catch(ignoreMissing),
    );
    const page: string[] = [];
    for (const name of names ?? []) {
      if (name.endsWith('/') && !isShallow) {
        yield page.splice(0);
        yield* this.#walk(`${prefix}${name}`, hints);
      } else if (page.push(`${prefix}${name}`) === KEYS_PER_PAGE) {
        yield page.splice(0);
        await setImmediate();
      }
    }
    yield page;
  }

  async #try<T>(done: string, key: string, work: (file: string) => Promise<T>): Promise<T> {
    const file = path.join(this.name, key);
    try {
      if (key.split('/').includes('..')) throw new Error('it is outside of the directory');
      return await work(file);
    } catch (error) {
      const cause = `${messageOf(error)}${await explainAccess(error, file)}`;
      throw backupFailed(`${file} cannot be ${done}: ${cause}`, error);
    }
  }
}

function ignoreMissing(error: NodeJS.ErrnoException): undefined {
  if (error.code !== 'ENOENT') throw error;
}
