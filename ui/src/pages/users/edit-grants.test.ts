import assert from 'node:assert/strict';
import { it } from 'node:test';
import { editGrants } from './edit-grants.ts';

it('keeps the grants that somebody else has added or revoked while the form was open', () => {
  const shown = { read: ['a', 'b'], write: ['a'], execute: [] };
  const edited = { read: ['a', 'c'], write: ['a'], execute: [] };
  const present = { read: ['a', 'b', 'd'], write: [], execute: ['f'] };
  assert.deepEqual(editGrants(shown, edited, present), {
    read: ['a', 'd', 'c'],
    write: [],
    execute: ['f'],
  });
  assert.deepEqual(editGrants(shown, edited, undefined), edited);
});
