/** Kills a whole cluster under load, and takes from each WAL what was not synced. `POWER_CUT_ROWS` sets its size. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { existsSync, globSync, readFileSync, truncateSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { it } from 'node:test';
import { connect } from '@tonearm/runtime/client';
import { readBootId } from '@tonearm/runtime/internal/host';
import { employees } from '../../examples/employees/roles/employee-space.ts';
import { SHORT_LEASE_SECONDS } from '../support/clusters/first-config.ts';
import { LocalCluster } from '../support/clusters/local-cluster.ts';
import { COOKIE, type LocalInstance } from '../support/clusters/local-instance.ts';
import { eventually } from '../support/wait-until.ts';
import { replaceIn } from './fixtures/releases/pack.ts';

const ROWS = Number(process.env['POWER_CUT_ROWS'] ?? 2000);
const WRITERS = Math.max(32, ROWS / 2000);
const TRACKER = path.join(import.meta.dirname, 'fixtures/track-syncs.ts');

/** Also makes the files name an earlier boot of the machine. */
function loseUnsynced({ workdir }: LocalInstance): void {
  for (const segment of globSync(path.join(workdir, '**/log/*.xlog'))) {
    const record = `${segment}.synced`;
    truncateSync(segment, existsSync(record) ? Number(readFileSync(record, 'utf8')) : 0);
  }
  const boots = new Map([[readBootId(), randomUUID()]]);
  for (const file of globSync(path.join(workdir, '**/{instance.json,promised.json}*')))
    writeFileSync(file, replaceIn(readFileSync(file), boots));
}

it('keeps every acknowledged write of two replica sets, and comes back without an issue', async () => {
  await using cluster = await LocalCluster.start({
    provider: 'stateboard',
    storages: [2, 2],
    fencingTtlSeconds: SHORT_LEASE_SECONDS,
    environment: { NODE_OPTIONS: `--import=${TRACKER}` },
  });
  const settled = () => Promise.all([cluster.settled(0), cluster.settled(1)]);
  await settled();
  const login = { addresses: `127.0.0.1:${cluster.router.port}`, password: COOKIE };
  const acknowledged = new Set<string>();
  {
    await using client = await connect(login);
    const staff = client.space(employees);
    const enough = Promise.withResolvers<undefined>();
    let [next, isOn] = [0, true];
    const write = async (): Promise<void> => {
      while (isOn) {
        const row = {
          employee_id: `e${next++}`,
          name: '',
          department: '',
          position: '',
          salary: 0,
        };
        await staff.insert(row, { timeoutMs: 2000 }).then(
          () => acknowledged.add(row.employee_id),
          () => undefined,
        );
        if (acknowledged.size >= ROWS) enough.resolve(undefined);
      }
    };
    const writers = Promise.all(Array.from({ length: WRITERS }, write));
    await enough.promise;
    await Promise.all(cluster.instances.map((instance) => instance.crash()));
    isOn = false;
    await writers;
  }
  for (const instance of cluster.instances) loseUnsynced(instance);
  for (const instance of cluster.instances) instance.start();
  await cluster.ready();
  await settled();

  await using client = await connect(login);
  for await (const { employee_id } of client.space(employees).pairs([], { mode: 'write' }))
    acknowledged.delete(employee_id);
  assert.equal(acknowledged.size, 0, 'Acknowledged rows are missing.');
  for (const instance of cluster.instances)
    await eventually(`${instance.name} has no issue`, async () =>
      assert.deepEqual((await instance.status()).issues, []),
    );
});
