import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { eventPageSchema } from '../contract/admin/events.ts';
import {
  BACKUP_SECTION,
  backupJobSchema,
  backupOverviewSchema,
} from '../contract/recovery/backup.ts';
import { defineRole } from '../roles/api/index.ts';
import { type StartedInstance, startInstance } from '../testing/start-instance.ts';
import { failedBackups } from './core/backup-events.ts';

const notes = defineRole({
  name: 'notes',
  dependencies: ['vshard-storage'],
  async applyConfig(context, _config, { isLeader }) {
    if (!isLeader) return;
    await context.createSpace({
      name: 'note',
      format: [{ name: 'id', type: 'unsigned' }],
      indexes: [{ name: 'primary', parts: ['id'] }],
    });
    for (const id of [1, 2, 3]) await context.space('note').replace({ id });
  },
});

describe('the backup routes', () => {
  const folder = mkdtempSync(path.join(tmpdir(), 'tonearm-backups-'));
  const destination = { kind: 'directory', path: path.join(folder, 'backups') };
  let instance: StartedInstance;
  before(async () => {
    instance = await startInstance({ roles: [notes] });
  });
  after(async () => {
    await instance[Symbol.asyncDispose]();
    rmSync(folder, { recursive: true });
  });

  async function backUp(body: object) {
    let job = backupJobSchema.parse((await instance.request('POST', '/admin/backups', body)).body);
    while (job.state === 'running') {
      await delay(20);
      job = backupJobSchema.parse((await instance.request('GET', `/admin/backups/${job.id}`)).body);
    }
    return job;
  }

  it('take one backup for each ID, count its rows, and list the last destination', async () => {
    const first = await backUp({ destination });
    assert.deepEqual([first.state, first.rows], ['complete', 3]);
    assert.deepEqual(await backUp({ destination, id: first.id }), first);
    const { backups } = backupOverviewSchema.parse(
      (await instance.request('GET', '/admin/backups')).body,
    );
    assert.deepEqual(
      backups.map(({ id }) => id),
      [first.id],
    );
  });

  it('name a destination that cannot be written', async () => {
    const file = path.join(folder, 'file');
    writeFileSync(file, '');
    const { id, state, error } = await backUp({ destination: { kind: 'directory', path: file } });
    assert.equal(state, 'failed');
    assert.match(error ?? '', new RegExp(`^${file}/\\S+ cannot be written`));
    const { failed } = backupOverviewSchema.parse(
      (await instance.request('GET', '/admin/backups')).body,
    );
    assert.deepEqual(failed, [{ id, error }]);
    const { events } = eventPageSchema.parse(
      (await instance.request('GET', '/admin/events?kind=backup')).body,
    );
    assert.deepEqual(
      events.map(({ kind, level }) => `${kind} ${level}`),
      ['backup.failed warning', 'backup.finished info'],
    );
    assert.deepEqual(failedBackups(events.slice(0, 1), [], []), failed);
  });

  it('reject bad input with the name of the field', async () => {
    const relative = { destination: { kind: 'directory', path: 'backups' } };
    const cases = [
      ['POST', '/admin/backups', {}, /no backup destination/],
      ['POST', '/admin/backups', relative, /destination.path.*absolute/],
      ['POST', '/admin/backups', { destination, id: '../other' }, /id.*must be a backup ID/],
      ['PATCH', '/admin/config', { sections: { [BACKUP_SECTION]: relative } }, /destination.path/],
      [
        'POST',
        '/admin/restore/plan',
        { source: { destination }, target: {} },
        /already has a config or data/,
      ],
    ] as const;
    for (const [method, url, body, message] of cases) {
      const answer = await instance.request(method, url, body);
      assert.ok(answer.status >= 400 && answer.status < 500, url);
      assert.match(JSON.stringify(answer.body), message);
    }
  });
});
