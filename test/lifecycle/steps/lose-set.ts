import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { ANNOTATIONS, type ReplicaSet } from '@tonearm/operator/internal/api';
import { bucketMapSchema } from '@tonearm/runtime/internal/contract';
import { bucketIdStrCrc32 } from '../../../runtime/src/sharding/core/bucket-id.ts';
import { bucketsOf, idsIn } from '../../support/workloads/ledger-writer.ts';
import { rangesOf } from '../destination.ts';
import { REBALANCING, RESTARTING } from '../expected-errors.ts';
import { rowSpace } from '../fixtures/spaces.ts';
import { BUCKETS, podsOf, storageName } from '../manifest.ts';
import { describeCondition, type OperatedCluster } from '../operated-cluster.ts';
import { CLIENT_TIMEOUT_MS, STATUS_LAG_MS, untilPasses } from '../patience.ts';
import { onlyIf, type Step } from '../step.ts';
import type { World } from '../world.ts';

const SPACE = 'in_memory';
/** The background load writes none of these rows. */
const IDS = idsIn([1000, 1023]);
const PAUSE_MS = 50;

/**
 * `lose-set:2` destroys every volume of the second storage replica set, and restores that set into the running cluster.
 * Meanwhile no write to another replica set may fail.
 *
 * No row may be missing afterwards. The checks after the previous step confirmed that all writes were archived, and
 * nothing is written between those checks and the loss of the volumes.
 */
export const loseSet: Step = {
  name: 'lose-set',
  causes: () => [...RESTARTING, REBALANCING],
  weight: 3,
  isQuiet: true,
  choices: ({ sets, isDestinationDown, isEtcdDown, isBusy }) =>
    onlyIf(
      sets > 1 && !isDestinationDown && !isEtcdDown && !isBusy,
      ['1', '2', '3'].slice(0, sets),
    ),
  async run(world, set) {
    const { cluster, workload, shape } = world;
    const name = storageName(Number(set));
    const { status } = await cluster.get<ReplicaSet>(`replicasets/${name}`);
    const lost = await untilPasses(`the buckets of ${name}`, async () => {
      const map = bucketMapSchema.parse(await cluster.admin('GET', '/admin/rebalancer/map'));
      const buckets = bucketsOf(map, name);
      assert.ok(
        world.mayHaveUnevenCounts ? buckets.length > 0 : buckets.length === BUCKETS / shape.sets,
      );
      return buckets;
    });
    await destroyVolumes(cluster, podsOf(shape, Number(set)));
    workload.startLoad();
    const others = IDS.filter((id) => !lost.includes(bucketIdStrCrc32(id, BUCKETS)));
    const ended = new AbortController();
    const [outageMs] = await Promise.all([
      restoreSet(world, name, status?.uuid).finally(() => ended.abort()),
      keepWriting(world, others, ended.signal),
    ]);
    const outcome = `restored at \\S+, with ${lost.length} buckets and its writes up to \\S+ No bucket is lost`;
    const hasEvent = async (): Promise<void> => {
      assert.match(JSON.stringify(await cluster.api.list('events')), new RegExp(outcome));
    };
    await untilPasses('the event of the restore', hasEvent, STATUS_LAG_MS);
    await requireGap(world, outageMs);
  },
};

/** Restores the replica set once the status offers that. Resolves with a time at which the set had no data. */
async function restoreSet(world: World, name: string, uuid: string | undefined): Promise<number> {
  const { cluster, workload } = world;
  const resource = `replicasets/${name}`;
  await untilPasses('the status to offer the restore', async () => {
    const degraded = await cluster.condition('Degraded');
    assert.ok(
      degraded?.message.includes(ANNOTATIONS.restoreFromBackup),
      describeCondition(degraded),
    );
  });
  const outageMs = Date.now();
  const ready = await cluster.condition('Ready');
  assert.ok(ready?.status === 'False', `${name} has no data, but ${describeCondition(ready)}`);
  assert.ok((await workload.probe()) !== undefined, `${name} has no data, but all writes succeed.`);
  if (await workload.rates.raiseDuringOutage()) world.count('reference writes in an outage');
  const annotations = { [ANNOTATIONS.restoreFromBackup]: uuid };
  await cluster.api.patch(resource, { metadata: { annotations } });
  await untilPasses(`the restore of ${name}`, async () => {
    const { metadata } = await cluster.get<ReplicaSet>(resource);
    const isDone = metadata.annotations?.[ANNOTATIONS.restoreFromBackup] === undefined;
    assert.ok(isDone, describeCondition(await cluster.condition('Degraded')));
  });
  return outageMs;
}

/** Replaces these rows in turn, and rejects as soon as a write fails. */
async function keepWriting(
  { cluster, workload }: World,
  ids: readonly number[],
  signal: AbortSignal,
): Promise<void> {
  const space = (await cluster.client()).space(rowSpace(SPACE));
  for (let at = 0; !signal.aborted; at++) {
    const row = { id: ids[at % ids.length]!, value: workload.nextValue() };
    const write = workload.ledger.send(`${SPACE}/${row.id}`, row.value, Date.now());
    await space.replace(row, { timeoutMs: CLIENT_TIMEOUT_MS });
    workload.ledger.acknowledge(write, Date.now());
    await sleep(PAUSE_MS);
  }
}

/** The restore discards what the replica set wrote after its archive ended, so the outage must not be recoverable. */
async function requireGap({ cluster, destination }: World, outageMs: number): Promise<void> {
  const sinceMs = Date.now();
  const ranges = await untilPasses('the archive to continue', async () => {
    const listed = rangesOf(await destination.list(), cluster.uuid);
    assert.ok(listed.some(({ toMs }) => toMs >= sinceMs));
    return listed;
  });
  const covering = ranges.filter(({ fromMs, toMs }) => fromMs <= outageMs && outageMs <= toMs);
  assert.deepEqual(covering, []);
}

/** Destroys the data of these pods. Their processes are frozen first, so that none writes to its emptied volume. */
async function destroyVolumes(cluster: OperatedCluster, pods: readonly string[]): Promise<void> {
  for (const pod of pods) cluster.signal(pod, 'pause');
  for (const pod of pods) await cluster.eraseVolume(pod);
  for (const pod of pods) cluster.signal(pod, 'kill');
}
