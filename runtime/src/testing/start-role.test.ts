import assert from 'node:assert/strict';
import { createServer } from 'node:net';
import { describe, it } from 'node:test';
import { defineRole, mutation } from '../roles/api/index.ts';
import { eventually } from '../test-doubles/wait-until.ts';
import { freePorts } from './free-ports.ts';
import { startRole } from './start-role.ts';

/** Waits until nothing but the test's own work keeps the process alive. */
const nothingIsOpen = (): Promise<void> =>
  eventually('every port is closed', () =>
    assert.deepEqual(
      process.getActiveResourcesInfo().filter((kind) => /TCP|UDP/.test(kind)),
      [],
    ),
  );

describe('a startRole that rejects', () => {
  it('leaves nothing open after an invalid definition', async () => {
    const run = (async () => 1) as unknown as () => number;
    const role = defineRole({ name: 'app', functions: { one: mutation({ by: () => 'a', run }) } });
    await assert.rejects(startRole(role), /async/);
    await nothingIsOpen();
  });

  it('leaves nothing open after a port was in use', async () => {
    const [port = 0] = await freePorts(1);
    const taken = createServer().listen(port, '127.0.0.1').unref();
    for (const options of [{ http_port: port }, { advertise_uri: `127.0.0.1:${port}` }])
      await assert.rejects(startRole(defineRole({ name: 'app' }), { options }), /in use/);
    taken.close();
    await nothingIsOpen();
  });
});
