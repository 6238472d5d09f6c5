/**
 * Pages through the path index and the multikey index of `parcels`, and keeps the cursors while a test changes the
 * cluster. The rows never change, so every page is known in advance.
 */
import assert from 'node:assert/strict';
import type { Client } from '@tonearm/runtime/client';
import type { ConditionOf } from '@tonearm/runtime/role';
import { parcels } from '../../local/fixtures/parcels.ts';

const PAGE_ROWS = 7;
const CITIES = ['Bern', 'Lima', 'Oslo', 'Rome'];

/** Some rows have no tags, and some have one twice. */
const ROWS = Array.from({ length: 60 }, (_, id) => ({
  id,
  address: { city: CITIES[(id * 3) % CITIES.length]! },
  tags: [id % 7, id % 5, id % 3].slice(0, id % 4).map((number) => `t${number}`),
}));

interface Listing {
  readonly conditions: readonly ConditionOf<typeof parcels>[];
  readonly order: 'asc' | 'desc';
  /** The index keys of a row that match the conditions. */
  readonly keys: (row: (typeof ROWS)[number]) => readonly string[];
}

const SOME_TAGS = ['t4', 't0', 't2', 't0'];
const SOME_IDS = ROWS.map(({ id }) => id).filter((id) => id % 3 !== 0);
const LISTINGS: readonly Listing[] = [
  {
    conditions: [['>', 'address.city', 'Bern']],
    order: 'asc',
    keys: ({ address }) => [address.city].filter((city) => city > 'Bern'),
  },
  {
    conditions: [['>=', 'tags[*]', 't1']],
    order: 'asc',
    keys: ({ tags }) => tags.filter((tag) => tag >= 't1'),
  },
  {
    conditions: [['in', 'tag', SOME_TAGS]],
    order: 'desc',
    keys: ({ tags }) => tags.filter((tag) => SOME_TAGS.includes(tag)),
  },
  {
    conditions: [
      ['in', 'id', SOME_IDS],
      ['!=', 'address.city', 'Oslo'],
    ],
    order: 'desc',
    keys: ({ id, address }) => (SOME_IDS.includes(id) && address.city !== 'Oslo' ? [''] : []),
  },
];

function expectedIds({ keys, order }: Listing): readonly number[] {
  const entries = ROWS.flatMap((row) => keys(row).map((key) => ({ key, id: row.id })));
  entries.sort((a, b) => a.key.localeCompare(b.key) || a.id - b.id);
  return [...new Set((order === 'desc' ? entries.toReversed() : entries).map(({ id }) => id))];
}

export async function insertParcels(client: Client, timeoutMs: number): Promise<void> {
  assert.deepEqual((await client.space(parcels).insertMany(ROWS, { timeoutMs })).errors, []);
}

export class ParcelPages {
  readonly #cursors = new Map<Listing, { readonly after: string; readonly read: number }>();

  /** Checks each listing's count and rows, and the page after the one that the previous call read. */
  async checkNext(client: Client, timeoutMs: number): Promise<void> {
    const space = client.space(parcels);
    for (const listing of LISTINGS) {
      const { conditions, order } = listing;
      const { after = null, read = 0 } = this.#cursors.get(listing) ?? {};
      const options = { timeoutMs, mode: 'write' } as const;
      const paging = { order, after, first: PAGE_ROWS };
      const { rows, next } = await space.page(conditions, { ...options, ...paging });
      const all = await space.select(conditions, { ...options, order });
      const count = await space.count(conditions, options);
      const ids = expectedIds(listing);
      const end = read + PAGE_ROWS;
      assert.deepEqual(
        { conditions, page: rows, isLast: next === null, all: all.map(({ id }) => id), count },
        {
          conditions,
          page: ids.slice(read, end).map((id) => ROWS[id]),
          isLast: end >= ids.length,
          all: ids,
          count: ids.length,
        },
      );
      if (next === null) this.#cursors.delete(listing);
      else this.#cursors.set(listing, { after: next, read: end });
    }
  }
}
