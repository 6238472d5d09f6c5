/** Checks that a restored cluster has the rows, the config and the user that the backup tests write. */
import assert from 'node:assert/strict';
import type { Shop } from '../../../local/fixtures/releases/shop.ts';
import { rows, spaces } from '../../../local/fixtures/stored-formats/rows.ts';

const fields = ['id', 'key', 'group', 'value'] as const;

export async function assertRestored(
  shop: Pick<Shop, 'connect' | 'admin' | 'served'>,
): Promise<void> {
  const client = await shop.connect();
  for (const definition of spaces) {
    const space = client.space(definition);
    for (const row of rows) {
      assert.deepEqual(
        await space.get(definition.engine === 'disk' ? row.id : row.key, { fields }),
        row,
      );
    }
    await space.insert({ id: 1000, key: 'new', group: 'new', value: 1 });
    assert.equal(await space.len(), rows.length + 1);
  }
  const { sections } = (await shop.admin('cluster-config')) as {
    sections: Record<string, unknown>;
  };
  assert.deepEqual(sections['greeting'], { city: 'Köln' });
  const headers = { authorization: `Basic ${btoa('ann:a long password')}` };
  assert.equal((await fetch(`${await shop.served()}/admin/backups`, { headers })).status, 200);
}
