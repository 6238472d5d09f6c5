import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { describe, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { HttpPeers } from './adapters/http-peers.ts';
import { NameCache } from './adapters/name-cache.ts';
import { UdpDatagrams } from './adapters/udp-datagrams.ts';
import { PodAddresses } from './pod-addresses.ts';

describe('the addresses that the operator reports', () => {
  it('replace DNS for a minute after they change, however often they are repeated', async () => {
    let nowMs = 0;
    const pods = new PodAddresses(() => nowMs);
    let inDns = '127.0.0.1';
    const names = new NameCache({ pods, resolve: async () => [{ address: inDns, family: 4 }] });
    const found = async (): Promise<string | undefined> =>
      (await names.addresses('peer'))[0]?.address;
    assert.equal(await found(), '127.0.0.1');
    pods.report({ peer: '127.0.0.2' });
    assert.equal(await found(), '127.0.0.2');
    nowMs = 59_000;
    pods.report({ peer: '127.0.0.2' });
    assert.equal(await found(), '127.0.0.2');
    nowMs = 60_000;
    inDns = '127.0.0.3';
    assert.equal(await found(), '127.0.0.3');
    pods.report({ peer: '127.0.0.4' });
    assert.equal(await found(), '127.0.0.4');
    pods.report({});
    assert.equal(await found(), '127.0.0.3');
  });

  it('stand in for DNS that fails or hangs, unless it has returned a newer one', async () => {
    let nowMs = 0;
    const pods = new PodAddresses(() => nowMs);
    const found = async (resolve: () => Promise<{ address: string; family: number }[]>) => {
      const asked = new NameCache({ pods, resolve, patienceMs: 1 }).addresses('peer');
      // The cache's own timer does not keep the process alive.
      await sleep(2);
      return (await asked)[0]?.address;
    };
    pods.report({ peer: '127.0.0.2' });
    nowMs = 60_000;
    assert.equal(await found(() => Promise.reject(new Error('EAI_AGAIN'))), '127.0.0.2');
    assert.equal(await found(async () => [{ address: '127.0.0.3', family: 4 }]), '127.0.0.3');
    assert.equal(await found(() => new Promise(() => undefined)), '127.0.0.3');
  });

  it('carry a call to a name that DNS does not know', async (t) => {
    const server = createServer((socket) => {
      socket.on('error', () => undefined);
      socket.once('data', () => socket.end('HTTP/1.1 401 -\r\ncontent-length: 0\r\n\r\n'));
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const pods = new PodAddresses(() => 0);
    const peers = new HttpPeers({ authorization: '', connectTimeoutMs: 20_000, pods });
    t.after(() => peers.close().then(() => server.close()));
    pods.report({ 'peer.invalid': '127.0.0.1' });
    const address = `peer.invalid:${(server.address() as AddressInfo).port}`;
    await assert.rejects(peers.call(address, 'any', {}, { timeoutMs: 20_000 }), {
      code: 'UNAUTHORIZED',
    });
  });

  it('carry gossip to a name that DNS does not know', async (t) => {
    const pods = new PodAddresses(() => 0);
    const sender = await UdpDatagrams.bind({ host: '127.0.0.1', port: 0, pods });
    const receiver = await UdpDatagrams.bind({ host: '127.0.0.1', port: 0 });
    t.after(() => Promise.all([sender.close(), receiver.close()]));
    const received = new Promise<Uint8Array>((resolve) => receiver.onDatagram(resolve));
    pods.report({ 'peer.invalid': '127.0.0.1' });
    await sender.send(`peer.invalid:${receiver.port}`, Uint8Array.of(7));
    assert.deepEqual(await received, Uint8Array.of(7));
  });
});
