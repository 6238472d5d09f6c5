/** Adds a space that expires, and a disk space whose join can be interrupted, to the application of the soak tests. */
import { existsSync, rmSync, statSync } from 'node:fs';
import path from 'node:path';
import { runCluster } from '@tonearm/runtime';
import { defineRole } from '@tonearm/runtime/role';
import { rowsApplication } from '../../soak/fixtures/rows.ts';

const KILL_AT_BYTES = 2 ** 20;
const workdir = process.env['TONEARM_WORKDIR'] ?? '';

// The process watches its own join, because a test that polls from outside can miss it on a busy machine.
if (existsSync(`${workdir}.kill-in-join`)) {
  setInterval(() => {
    const rows = statSync(path.join(workdir, 'disk-rows/checked.mdb'), { throwIfNoEntry: false });
    if (!existsSync(path.join(workdir, 'join.json')) || (rows?.size ?? 0) < KILL_AT_BYTES) return;
    rmSync(`${workdir}.kill-in-join`);
    process.kill(process.pid, 'SIGKILL');
  }, 1).unref();
}

const id = { name: 'id', type: 'unsigned' } as const;
const primary = { name: 'primary', parts: ['id'] };

const spaces = defineRole({
  name: 'spaces',
  dependencies: ['soak.rows', 'expiration'],
  async applyConfig(context, _config, { isLeader }) {
    if (!isLeader) return;
    await context.createSpace({
      name: 'session',
      format: [id, { name: 'expires_at', type: 'unsigned' }],
      indexes: [primary],
    });
    await context.createSpace({
      name: 'document',
      engine: 'disk',
      format: [id, { name: 'title', type: 'string' }, { name: 'text', type: 'string' }],
      indexes: [primary, { name: 'title', parts: ['title'] }],
    });
  },
});

const rows = rowsApplication();
await runCluster({ ...rows, roles: [...rows.roles, spaces] });
