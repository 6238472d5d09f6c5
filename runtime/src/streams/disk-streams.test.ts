/** A stream of a disk space, on a real instance in this process. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { connect } from '../client/connect.ts';
import { defineRole } from '../roles/api/define-role.ts';
import { stream } from '../roles/api/define-stream.ts';
import { defineSpace } from '../roles/api/spaces/define-space.ts';
import { startInstance } from '../testing/start-instance.ts';

it('a stream of a disk space has its changes with their old rows, and can copy it', async () => {
  const items = defineSpace({
    name: 'item',
    engine: 'disk',
    fields: { id: 'unsigned', text: 'string' },
    primaryKey: ['id'],
    shardingKey: ['id'],
  });
  const seen: string[] = [];
  const feed = stream({
    name: 'feed',
    spaces: [items],
    run(_context, events) {
      for (const { operation, before, after } of events)
        if (operation !== 'clear')
          seen.push(`${operation} ${before?.text ?? '-'} ${after?.text ?? '-'}`);
    },
  });
  const app = defineRole({
    name: 'app',
    dependencies: ['crud-storage'],
    spaces: [items],
    streams: [feed],
  });
  await using instance = await startInstance({ roles: [app] });
  const { addresses, password } = instance;
  await using client = await connect({ addresses, password, timeoutMs: 60_000 });
  await instance.runDueJobs();
  await client.space(items).insert({ id: 1, text: 'a' });
  await client.space(items).delete(1);
  await client.space(items).insert({ id: 1, text: 'b' });
  await client.space(items).replace({ id: 1, text: 'c' });
  await instance.runDueJobs();
  assert.deepEqual(seen.splice(0), ['insert - a', 'delete a -', 'insert - b', 'update b c']);
  assert.equal((await instance.request('DELETE', '/admin/streams/feed')).status, 200);
  await instance.runDueJobs();
  assert.deepEqual(seen, ['snapshot - c']);
});
