import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { parseScript } from '../script.ts';
import { faults as catalogue } from './all.ts';
import { unsurvived } from './switched-off.ts';

describe('the faults that are switched off', () => {
  it('are in the catalogue, and have a script that plays one of them', () => {
    for (const { faults, script } of unsurvived) {
      for (const name of faults)
        assert.equal(catalogue.filter((one) => one.name === name).length, 1, name);
      assert.ok(
        parseScript(script).items.some(({ fault }) => faults.includes(fault?.kind.name ?? '')),
        script,
      );
    }
  });
});
