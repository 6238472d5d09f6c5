import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { undoCommandOf } from './undo-file.ts';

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
