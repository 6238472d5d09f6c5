import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { AcknowledgedMark } from './acknowledged-mark.ts';

const at = (sequence: number) => ({ term: 2, sequence });

function givenMark(others: 'tolerant' | 'silent' | '0.1.0') {
  const progress = { acknowledged: at(5), isComplete: true };
  const report = { position: at(9), promisedTerm: 2, logIncarnation: 1 };
  const mark = new AcknowledgedMark({
    storage: { progress: () => progress, report: () => report },
    capabilities: { has: () => others === 'tolerant', isKnownToLack: () => others === '0.1.0' },
  });
  return { mark, progress };
}

describe('the acknowledged position in a lease', () => {
  it('continues from the stored one, and never goes back', () => {
    const { mark, progress } = givenMark('tolerant');
    assert.equal(mark.adopt({ acknowledged: at(7) }), true);
    assert.deepEqual(mark.current(), at(7));
    progress.acknowledged = at(9);
    assert.deepEqual(mark.current(), at(9));
    progress.acknowledged = at(1);
    assert.deepEqual(mark.current(), at(9));
  });

  it('keeps an instance with a shorter WAL from taking the lease', () => {
    assert.equal(givenMark('tolerant').mark.adopt({ acknowledged: at(10) }), false);
  });

  it('is left out beside 0.1.0, and beside a silent instance unless the lease already has it', () => {
    const marks = [givenMark('0.1.0').mark, givenMark('silent').mark];
    const current = () => marks.map((mark) => mark.current());
    assert.deepEqual(current(), [undefined, undefined]);
    for (const mark of marks) mark.adopt({ acknowledged: at(7) });
    assert.deepEqual(current(), [undefined, at(7)]);
  });
});
