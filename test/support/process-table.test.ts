/** Holds both readers to the same expectations. A system that has only one of the sources tests that one. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { it } from 'node:test';
import { isOnPath } from './is-on-path.ts';
import { procfsTable, psTable } from './process-table.ts';
import { waitUntil } from './wait-until.ts';

const tables = Object.entries({
  ...(existsSync('/proc/self/stat') && { procfs: procfsTable }),
  ...(isOnPath('ps') && { ps: psTable }),
});

for (const [name, table] of tables) {
  it(`${name} reports a process while it runs, while it is stopped, and after it has exited`, async (test) => {
    const [argument, variable] = [randomUUID(), randomUUID()];
    const env = { FIRST: 'two words', LONG: 'x'.repeat(500), LAST: `a=${variable}` };
    const program = 'console.log(); process.stdin.resume()';
    const child = spawn(process.execPath, ['--eval', program, `ARGUMENT=${argument}`], { env });
    test.after(() => child.kill('SIGKILL'));
    await once(child.stdout, 'data');
    const pid = child.pid!;

    assert.match(table.stateOf(pid) ?? '', /^[RSDIU]$/);
    assert.ok(table.childrenOf(process.pid).includes(pid));
    assert.deepEqual(table.childrenOf(pid), []);
    const { FIRST, LONG, LAST, ARGUMENT } = table.environmentOf(pid);
    assert.deepEqual({ FIRST, LONG, LAST, ARGUMENT }, { ...env, ARGUMENT: undefined });
    for (const text of [argument, variable]) assert.deepEqual(table.mentioning(text), [pid]);

    child.kill('SIGSTOP');
    await waitUntil('the process is stopped', () => table.stateOf(pid) === 'T');

    child.kill('SIGKILL');
    await once(child, 'exit');
    assert.equal(table.stateOf(pid), undefined);
    assert.deepEqual(table.childrenOf(pid), []);
    assert.deepEqual(table.environmentOf(pid), {});
    assert.deepEqual(table.mentioning(variable), []);
  });
}
