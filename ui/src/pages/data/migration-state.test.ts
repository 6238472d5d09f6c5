import assert from 'node:assert/strict';
import { it } from 'node:test';
import { judgeMigration } from './migration-state.ts';

it('calls a migration done only if every replica set reports that', () => {
  assert.deepEqual(judgeMigration(['done', 'done'], false), ['good', 'done']);
  assert.deepEqual(judgeMigration(['done', 'done'], true), ['warn', 'partly unknown']);
  assert.deepEqual(judgeMigration(['done', 'pending'], false), ['neutral', 'pending']);
  assert.deepEqual(judgeMigration(['running', 'failed'], true), ['bad', 'failed']);
});
