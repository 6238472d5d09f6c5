/** Starts a replica set whose first instance has a small disk, and clients that write until that disk is full. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { Issue } from '../../runtime/src/contract/instance-status.ts';
import { SeededRandom } from '../../runtime/src/testing/seeded-random.ts';
import { ROWS } from '../soak/crash-rounds.ts';
import { RowWriters } from '../soak/row-writers.ts';
import { SHORT_LEASE_SECONDS } from '../support/clusters/first-config.ts';
import type { LocalInstance } from '../support/clusters/local-instance.ts';
import { ReplicaSet } from '../support/clusters/replica-set.ts';
import { SmallDisk } from '../support/faults/small-disk.ts';

const SEED = 1;

export interface SmallDiskSet extends AsyncDisposable {
  readonly disk: SmallDisk;
  readonly set: ReplicaSet;
  /** The instance with the small disk. */
  readonly first: LocalInstance;
  readonly writers: RowWriters;
}

export async function diskIssueOf(instance: LocalInstance): Promise<Issue | undefined> {
  const { issues } = await instance.status();
  return issues.find(
    ({ topic, message }) => topic === 'capacity' && message.startsWith('The disk'),
  );
}

export async function startOnSmallDisk(
  instances: number,
  environment: Readonly<Record<string, string>>,
  { below = '', size }: { readonly below?: string; readonly size?: string } = {},
): Promise<SmallDiskSet> {
  await using starting = new AsyncDisposableStack();
  const folder = mkdtempSync(path.join(tmpdir(), 'tonearm-full-'));
  starting.defer(() => rmSync(folder, { recursive: true }));
  // The small disk holds the instance's working directory or a subfolder. The instance's log is outside it.
  const disk = new SmallDisk(path.join(folder, 'row-0', below), size);
  disk.mount();
  starting.defer(() => disk.unmount());
  const options = { instances, application: ROWS, role: 'soak.rows', folder };
  const set = await ReplicaSet.start({
    ...options,
    ttlSeconds: SHORT_LEASE_SECONDS,
    environment: { TONEARM_LOG_LEVEL: 'info', ...environment },
  });
  starting.use(set);
  const running = starting.move();
  return {
    disk,
    set,
    first: set.instances[0]!,
    writers: new RowWriters(set, new SeededRandom(SEED)),
    [Symbol.asyncDispose]: () => running.disposeAsync(),
  };
}
