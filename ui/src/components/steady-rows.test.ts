import assert from 'node:assert/strict';
import { it } from 'node:test';
import { steadyRows } from './steady-rows.ts';

it('keeps held rows in place with their new content, and adds new rows at the end', () => {
  const rows = (keys: string, text: string) => Array.from(keys, (key) => ({ key, text }));
  assert.deepEqual(steadyRows(rows('abc', 'old'), rows('dcb', 'new')), [
    { row: { key: 'a', text: 'old' }, isGone: true },
    { row: { key: 'b', text: 'new' }, isGone: false },
    { row: { key: 'c', text: 'new' }, isGone: false },
    { row: { key: 'd', text: 'new' }, isGone: false },
  ]);
});
