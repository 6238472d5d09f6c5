import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { AppError } from './app-error.ts';
import { beginError, copyError, omittingFrames } from './error-frames.ts';
import { ClusterError } from './errors.ts';

const hasFrames = ({ stack }: Error): boolean => stack?.includes('\n    at ') === true;
const expected = (): Error[] => [
  new AppError('POOR'),
  new ClusterError('NOT_FOUND'),
  new ClusterError('DUPLICATE_KEY'),
];

describe('omittingFrames', () => {
  it('leaves an expected error only its name and message', () => {
    assert.deepEqual(omittingFrames(true, expected).map(hasFrames), [false, false, false]);
    assert.equal(omittingFrames(true, () => new AppError('POOR')).stack, 'AppError: POOR');
  });

  it('keeps the frames of faults and mistakes', () => {
    const errors = omittingFrames(true, () => [
      new AppError('POOR', { status: 409 }),
      new AppError('BROKEN', { status: 500 }),
      new ClusterError('TUPLE_INVALID'),
      new ClusterError('INTERNAL'),
      new TypeError('x'),
    ]);
    assert.deepEqual(errors.map(hasFrames), [false, true, true, true, true]);
  });

  it('applies neither afterwards nor in code that turns it off', () => {
    const inside = omittingFrames(true, () => omittingFrames(false, expected));
    assert.ok([...inside, ...expected()].every(hasFrames));
  });

  it('restores the capture of stacks after a constructor that was stopped halfway', () => {
    omittingFrames(true, () => beginError(true));
    assert.ok(hasFrames(new Error('x')));
  });
});

it('the copy of an error is a native error with a stack of its own', () => {
  const original = new AppError('POOR');
  const copy = copyError(original);
  assert.ok(Object.prototype.toString.call(copy) === '[object Error]' && hasFrames(copy));
  copy.stack = 'first';
  copy.stack += ' second';
  assert.deepEqual([copy.stack, hasFrames(original)], ['first second', true]);
});
