import assert from 'node:assert/strict';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { LocalPorts } from './local-ports.ts';

function folder(test: TestContext): string {
  const made = mkdtempSync(path.join(tmpdir(), 'tonearm-ports-'));
  test.after(() => rmSync(made, { recursive: true }));
  return made;
}

async function listen(test: TestContext, port: number): Promise<Server> {
  const server = createServer();
  test.after(() => server.close());
  server.listen(port, '127.0.0.1');
  await once(server, 'listening');
  return server;
}

describe('LocalPorts', () => {
  it('gives an owner the same port after a restart, and never gives one port to two owners', async (test) => {
    const directory = folder(test);
    const before = LocalPorts.open(directory);
    const given = await Promise.all(['a', 'b', 'c'].map((owner) => before.claim(owner)));
    assert.equal(new Set(given).size, 3);
    const after = LocalPorts.open(directory);
    const again = await Promise.all(['a', 'b', 'c'].map((owner) => after.claim(owner)));
    assert.deepEqual(again, given);
  });

  it('gives an owner a new port if its own is taken, and remembers it', async (test) => {
    const directory = folder(test);
    const port = await LocalPorts.open(directory).claim('a');
    const server = await listen(test, port);
    const moved = await LocalPorts.open(directory).claim('a');
    assert.notEqual(moved, port);
    await new Promise((resolve) => server.close(resolve));
    assert.equal(await LocalPorts.open(directory).claim('a'), moved);
  });

  it('gives an owner a new port if its own is taken for UDP', async (test) => {
    const directory = folder(test);
    const port = await LocalPorts.open(directory).claim('a');
    const socket = createSocket('udp4');
    test.after(() => socket.close());
    socket.bind(port, '127.0.0.1');
    await once(socket, 'listening');
    assert.notEqual(await LocalPorts.open(directory).claim('a'), port);
  });

  it('does not give out the unbound port of another running cluster', async (test) => {
    const directory = folder(test);
    // Both have the same directory and know no ports yet, so they begin their search at the same number.
    const both = [LocalPorts.open(directory), LocalPorts.open(directory)];
    const given = new Set<number>();
    for (const owner of ['a', 'b']) for (const ports of both) given.add(await ports.claim(owner));
    for (const ports of both) ports.close();
    assert.equal(given.size, 4);
  });

  it('names the file that it cannot read', (test) => {
    const directory = folder(test);
    const file = path.join(directory, 'ports.json');
    writeFileSync(file, '');
    assert.throws(
      () => LocalPorts.open(directory),
      ({ message }: Error) => message.startsWith(`${file} cannot be read (`),
    );
  });

  it('waits for a permanent port that a killed process is about to release', async (test) => {
    const directory = folder(test);
    const port = await LocalPorts.open(directory).claimForLife('a');
    const server = await listen(test, port);
    const claimed = LocalPorts.open(directory).claimForLife('a');
    // This unrelated claim only lets time pass. Meanwhile `claimForLife('a')` finds its port in use, and has to retry.
    await LocalPorts.open(directory).claim('b');
    server.close();
    assert.equal(await claimed, port);
  });
});
