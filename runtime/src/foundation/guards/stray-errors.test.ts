/** The test runner handles stray errors itself, so each case needs a process of its own. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { describe, it } from 'node:test';

const urlOf = (path: string): string => JSON.stringify(import.meta.resolve(path));

function run(code: string): { readonly status: number | null; readonly lines: string[] } {
  const program = `
    import { assert } from ${urlOf('../assert.ts')};
    import { systemClock as clock } from ${urlOf('../clock.ts')};
    import { containStrayError, ownedScope } from ${urlOf('./stray-errors.ts')};
    import { runHandler } from ${urlOf('../../jobs/run-handler.ts')};
    process.on('uncaughtExceptionMonitor', containStrayError);
    const say = (what) => (error) => console.log(what, error.message);
    const handle = (handler, signal = new AbortController().signal) =>
      runHandler({ clock, name: 'job', limits: undefined, handler, signal, onLateError: say('late') }).catch(say('failed'));
    const fail = (message) => () => { throw new Error(message); };
    const never = new Promise(() => undefined);
    ${code}`;
  const { status, stdout } = spawnSync(process.execPath, ['--input-type=module', '-e', program], {
    encoding: 'utf8',
  });
  return { status, lines: stdout.split('\n').filter(Boolean) };
}

describe('a stray error', () => {
  it('fails only the handler that caused it, or is reported to its function', () => {
    const { status, lines } = run(`
      const beside = handle(() => clock.sleep(20));
      await handle(() => void Promise.reject(new Error('at once')));
      await handle(() => (clock.sleep(1).then(fail('after an await')), never));
      await handle(() => (setTimeout(fail('in a timer')), never));
      const abort = new AbortController();
      const listening = handle((signal) => (signal.addEventListener('abort', fail('in a listener')), never), abort.signal);
      abort.abort();
      await Promise.all([beside, listening]);
      let end;
      await handle(() => void new Promise((resolve) => (end = resolve)).then(fail('afterwards')));
      end();
      await clock.sleep(0);
      ownedScope(say('function'))(() => void Promise.reject(new Error('in a mutation')));`);
    assert.deepEqual(lines, [
      'failed at once',
      'failed after an await',
      'failed in a timer',
      'failed in a listener',
      'late afterwards',
      'function in a mutation',
    ]);
    assert.equal(status, 0);
  });

  it("ends the process if it has no owner, or is the runtime's own", () => {
    const unowned = `await handle(() => void Promise.reject(new Error('owned'))); Promise.reject(new Error('unowned'));`;
    assert.deepEqual(run(unowned), { status: 1, lines: ['failed owned'] });
    const bug = `await handle(() => (setTimeout(() => assert(false, 'a bug')), never));`;
    assert.deepEqual(run(bug), { status: 1, lines: [] });
  });
});
