import assert from 'node:assert/strict';
import { STATUS_LAG_MS, untilPasses } from '../patience.ts';
import { ACCOUNTS } from '../workload.ts';
import type { World } from '../world.ts';

/** A browser client needs this long to notice that its router has lost power, as docs/reference/browser.md says. */
const SILENCE_MS = 45_000;

/** The watcher ends at the stored values, has seen only values that were written, and never went back. */
export async function checkWatcher({ workload, shape }: World): Promise<void> {
  const { watcher, ledger } = workload;
  if (shape.isStalled) return;
  watcher.start();
  await untilPasses(
    'the watcher',
    async () => {
      const rows = new Map(
        (await workload.accounts('primary')).map(({ id, value }) => [id, value]),
      );
      assert.deepEqual(watcher.faults, []);
      assert.deepEqual(
        watcher.latest,
        new Map(watcher.ids.map((id) => [id, rows.get(id) ?? null])),
      );
    },
    SILENCE_MS + STATUS_LAG_MS,
  );
  for (const [id, value] of watcher.seen.splice(0))
    assert.ok(ledger.hasWritten(`${ACCOUNTS}/${id}`, value), `Account ${id} never had ${value}.`);
}
