import assert from 'node:assert/strict';
import { promises as dns } from 'node:dns';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { TLS_FILES } from '../../runtime/src/contract/security/tls-files.ts';
import { openRecords } from '../../runtime/src/launcher/open-records.ts';
import { createStateProvider } from '../../runtime/src/state-provider/adapters/create-state-provider.ts';
import { EtcdStateProvider } from '../../runtime/src/state-provider/adapters/etcd/etcd-state-provider.ts';
import { ProviderError } from '../../runtime/src/state-provider/state-provider.ts';
import { freePorts } from '../../runtime/src/testing/free-ports.ts';
import { describeStateProvider } from '../contract/state-provider.ts';
import { createCa, issue, writeTlsDir } from '../support/certificates.ts';
import { findEtcd, startEtcd } from '../support/servers/etcd.ts';
import { eventually } from '../support/wait-until.ts';

const binary = findEtcd();
const absent =
  binary === undefined && 'no etcd: install etcd-server, or set ETCD_BIN to its binary';

if (binary !== undefined) {
  describeStateProvider('EtcdStateProvider', async () => {
    const etcd = await startEtcd(binary);
    return {
      client: async (prefix) => new EtcdStateProvider({ endpoints: [etcd.endpoint], prefix }),
      compact: () => etcd.compact(),
      wipe: () => etcd.wipe(),
      close: () => etcd.stop(),
    };
  });
}

describe('EtcdStateProvider with a failing server', { skip: absent }, () => {
  it('ends calls by their deadline and a watch by its watchdog, and recovers', async () => {
    const etcd = await startEtcd(binary!);
    const provider = new EtcdStateProvider({
      endpoints: [etcd.endpoint],
      prefix: '/frozen/',
      watchIdleMs: 300,
    });
    try {
      const { revision } = await provider.list('', { timeoutMs: 5_000 });
      const watch = provider.watch('', revision + 1, () => undefined, new AbortController().signal);
      const lost = assert.rejects(watch, ProviderError);
      etcd.pause();
      // SIGSTOP does not stop all threads of a process at once, so etcd could still respond for a moment.
      await delay(200);
      await assert.rejects(
        provider.get('a', { timeoutMs: 200 }),
        (error) => error instanceof ProviderError && error.kind === 'refused',
      );
      await assert.rejects(
        provider.transact({ compare: [], writes: [] }, { timeoutMs: 200 }),
        (error) => error instanceof ProviderError && error.kind === 'unknown',
      );
      await lost;
      etcd.resume();
      assert.equal(await provider.get('a', { timeoutMs: 10_000 }), undefined);
    } finally {
      etcd.resume();
      await provider.close();
      await etcd.stop();
    }
  });
});

describe('EtcdStateProvider while DNS is down', { skip: absent }, () => {
  it('connects to the known address, and still verifies the name', async (test) => {
    const fail = () => Promise.reject(new Error('EAI_AGAIN'));
    const lookup = test.mock.method(dns, 'lookup', fail);
    test.mock.method(dns, 'resolveTxt', fail);
    const dir = mkdtempSync(path.join(tmpdir(), 'tonearm-etcd-tls-'));
    test.after(() => rmSync(dir, { recursive: true }));
    // The certificate is valid for the address too, so only the name can tell the two clients apart.
    const bundle = await issue(await createCa(), 'etcd.test.svc');
    writeFileSync(path.join(writeTlsDir(dir, bundle), TLS_FILES.provider.ca), bundle.ca);
    const [port = 0] = await freePorts(1);
    const etcd = await startEtcd(binary!, { port, dir });
    test.after(() => etcd.stop());
    const expectFrom = (host: string, outcome: RegExp) => {
      const config = {
        kind: 'etcd' as const,
        endpoints: [`https://${host}:${port}`],
        prefix: '/dns/',
      };
      const provider = createStateProvider(config, dir, () => ({ [host]: '127.0.0.1' }));
      const read = () => provider.list('', { timeoutMs: 5000 }).then(() => 'listed', String);
      return eventually(`${host} is reached by its address`, async () =>
        assert.match(await read(), outcome),
      ).finally(() => provider.close());
    };
    await expectFrom('etcd.test.svc', /^listed$/);
    await expectFrom('other.test.svc', /other\.test\.svc\. is not in the cert's altnames/);
    assert.ok(lookup.mock.callCount() > 0);
    const readAsLauncher = (host: string) =>
      openRecords({ kind: 'etcd', endpoints: [`https://${host}:${port}`], prefix: '/dns/' }, dir, {
        [host]: '127.0.0.1',
      }).read('epoch', { timeoutMs: 20_000, signal: test.signal });
    assert.match((await readAsLauncher('etcd.test.svc')) ?? '', /epoch/);
    await assert.rejects(readAsLauncher('other.test.svc'), /not in the cert's altnames/);
  });
});
