/** Tests which instance a command targets in a folder that has an `instances.yml`. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { it } from 'node:test';
import { startInstance } from '@tonearm/runtime/testing';
import { findTarget } from '../../cli/src/connection/admin-target.ts';
import { statusOf } from '../../cli/src/connection/process-status.ts';
import { openConsole } from '../../cli/src/console.ts';
import { stopInstances } from '../../cli/src/hosts/lifecycle.ts';

it('uses a local socket by default, and the network only when the application is named', async (context) => {
  const folder = mkdtempSync(path.join(tmpdir(), 'tonearm-target-'));
  const before = process.cwd();
  process.chdir(folder);
  context.after(() => {
    process.chdir(before);
    rmSync(folder, { recursive: true });
  });
  const socket = path.join(folder, 'tmp/run/shop.one.control');
  await using instance = await startInstance({ roles: [], options: { console_sock: socket } });
  const { name } = (await instance.request('GET', '/admin/status')).body as { name: string };
  const options = {
    alias: name,
    advertise_uri: instance.addresses,
    http_port: new URL(instance.url).port,
  };
  writeFileSync(
    'instances.yml',
    JSON.stringify({ 'shop.one': { ...options, cluster_cookie: instance.password } }),
  );
  const state = '.tonearm';

  const local = await findTarget({ state }, {});
  assert.deepEqual([local.url.startsWith('unix:'), (await statusOf(local))?.name], [true, name]);
  await assert.rejects(findTarget({ state: 'other' }, {}), /is not running in other/);
  await assert.rejects(findTarget({ state, avoid: ['one'] }, {}), /needs another running instance/);
  await assert.rejects(
    stopInstances([], { output: 'table', timeout: 1 }, openConsole()),
    /stop it with its service manager/,
  );

  rmSync(socket);
  await assert.rejects(findTarget({ state }, {}), /no instance of shop runs here/);
  assert.equal((await findTarget({ state, name: 'shop' }, {})).url, instance.url);
  writeFileSync('wrong', 'another-cookie');
  await assert.rejects(
    findTarget({ state, name: 'shop', cookieFile: 'wrong' }, {}),
    /UNAUTHORIZED/,
  );
});
