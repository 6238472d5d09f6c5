/**
 * A test workload that models a bank. Each bucket holds a few accounts, and payments stay within a bucket, so its total
 * is constant. Each account also points to the next one of its bucket, forming a ring. From the total and the ring, a
 * reader can tell whether it saw exactly the rows of one bucket.
 */

import { type AnyRole, defineRole } from '@tonearm/runtime/role';
import type { Clock } from '../../runtime/src/foundation/clock.ts';
import type { RoleContext, SpaceRow } from '../../runtime/src/roles/api/role-context.ts';
import type { Reader } from '../../runtime/src/storage/core/engine.ts';

/** The name of the bank's role. */
export const BANK = 'app.roles.storage';
export const ACCOUNTS = 4;
const MONEY = 100;
const ALL = Number.POSITIVE_INFINITY;

export interface BankOptions {
  readonly clock: Clock;
  /** Creates the instance's buckets. It is needed only in setups where no other role creates them. */
  readonly createBuckets?: () => Promise<void>;
}

const bucketId = { name: 'bucket_id', type: 'unsigned' } as const;
const ofBucket = { name: 'bucket_id', parts: ['bucket_id'], unique: false } as const;

export function bankRole({ clock, createBuckets }: BankOptions): AnyRole {
  return defineRole({
    name: BANK,
    async applyConfig(context, _config, { isLeader }) {
      if (!isLeader) return;
      await context.createSpace({
        name: 'accounts',
        format: [
          ...[{ name: 'id', type: 'unsigned' } as const, bucketId],
          ...(['money', 'next'] as const).map((name) => ({ name, type: 'integer' }) as const),
        ],
        indexes: [{ name: 'pk', parts: ['id'] }, ofBucket],
      });
      await context.createSpace({
        name: 'notes',
        format: [{ name: 'id', type: 'string' }, bucketId, { name: 'value', type: 'unsigned' }],
        indexes: [{ name: 'pk', parts: ['id'] }, ofBucket],
      });
      await createBuckets?.();
    },
    rpc: {
      open: (context, bucket: number) =>
        context.atomic((rows) => {
          for (let index = 0; index < ACCOUNTS; index++) {
            const next = accountOf(bucket, index + 1);
            const account = { id: accountOf(bucket, index), bucket_id: bucket, money: MONEY, next };
            rows.replace('accounts', account);
          }
        }),
      /**
       * Moves money between two accounts. It can wait before writing, which gives the rebalancer a chance to move the
       * bucket in the middle of the call. The cluster must prevent that.
       */
      pay: async (context, bucket: number, { from, to, money, afterMs }: Payment) => {
        await clock.sleep(afterMs);
        await context.atomic((rows) => {
          rows.update('accounts', [accountOf(bucket, from)], [['-', 'money', money]]);
          rows.update('accounts', [accountOf(bucket, to)], [['+', 'money', money]]);
        });
      },
      /** Reorders the bucket's accounts, which point to each other in a ring, by swapping two neighbours. */
      turn: (context, bucket: number, index: number) =>
        context.atomic((rows) => {
          const next = (id: number): number => rows.get('accounts', [id])?.['next'] as number;
          const first = accountOf(bucket, index);
          const second = next(first);
          const third = next(second);
          const fourth = next(third);
          for (const [id, to] of [
            [first, third],
            [third, second],
            [second, fourth],
          ] as const) {
            rows.update('accounts', [id], [['=', 'next', to]]);
          }
        }),
      note: (context, bucket: number, id: string, value: number) =>
        context.space('notes').replace({ id, bucket_id: bucket, value }),
      /** Reads the accounts twice with a pause in between. They must be consistent both times. */
      audit: async (context, bucket: number, pauseMs: number) => {
        const before = await accountsIn(context, bucket);
        await clock.sleep(pauseMs);
        return [
          ...faultsOf(bucket, before),
          ...faultsOf(bucket, await accountsIn(context, bucket)),
        ];
      },
      read: async (context, _bucket: number, id: string) =>
        (await context.space('notes').get([id]))?.['value'] ?? 0,
      total: (context) => context.space('accounts').select({ limit: ALL }).then(totalOf),
    },
  });
}

export interface Payment {
  readonly from: number;
  readonly to: number;
  readonly money: number;
  readonly afterMs: number;
}

export interface Total {
  readonly accounts: number;
  readonly money: number;
}

/** Returns the number of accounts and the amount of money that `buckets` buckets must hold together. */
export function totalOfBuckets(buckets: number): Total {
  return { accounts: buckets * ACCOUNTS, money: buckets * ACCOUNTS * MONEY };
}

/** Returns the inconsistencies in the accounts of one bucket. */
export function faultsIn(reader: Reader, bucket: number): readonly string[] {
  const rows = reader.select('accounts', [bucket], { index: 'bucket_id', limit: ALL });
  return faultsOf(
    bucket,
    rows.map(([id, , money, next]) => ({ id, money, next })),
  );
}

function accountOf(bucket: number, index: number): number {
  return bucket * 10 + (index % ACCOUNTS);
}

function accountsIn(context: RoleContext, bucket: number): Promise<readonly SpaceRow[]> {
  return context.space('accounts').select({ index: 'bucket_id', key: [bucket], limit: ALL });
}

function totalOf(rows: readonly SpaceRow[]): Total {
  const money = rows.reduce((sum, row) => sum + (row['money'] as number), 0);
  return { accounts: rows.length, money };
}

function faultsOf(bucket: number, rows: readonly SpaceRow[]): readonly string[] {
  const { accounts, money } = totalOf(rows);
  if (accounts !== ACCOUNTS) return [`bucket ${bucket} has ${accounts} accounts`];
  const wanted = totalOfBuckets(1).money;
  if (money !== wanted) return [`bucket ${bucket} has ${money} instead of ${wanted}`];
  const next = new Map(rows.map((row) => [row['id'], row['next']]));
  const seen = new Set<unknown>();
  for (let id = rows[0]?.['id']; !seen.has(id); id = next.get(id)) seen.add(id);
  return seen.size === ACCOUNTS ? [] : [`the ring of bucket ${bucket} is broken`];
}
