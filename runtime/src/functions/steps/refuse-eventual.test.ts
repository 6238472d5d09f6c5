import assert from 'node:assert/strict';
import { it } from 'node:test';
import { refuseEventual } from './refuse-eventual.ts';

it('postpones a switch to mode eventual while intents outlast the last step', () => {
  const codeOf = (modes: readonly string[], hasLockSpaces: boolean): string | undefined =>
    refuseEventual([{ name: 'bank' }], modes, () => hasLockSpaces)?.code;
  assert.equal(codeOf(['stateful', 'eventual'], true), 'STATE_FORBIDS');
  assert.equal(codeOf(['stateful', 'eventual'], false), undefined);
  assert.equal(codeOf(['eventual', 'eventual'], true), undefined);
  assert.equal(codeOf(['eventual', 'raft'], true), undefined);
});
