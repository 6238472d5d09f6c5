import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it } from 'node:test';
import { readUndoFile, undoCommandOf, writeUndoFile } from './undo-file.ts';

describe('the command that undoes the restore of a key', () => {
  it('names the same cluster, and passes any key through a shell', () => {
    const target = { state: '.tonearm', kubernetes: 'prod/shop' };
    assert.equal(
      undoCommandOf('-7', 'a b', { ...target, isPlugin: false }),
      "tonearm key restore --file 'a b' --kubernetes prod/shop -- -7",
    );
    assert.equal(
      undoCommandOf("o'neil", 'a', { ...target, isPlugin: true }),
      "kubectl tonearm key restore 'o'\\''neil' --file a --namespace prod --cluster shop",
    );
  });
});

describe('an undo file', () => {
  it('serves only the key that it was saved for', (t) => {
    const folder = mkdtempSync(path.join(tmpdir(), 'tonearm-undo-'));
    t.after(() => rmSync(folder, { recursive: true }));
    const file = path.join(folder, 'a');
    writeUndoFile(file, {
      key: 'ada',
      group: 'default',
      time: '',
      copy: { checksum: 0, version: 1, migrations: [], spaces: [] },
    });
    assert.equal(readUndoFile(file, '"ada"').key, 'ada');
    assert.throws(() => readUndoFile(file, 'eve'), /of the key ada/);
    writeFileSync(file, readFileSync(file, 'utf8').replace('ada', 'eve'));
    assert.throws(() => readUndoFile(file, 'eve'), /exactly as a restore saved it/);
  });
});
