import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { after, before, describe, it } from 'node:test';
import { providerKeys } from '../contract/provider-records.ts';
import { silentLogger } from '../foundation/logger.ts';
import { StateboardStateProvider } from '../state-provider/adapters/stateboard/stateboard-state-provider.ts';
import { StateboardServer } from '../stateboard/server.ts';
import { StateboardStore } from '../stateboard/store.ts';

const HOLDER = '00000000-0000-4000-8000-000000000001';
const OTHER = '00000000-0000-4000-8000-000000000002';
const SET = '00000000-0000-4000-8000-0000000000aa';
const options = { timeoutMs: 5_000 };

interface Launched {
  readonly launcher: ChildProcess;
  readonly childPid: number;
  /** The first line of the launcher's own log. */
  readonly said: Promise<string>;
  readonly ended: Promise<number | null>;
}

describe('tonearm-instance', () => {
  const root = mkdtempSync(path.join(tmpdir(), 'tonearm-launcher-'));
  let store: StateboardStore;
  let server: StateboardServer;
  let provider: StateboardStateProvider;
  let uri = '';

  before(async () => {
    store = await StateboardStore.open({ workdir: root });
    server = new StateboardServer({ store, password: '', logger: silentLogger });
    uri = `127.0.0.1:${await server.listen('127.0.0.1', 0)}`;
    provider = new StateboardStateProvider({ uri, prefix: '/c/', password: '' });
  });
  after(async () => {
    await provider.close();
    await server.close();
    await store.close();
    rmSync(root, { recursive: true });
  });

  const put = (key: string, value: unknown) =>
    provider.transact(
      { compare: [], writes: [{ kind: 'put', key, value: JSON.stringify(value) }] },
      options,
    );
  const read = async (key: string): Promise<unknown> => {
    const entry = await provider.get(key, options);
    return entry && JSON.parse(entry.value);
  };
  const lease = (holder: string, released = false) =>
    ({ v: 1, term: 3, holder, incarnation: 7, nonce: 'n', released }) as const;
  const lock = (holder: string, released = false) =>
    ({ v: 1, holder, incarnation: 7, nonce: 'n', released }) as const;

  async function launchChild(at = uri): Promise<Launched> {
    const parent = new URL('./adapters/parent.ts', import.meta.url).href;
    const entry = path.join(root, 'entry.mjs');
    const held = {
      provider: { kind: 'stateboard', uri: at, prefix: '/c/', password: '' },
      holder: HOLDER,
      incarnation: 7,
      leases: [SET],
      lock: true,
    };
    writeFileSync(
      entry,
      `import { connectToLauncher } from ${JSON.stringify(parent)};
       const launcher = connectToLauncher();
       launcher.report(${JSON.stringify(held)});
       launcher.onGone(() => process.exit(9));
       process.on('SIGTERM', () => process.exit(42));
       console.log('pid', process.pid);
       setInterval(() => {}, 1000);`,
    );
    const main = path.join(import.meta.dirname, 'main.ts');
    const launcher = spawn(process.execPath, ['--conditions=source', main, entry], {
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    const ended = new Promise<number | null>((resolve) => launcher.once('exit', resolve));
    const lines = createInterface({ input: launcher.stdout });
    const lineWith = (start: string): Promise<string> =>
      new Promise((resolve) => {
        lines.on('line', (line) => line.startsWith(start) && resolve(line));
        lines.on('close', () => resolve(''));
      });
    const said = lineWith('{');
    const [, pid] = (await lineWith('pid ')).split(' ');
    assert.ok(pid, 'the child did not start');
    return { launcher, childPid: Number(pid), said, ended };
  }

  it('warns early if it cannot reach the state provider, and releases nothing while its child lives', async (t) => {
    await put(providerKeys.lock, lock(HOLDER));
    const near = await launchChild();
    const far = await launchChild('127.0.0.1:1');
    t.after(() => [near, far].map(({ launcher }) => launcher.kill('SIGKILL')));
    assert.match(await far.said, /"warn".*ECONNREFUSED.*cannot reach the state provider/);
    assert.deepEqual(await read(providerKeys.lock), lock(HOLDER));
    near.launcher.kill('SIGKILL');
    assert.equal(await near.said, '');
  });

  it('releases the lease and the lock of a killed child, and exits with its status', async () => {
    await put(providerKeys.lease(SET), lease(HOLDER));
    await put(providerKeys.lock, lock(HOLDER));
    const { childPid, ended } = await launchChild();
    process.kill(childPid, 'SIGKILL');
    assert.equal(await ended, 128 + 9);
    assert.deepEqual(await read(providerKeys.lease(SET)), lease(HOLDER, true));
    assert.deepEqual(await read(providerKeys.lock), lock(HOLDER, true));
  });

  it('leaves the records of other processes unchanged', async () => {
    await put(providerKeys.lease(SET), lease(OTHER));
    await put(providerKeys.lock, lock(OTHER));
    const { childPid, ended } = await launchChild();
    process.kill(childPid, 'SIGKILL');
    await ended;
    assert.deepEqual(await read(providerKeys.lease(SET)), lease(OTHER));
    assert.deepEqual(await read(providerKeys.lock), lock(OTHER));
  });

  it('forwards SIGTERM and returns the exit code of the child', async () => {
    const { launcher, ended } = await launchChild();
    launcher.kill('SIGTERM');
    assert.equal(await ended, 42);
  });

  it('causes its child to exit when it is killed', async () => {
    const { launcher, ended } = await launchChild();
    const silent = new Promise((resolve) => launcher.stderr?.resume().once('end', resolve));
    launcher.kill('SIGKILL');
    await ended;
    // The launcher and its child share the output pipe, so the pipe closes only when both processes are dead.
    await silent;
    assert.equal(launcher.signalCode, 'SIGKILL');
  });
});
