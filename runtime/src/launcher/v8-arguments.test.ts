import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { v8Arguments } from './v8-arguments.ts';

describe('arguments for V8', () => {
  it('let the heap begin larger than by default, unless the user has said how large', () => {
    const flag = '--initial-old-space-size';
    const sizeIn = (all: readonly string[]) => all.filter((one) => one.startsWith(flag));
    assert.deepEqual(sizeIn(v8Arguments(['--conditions=source'], undefined)), [`${flag}=64`]);
    assert.deepEqual(sizeIn(v8Arguments([`${flag}=32`], '')), []);
    assert.deepEqual(sizeIn(v8Arguments([], `--enable-source-maps ${flag}=32`)), []);
  });

  it('leave out what the user has said otherwise', () => {
    const left = v8Arguments(['--flush_bytecode'], '--no-warnings --v8-pool-size=8', 2);
    const dropped = v8Arguments([], undefined, 2).filter((flag) => !left.includes(flag));
    assert.deepEqual(dropped, ['--no-flush-bytecode', '--v8-pool-size=1']);
  });

  it('ask for a thread less than there are cores, from one to four', () => {
    const sizes = [1, 2, 4, 64].map(
      (cores) => /pool-size=(\d+)/.exec(v8Arguments([], '', cores).join(' '))?.[1],
    );
    assert.deepEqual(sizes, ['1', '1', '3', '4']);
  });
});
