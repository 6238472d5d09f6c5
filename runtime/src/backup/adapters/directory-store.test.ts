import assert from 'node:assert/strict';
import { linkSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { it } from 'node:test';
import { joinPages } from '../object-store.ts';
import { DirectoryStore } from './directory-store.ts';

it('a large directory is listed in sorted pages, also after a listing that ended early', async (t) => {
  const root = mkdtempSync(path.join(tmpdir(), 'tonearm-store-'));
  t.after(() => rmSync(root, { recursive: true }));
  const store = new DirectoryStore(root);
  const few = ['wal/a-b', 'wal/a/head', 'wal/b/head'];
  const many = Array.from({ length: 4500 }, (_, at) => `wal/a/${at}`).sort();
  for (const key of few) await store.put(key, new Uint8Array());
  for (const key of many) linkSync(path.join(root, 'wal/a-b'), path.join(root, key));
  const early = store.pages('wal/a/', undefined, { after: many[9]! });
  assert.deepEqual((await early.next()).value, many.slice(10, 1010));
  await early.return();
  assert.deepEqual(await joinPages(store.pages('wal/')), [...few, ...many].sort());
});
