/** Tests the watchdog in processes of its own, because it takes over their SIGINT. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { describe, it, type TestContext } from 'node:test';
import { takeLastStall } from './watchdog.ts';

type Line = Readonly<Record<string, unknown>>;

const source = (file: string): string => JSON.stringify(new URL(file, import.meta.url).href);

/** Runs `program` under a watchdog. `attempt` prints how a guarded run has ended. */
function start(t: TestContext, program: string) {
  const workdir = mkdtempSync(path.join(tmpdir(), 'watchdog-'));
  const text = `
    import { writeSync } from 'node:fs';
    import { setTimeout as sleep } from 'node:timers/promises';
    import { createLogger } from ${source('../../../foundation/logger.ts')};
    import { keepGuard, runGuarded, runNamed } from ${source('../../../foundation/guards/running-code.ts')};
    import { runHandler } from ${source('../../../jobs/run-handler.ts')};
    import { systemClock } from ${source('../../../foundation/clock.ts')};
    import { markCritical, WORD, watchWords } from ${source('../../../foundation/guards/watch-words.ts')};
    import { MemoryEngine } from ${source('../../../storage/core/memory/memory-engine.ts')};
    import { startWatchdog } from ${source('./watchdog.ts')};
    const say = (line) => writeSync(1, JSON.stringify(line) + '\\n');
    const attempt = (work, limits) => {
      try { say({ result: runGuarded('culprit', work, { timeMs: 60000, memoryBytes: 2e9, ...limits }, 7) }); }
      catch (error) { say({ result: error.details?.limit ?? error.code }); }
    };
    process.on('SIGINT', () => say({ result: 'SIGINT' }));
    let stopWindow;
    startWatchdog({
      stopWindow: () => stopWindow,
      workdir: ${JSON.stringify(workdir)}, memoryLimitBytes: Infinity, logger: createLogger({ level: 'info' }), logFields: {},
      limits: () => ({ timeMs: 50, memoryBytes: 2e9 }), handlerEndMs: () => 2000,
      audience: () => ({ uuid: '', marker: 0, key: new Uint8Array(32), addresses: [] }),
    });
    while (Atomics.load(watchWords, WORD.armed) === 0) await sleep(5);
    ${program}`;
  const child = spawn(process.execPath, ['--input-type=module', '--eval', text], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const exited = once(child, 'exit');
  t.after(async () => {
    child.kill('SIGKILL');
    await exited;
    rmSync(workdir, { recursive: true });
  });
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  const next = async (field: string): Promise<Line> => {
    for (let line = await lines.next(); line.done !== true; line = await lines.next()) {
      const parsed = JSON.parse(line.value) as Line;
      if (field in parsed) return parsed;
    }
    return assert.fail(`The process has ended without printing "${field}".`);
  };
  const result = async (): Promise<unknown> => (await next('result'))['result'];
  return { child, exited, workdir, next, result };
}

describe('the watchdog', { concurrency: true }, () => {
  it('stops endless code, and leaves the engine and other promises intact', async (t) => {
    const { result, exited } = start(
      t,
      `const other = sleep(0).then(() => 'other');
      const short = { timeMs: 20 };
      attempt(() => { for (;;) try { for (;;); } catch {} finally { continue; } }, short);
      attempt(() => /^(a+)+$/.test('a'.repeat(60) + 'b'), short);
      attempt(() => { for (const all = []; ; ) all.push(new Array(1000).fill(0)); }, { memoryBytes: 3e7 });
      attempt(() => { const dive = () => dive() + 1; dive(); });
      attempt(() => { try { runGuarded('inner', () => { for (;;); }); } catch (error) { return error.details.fn; } });
      attempt(() => { for (;;) runGuarded('inner', () => 1, { timeMs: 60000, memoryBytes: 2e9 }); }, short);
      const storage = { write(work) { try { work(); } catch (error) { return 'rolled back ' + error.details.fn; } } };
      markCritical(storage, ['write']);
      attempt(() => storage.write(keepGuard(() => { for (;;); })), short);
      const engine = new MemoryEngine();
      const setup = engine.begin();
      setup.createSpace('s', { format: [{ name: 'id', type: 'unsigned' }, { name: 'v', type: 'unsigned' }] });
      setup.createIndex('s', { name: 'id', parts: ['id'] });
      setup.createIndex('s', { name: 'v', parts: ['v'], unique: false });
      for (let n = 0; n < 500; n++) setup.insert('s', [2 * n, n]);
      setup.commit();
      const dump = () => {
        const rows = engine.begin();
        try { return JSON.stringify([rows.select('s', []), rows.select('s', [], { index: 'v' })]); }
        finally { rows.rollback(); }
      };
      const before = dump();
      for (let round = 0; round < 5; round++) {
        const rows = engine.begin();
        attempt(() => { for (let n = 0; ; n++) rows.replace('s', [(n * 7919) % 9973, n]); }, short);
        rows.rollback();
      }
      say({ result: [dump() === before, await other] });`,
    );
    const limits = ['timeMs', 'timeMs', 'memoryBytes', 'stack', 'inner', 'timeMs'];
    for (const limit of [
      ...limits,
      'rolled back culprit',
      ...Array.from({ length: 5 }, () => 'timeMs'),
    ])
      assert.equal(await result(), limit);
    assert.deepEqual(await result(), [true, 'other']);
    assert.deepEqual(await exited, [0, null]);
  });

  it('passes on a SIGINT from outside, and does not count the time of a freeze', async (t) => {
    const { child, result } = start(
      t,
      `setInterval(() => undefined, 1000);
      const cell = new Int32Array(new SharedArrayBuffer(4));
      const signalled = () => new Promise((resolve) => process.once('SIGINT', resolve));
      say({ result: 'idle' });
      await signalled();
      attempt(() => { say({ result: 'running' }); for (;;); });
      await signalled();
      attempt(() => { say({ result: 'waiting' }); return Atomics.wait(cell, 0, 0, 500); }, { timeMs: 100 });`,
    );
    assert.equal(await result(), 'idle');
    child.kill('SIGINT');
    assert.deepEqual([await result(), await result()], ['SIGINT', 'running']);
    child.kill('SIGINT');
    assert.deepEqual([await result(), await result()], ['NOT_READY', 'SIGINT']);
    assert.equal(await result(), 'waiting');
    child.kill('SIGSTOP');
    setTimeout(() => child.kill('SIGCONT'), 400);
    assert.equal(await result(), 'timed-out');
  });

  it('stops a starved run within its budget only if that saves a lease', async (t) => {
    const { child, result } = start(
      t,
      `const spin = () => { for (;;); };
      say({ result: 'ready' });
      attempt(spin, { timeMs: 100 });
      stopWindow = { fromMs: 0, untilMs: Infinity };
      while (Atomics.load(watchWords, WORD.timesAreOld) === 0) await sleep(5);
      attempt(() => 'short');
      attempt(spin);`,
    );
    assert.equal(await result(), 'ready');
    let ticks = 0;
    const starving = setInterval(() => child.kill(ticks++ % 3 === 0 ? 'SIGCONT' : 'SIGSTOP'), 40);
    t.after(() => clearInterval(starving));
    for (const expected of ['timeMs', 'short', 'NOT_READY']) assert.equal(await result(), expected);
  });

  it('names code that it cannot stop, and leaves that name for the next process', async (t) => {
    const { child, exited, workdir, next } = start(
      t,
      `runNamed('route GET /slow', () => { for (;;); });`,
    );
    assert.equal((await next('running'))['running'], 'route GET /slow');
    assert.match(String((await next('at'))['at']), /\[eval1\]/);
    child.kill('SIGKILL');
    await exited;
    assert.equal(takeLastStall(workdir)?.name, 'route GET /slow');
    assert.equal(takeLastStall(workdir), undefined);
  });

  it('ends the process if a handler loops after an await, and names the handler', async (t) => {
    const { exited, workdir, next } = start(
      t,
      `const handler = async () => { await sleep(1); for (;;); };
      await runHandler({ clock: systemClock, name: 'job "spin"', handler, signal: new AbortController().signal });`,
    );
    assert.equal((await next('running'))['running'], 'job "spin"');
    assert.deepEqual(await exited, [null, 'SIGKILL']);
    assert.equal(takeLastStall(workdir)?.name, 'job "spin"');
  });

  it('records the call in which the process exits, also if exiting takes a while', async (t) => {
    const { exited, workdir } = start(
      t,
      `process.on('exit', () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 60));
      attempt(() => process.exit(3));`,
    );
    assert.deepEqual(await exited, [3, null]);
    assert.deepEqual(takeLastStall(workdir), { name: 'culprit', place: '', fingerprint: 7 });
  });
});
