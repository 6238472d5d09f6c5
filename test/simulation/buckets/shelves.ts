/**
 * A workload that inserts, updates and deletes rows while their bucket is copied. Each bucket has a shelf of items, and
 * each item has a slot in a unique index. One more row lists the items and numbers the changes, so that every call can
 * tell whether its bucket has arrived exactly as it was left.
 */
import type { Clock } from '../../../runtime/src/foundation/clock.ts';
import { ClusterError } from '../../../runtime/src/foundation/errors.ts';
import { defineRole } from '../../../runtime/src/roles/api/define-role.ts';
import type { AtomicRows } from '../../../runtime/src/roles/api/role-context.ts';
import type { SeededRandom } from '../../../runtime/src/testing/seeded-random.ts';
import type { BankRouter } from '../../bank/bank-clients.ts';

export const SHELVES = 'app.roles.shelves';
const ITEMS = 6;
const SLOTS = 8;

interface Change {
  readonly item: number;
  /** The item is put into this slot, and trades places with any item that is there. With null, it is deleted. */
  readonly slot: number | null;
}

interface Changed {
  readonly number: number;
  readonly fault: string | null;
}

const id = { name: 'id', type: 'unsigned' } as const;
const bucketId = { name: 'bucket_id', type: 'unsigned' } as const;
const indexes = [
  { name: 'pk', parts: ['id'] },
  { name: 'bucket_id', parts: ['bucket_id'], unique: false },
] as const;

export const shelvesRole = defineRole({
  name: SHELVES,
  async applyConfig(context, _config, { isLeader }) {
    if (!isLeader) return;
    await context.createSpace({
      name: 'items',
      format: [id, bucketId, { name: 'slot', type: 'unsigned' }],
      indexes: [...indexes, { name: 'slot', parts: ['bucket_id', 'slot'] }],
    });
    await context.createSpace({
      name: 'shelves',
      format: [
        id,
        bucketId,
        { name: 'number', type: 'unsigned' },
        { name: 'list', type: 'string' },
      ],
      indexes,
    });
  },
  rpc: {
    change: (context, bucket: number, change: Change) =>
      context.atomic((rows): Changed => {
        const { number: before = 0, list = '' } = rows.get('shelves', [bucket]) ?? {};
        const found = listOf(rows, bucket);
        apply(rows, bucket, change);
        const number = Number(before) + 1;
        const shelf = { id: bucket, bucket_id: bucket, number, list: listOf(rows, bucket) };
        rows.replace('shelves', shelf);
        return { number, fault: found === list ? null : `"${found}", not "${String(list)}"` };
      }),
  },
});

function apply(rows: AtomicRows, bucket: number, { item, slot }: Change): void {
  const key = bucket * ITEMS + item;
  const own = rows.get('items', [key]);
  const other = slot === null ? own : rows.get('items', [bucket, slot], 'slot');
  if (other !== undefined) rows.delete('items', [other['id']]);
  if (slot === null) return;
  rows.replace('items', { id: key, bucket_id: bucket, slot });
  if (own !== undefined && other !== undefined && other['id'] !== key)
    rows.insert('items', { ...other, slot: own['slot'] });
}

function listOf(rows: AtomicRows, bucket: number): string {
  const items = rows.select('items', { index: 'bucket_id', key: [bucket], limit: 2 * ITEMS });
  return items.map((row) => `${String(row['id'])}@${String(row['slot'])}`).join(' ');
}

export interface ShelfClientsOptions {
  readonly clock: Clock;
  readonly bucketCount: number;
  readonly violate: (message: string) => void;
}

export class ShelfClients {
  readonly #options: ShelfClientsOptions;
  /** The number of each bucket's last acknowledged change. */
  readonly #acknowledged = new Map<number, number>();

  constructor(options: ShelfClientsOptions) {
    this.#options = options;
  }

  async run(router: BankRouter, random: SeededRandom, signal: AbortSignal): Promise<void> {
    const { clock, bucketCount } = this.#options;
    while (!signal.aborted) {
      await clock.sleep(random.fraction() * 10);
      const slot = random.chance(0.2) ? null : random.integer(SLOTS);
      const change = { item: random.integer(ITEMS), slot };
      await this.#change(router, 1 + random.integer(bucketCount), change);
    }
  }

  /** Checks every shelf. It must run after the faults have ended. */
  async checkAll(router: BankRouter): Promise<void> {
    const { bucketCount, violate } = this.#options;
    for (let bucket = 1; bucket <= bucketCount; bucket++) {
      if (!(await this.#change(router, bucket, { item: 0, slot: 0 })))
        violate(`in the end shelf ${bucket} cannot be changed`);
    }
  }

  async #change(router: BankRouter, bucket: number, change: Change): Promise<boolean> {
    const { violate } = this.#options;
    const least = this.#acknowledged.get(bucket) ?? 0;
    try {
      const { number, fault } = (await router.call('write', 'change', [bucket, change])) as Changed;
      if (fault !== null) violate(`shelf ${bucket} has ${fault}`);
      if (number <= least) violate(`shelf ${bucket} has lost its changes ${number} to ${least}`);
      this.#acknowledged.set(bucket, Math.max(number, this.#acknowledged.get(bucket) ?? 0));
      return true;
    } catch (error) {
      const isExpected =
        error instanceof ClusterError &&
        ['NO_LEADER', 'BUCKET_MOVING', 'OVERLOADED', 'OUTCOME_UNKNOWN'].includes(error.code);
      if (isExpected) return false;
      throw error;
    }
  }
}
