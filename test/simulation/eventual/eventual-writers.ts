/** Runs two clients that insert rows on whichever instance is writable, and report the acknowledged ones. */
import type { Clock } from '../../../runtime/src/foundation/clock.ts';
import { ClusterError } from '../../../runtime/src/foundation/errors.ts';
import type { Transaction } from '../../../runtime/src/storage/core/engine.ts';
import type { SeededRandom } from '../../../runtime/src/testing/seeded-random.ts';
import type { Machine } from '../cluster/cluster-machine.ts';
import type { RunRecord } from '../run-record.ts';
import type { EventualChecker } from './eventual-checker.ts';

interface WritersWorld {
  readonly clock: Clock;
  readonly random: SeededRandom;
  readonly machines: readonly Machine[];
  readonly checker: EventualChecker;
  readonly record: RunRecord;
}

export function writeRows({ clock, random, machines, checker, record }: WritersWorld): void {
  let ids = 0;
  async function write(): Promise<void> {
    for (;;) {
      await clock.sleep(random.fraction() * 60);
      const writable = machines.filter(({ isWritable }) => isWritable);
      if (writable.length === 0) continue;
      const { process } = random.pick(writable);
      if (process === undefined) continue;
      const id = ids++;
      const isDone = await process.storage
        .write((transaction) => addRow(transaction, id), { timeoutMs: 1000 })
        .then(() => true, isRefusal);
      if (isDone) checker.answered(id);
      record.count(isDone ? 'done' : 'not done');
    }
  }
  for (const client of [write(), write()]) {
    client.catch((error: unknown) => record.violate(`a client threw: ${String(error)}`));
  }
}

function addRow(transaction: Transaction, id: number): void {
  const format = [{ name: 'id', type: 'unsigned' as const }];
  transaction.createSpace('rows', { format, ifNotExists: true });
  transaction.createIndex('rows', { name: 'primary', parts: ['id'], ifNotExists: true });
  transaction.insert('rows', [id]);
}

function isRefusal(error: unknown): boolean {
  if (error instanceof ClusterError) return false;
  throw error;
}
