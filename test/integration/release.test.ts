/**
 * Tests how a launcher (the parent of an instance's data process) releases the leader lease and the coordinator lock
 * when the data process dies. It runs against a real etcd and a real stateboard.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import type { StateProviderConfig } from '../../runtime/src/contract/cluster-config.ts';
import { providerKeys } from '../../runtime/src/contract/provider-records.ts';
import { systemClock } from '../../runtime/src/foundation/clock.ts';
import { openRecords } from '../../runtime/src/launcher/open-records.ts';
import { releaseHeld } from '../../runtime/src/launcher/release.ts';
import { createStateProvider } from '../../runtime/src/state-provider/adapters/create-state-provider.ts';
import { type EtcdCluster, findEtcd, startEtcdCluster } from '../support/servers/etcd.ts';
import { startStateboardIn } from '../support/servers/stateboard.ts';

const binary = findEtcd();
const absent =
  binary === undefined && 'no etcd: install etcd-server, or set ETCD_BIN to its binary';

const HOLDER = '00000000-0000-4000-8000-000000000001';
const OTHER = '00000000-0000-4000-8000-000000000002';
const SET = '00000000-0000-4000-8000-0000000000aa';
const KEY = providerKeys.lease(SET);
const call = { timeoutMs: 5000 };

const lease = (holder: string, nonce = 'n') =>
  ({ v: 1, term: 9, holder, incarnation: 7, nonce, released: false }) as const;

/** Writes a record with the client that instances use. */
async function put(config: StateProviderConfig, key: string, value: unknown): Promise<void> {
  const provider = createStateProvider(config);
  const writes = [{ kind: 'put', key, value: JSON.stringify(value) }] as const;
  await provider.transact({ compare: [], writes }, call);
  await provider.close();
}

async function read(config: StateProviderConfig, key: string): Promise<unknown> {
  const provider = createStateProvider(config);
  const entry = await provider.get(key, call);
  await provider.close();
  return entry && JSON.parse(entry.value);
}

async function release(
  config: StateProviderConfig,
  { limitMs = 5000, lock = false } = {},
): Promise<{ readonly left: readonly string[]; readonly failures: readonly string[] }> {
  const held = { provider: config, holder: HOLDER, incarnation: 7, leases: [SET], lock };
  const failures: string[] = [];
  const left = await releaseHeld(held, {
    records: openRecords(config),
    clock: systemClock,
    limitMs,
    onFailure: (error) => failures.push(String(error)),
  });
  return { left, failures };
}

function contract(open: () => StateProviderConfig): void {
  it('marks the records that name the dead process, and no others', async () => {
    const config = open();
    await put(config, KEY, lease(HOLDER));
    await put(config, providerKeys.lock, lease(OTHER));
    assert.deepEqual(await release(config, { lock: true }), { left: [], failures: [] });
    assert.deepEqual(await read(config, KEY), { ...lease(HOLDER), released: true });
    assert.deepEqual(await read(config, providerKeys.lock), lease(OTHER));
  });

  it('does not overwrite a record that has changed since it was read', async () => {
    const config = open();
    const records = openRecords(config);
    await put(config, KEY, lease(HOLDER, 'ä "1"'));
    const was = await records.read(KEY, call);
    assert.deepEqual(JSON.parse(was ?? ''), lease(HOLDER, 'ä "1"'));
    await put(config, KEY, lease(HOLDER, '2'));
    assert.equal(await records.replace(KEY, was ?? '', '{}', call), false);
    assert.deepEqual(await read(config, KEY), lease(HOLDER, '2'));
    assert.equal(await records.read('lease/none', call), undefined);
    assert.equal(await records.replace('lease/none', 'x', '{}', call), false);
  });
}

describe('a release in etcd', { skip: absent }, () => {
  let etcd: EtcdCluster;
  const config = (endpoints: readonly string[], user = {}): StateProviderConfig => ({
    kind: 'etcd',
    endpoints: [...endpoints],
    prefix: '/release/',
    ...user,
  });
  before(async () => {
    etcd = await startEtcdCluster(binary!, 3);
  });
  after(() => etcd.stop());

  contract(() => config(etcd.endpoints));

  it('tries the next member when one is frozen or down', async () => {
    const [first, second, third] = etcd.members;
    await put(config(etcd.endpoints), KEY, lease(HOLDER));
    first!.pause();
    const frozen = await release(config(etcd.endpoints), { limitMs: 30_000 });
    first!.resume();
    assert.deepEqual(frozen.left, []);
    assert.match(frozen.failures[0] ?? '', /did not answer within 500 ms/);
    assert.deepEqual(await read(config(etcd.endpoints), KEY), { ...lease(HOLDER), released: true });
    const nobody = 'http://127.0.0.1:1';
    await put(config(etcd.endpoints), KEY, lease(HOLDER));
    const gone = await release(config([nobody, second!.endpoint, third!.endpoint]));
    assert.deepEqual(gone.left, []);
    assert.match(gone.failures[0] ?? '', /ECONNREFUSED/);
  });

  it('fails if the server that responds is not etcd', async () => {
    const server = createServer((_request, response) => response.end('{}'));
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const { left, failures } = await release(config([endpoint]), { limitMs: 300 });
    server.close();
    assert.deepEqual(left, [KEY]);
    assert.match(failures[0] ?? '', /did not return a valid etcd response/);
  });

  it('authenticates if etcd requires it, and reports a wrong password', async () => {
    await put(config(etcd.endpoints), KEY, lease(HOLDER));
    await etcd.enableAuthentication('secret');
    const user = { username: 'root', password: 'secret' };
    const wrong = await release(config(etcd.endpoints, { ...user, password: 'no' }), {
      limitMs: 1000,
    });
    assert.deepEqual(wrong.left, [KEY]);
    assert.match(wrong.failures[0] ?? '', /authentication failed/);
    assert.deepEqual((await release(config(etcd.endpoints, user))).left, []);
    const released = { ...lease(HOLDER), released: true };
    assert.deepEqual(await read(config(etcd.endpoints, user), KEY), released);
  });
});

describe('a release on a stateboard', () => {
  const folder = mkdtempSync(path.join(tmpdir(), 'tonearm-release-'));
  let board: Awaited<ReturnType<typeof startStateboardIn>>;
  before(async () => {
    board = await startStateboardIn(folder);
  });
  after(async () => {
    await board.kill();
    rmSync(folder, { recursive: true, force: true });
  });

  contract(() => ({ kind: 'stateboard', uri: board.uri, prefix: '/release/', password: '' }));
});
