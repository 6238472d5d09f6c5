/** Tests that the current code opens everything that earlier releases stored. */
import assert from 'node:assert/strict';
import { globSync } from 'node:fs';
import path from 'node:path';
import { describe, it } from 'node:test';
import { Shop } from '../../local/fixtures/releases/shop.ts';
import { rows, spaces } from '../../local/fixtures/stored-formats/rows.ts';
import { unpack } from '../../support/packed-folder.ts';
import { startRecorded } from '../releases/recorded-ports.ts';

const fixtures = path.join(import.meta.dirname, '../../local/fixtures/stored-formats');

describe('the state of an earlier release', () => {
  for (const archive of globSync('format-*.json.br', { cwd: fixtures })) {
    it(`${archive}: has every row in its bucket, keeps its config, and accepts writes`, async () => {
      await using shop = new Shop('formats');
      unpack(path.join(fixtures, archive), shop.state);
      await startRecorded(shop, '-f', path.join(fixtures, 'cluster.yaml'), '--app', fixtures);
      const client = await shop.connect();

      const fields = ['id', 'key', 'group', 'value'] as const;
      for (const definition of spaces) {
        const space = client.space(definition);
        for (const row of rows) {
          const key = definition.engine === 'disk' ? row.id : row.key;
          assert.deepEqual(await space.get(key, { fields }), row);
        }
        assert.equal(await space.count([['=', 'group', 'group 1']]), rows.length / 4);
        await space.insert({ id: 1000, key: 'new', group: 'new', value: 1 });
        assert.equal(await space.len(), rows.length + 1);
      }
      const { sections } = (await shop.admin('cluster-config')) as {
        sections: Record<string, unknown>;
      };
      assert.deepEqual(sections['greeting'], { city: 'Köln' });
    });
  }
});
