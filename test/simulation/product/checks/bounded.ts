/** Requires a quiet cluster to return under its documented bounds. */
import assert from 'node:assert/strict';
import { CLIENT_TIMEOUT_MS } from '../../../lifecycle/patience.ts';
import type { Check, Run } from '../run.ts';
import { SNAPSHOTS_KEPT, usageOf } from './bounds.ts';
import { setsOf } from './truth.ts';

/** A snapshot that a follower has copied is kept for a minute, and an idle HTTP connection a little longer. */
const PATIENCE_MS = 90_000;
const POLL_MS = 2000;
/** This many rows fill more than one WAL file. */
const ROWS_PER_SET = 150;

export function bounded(run: Run): Check {
  const verify = async (): Promise<void> => {
    // The WAL is kept for the archive until its destination is back.
    if (run.world.objectStores.outage !== undefined) return;
    const endMs = run.time.nowMs + PATIENCE_MS;
    for (;;) {
      const excess = usageOf(run)
        .filter(([, used, bound]) => used > bound)
        .map(([what, used, bound]) => `${what}: ${used}, but the bound is ${bound}.`);
      if (excess.length === 0) return;
      assert.ok(run.time.nowMs < endMs, excess.join(' '));
      await run.time.root.clock.sleep(POLL_MS);
    }
  };
  return { name: 'Bounded', verify, finish: () => outdateFiles(run).then(verify) };
}

/** Replaces all snapshots, so that no file from the time of the faults is needed any more. */
async function outdateFiles(run: Run): Promise<void> {
  const { workload, cluster } = run.lifecycle;
  const storages = setsOf(run).filter(({ isStorage }) => isStorage);
  for (let round = 0; round < SNAPSHOTS_KEPT; round++) {
    await workload.writeMany(
      storages.length * (round === 0 ? ROWS_PER_SET : 10),
      CLIENT_TIMEOUT_MS,
    );
    await Promise.all(storages.flatMap(({ pods }) => pods).map((pod) => cluster.takeSnapshot(pod)));
  }
}
