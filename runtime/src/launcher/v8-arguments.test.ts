import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import path from 'node:path';
import { describe, it } from 'node:test';
import { defaultsOf, v8Arguments } from './v8-arguments.ts';

describe('the V8 arguments', () => {
  it('raise the initial heap size, unless the user has set it', () => {
    const flag = '--initial-old-space-size';
    const sizeIn = (all: readonly string[]) => all.filter((one) => one.startsWith(flag));
    assert.deepEqual(sizeIn(v8Arguments(['--conditions=source'], undefined)), [`${flag}=64`]);
    assert.deepEqual(sizeIn(v8Arguments([`${flag}=32`], '')), []);
    assert.deepEqual(sizeIn(v8Arguments([], `--enable-source-maps ${flag}=32`)), []);
  });

  it('omit the flags that the user has set', () => {
    const left = v8Arguments(['--flush_bytecode'], '--no-warnings --v8-pool-size=8', 2);
    const dropped = v8Arguments([], undefined, 2).filter((flag) => !left.includes(flag));
    assert.deepEqual(dropped, ['--no-flush-bytecode', '--v8-pool-size=1']);
  });

  it("can be undone, so that V8 accepts Node's compiled code, and are in force again after the preload", () => {
    const tagWith = (args: readonly string[], first: Iterable<string> = []): string => {
      const code = `for (const flag of ${JSON.stringify([...first])}) v8.setFlagsFromString(flag);`;
      const program = [...args, '--print', `${code} v8.cachedDataVersionTag()`];
      return execFileSync(process.execPath, program, { encoding: 'utf8', env: {} });
    };
    const flags = v8Arguments([], '');
    const [usual, tuned] = [tagWith([]), tagWith(flags)];
    assert.notEqual(tuned, usual);
    assert.equal(tagWith(flags, defaultsOf(flags).values()), usual);
    const preload = `--require=${path.join(import.meta.dirname, 'load-builtins.ts')}`;
    assert.equal(tagWith([...flags, preload]), tuned);
  });

  it('request one helper thread fewer than there are cores, between one and four', () => {
    const sizes = [1, 2, 4, 64].map(
      (cores) => /pool-size=(\d+)/.exec(v8Arguments([], '', cores).join(' '))?.[1],
    );
    assert.deepEqual(sizes, ['1', '1', '3', '4']);
  });
});
