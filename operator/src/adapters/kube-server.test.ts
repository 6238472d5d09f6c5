import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, describe, it } from 'node:test';
import { defaultSource, openKubeServer } from './kube-server.ts';

describe('the credentials of a pod', () => {
  const directory = mkdtempSync(path.join(tmpdir(), 'tonearm-account-'));
  after(() => rmSync(directory, { recursive: true }));
  writeFileSync(path.join(directory, 'token'), 'first\n');
  writeFileSync(path.join(directory, 'ca.crt'), 'authority');
  const pod = { HOME: directory, KUBERNETES_SERVICE_HOST: '::1', KUBERNETES_SERVICE_PORT: '6443' };

  it('are read again for each use, because the kubelet replaces the token', async () => {
    const server = await openKubeServer(defaultSource(pod, directory));
    assert.equal(server.url, 'https://[::1]:6443');
    writeFileSync(path.join(directory, 'token'), 'second\n');
    const options = {};
    await server.authorize(options);
    assert.deepEqual(options, { ca: 'authority', headers: { authorization: 'Bearer second' } });
  });

  it('give way to a kubeconfig, and are not used outside a pod', () => {
    assert.deepEqual(defaultSource({ ...pod, KUBECONFIG: 'a' }, directory), { kind: 'default' });
    assert.deepEqual(defaultSource({ HOME: directory }, directory), { kind: 'default' });
    assert.deepEqual(defaultSource(pod, path.join(directory, 'none')), { kind: 'default' });
  });
});
