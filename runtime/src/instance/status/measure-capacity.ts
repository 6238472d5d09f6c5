/** Measures the bounded resources of an instance. Its capacity issues and metrics both come from this one list. */
import type { Capacity } from '../../contract/capacity/capacity.ts';
import { callUsage, keyUsage, type ReceiptLimits } from '../../functions/storage/receipts.ts';
import { JOB_SPACE } from '../../jobs/core/job-row.ts';
import type { ReplicaStore } from '../../replication/store/replica-store.ts';
import { volumeUsage } from '../../replication/store/volume-use.ts';
import { liveMemoryBytes } from '../../storage/core/memory/allocation/live-memory.ts';
import type { MemoryEngine } from '../../storage/core/memory/memory-engine.ts';
import type { DiskWatch } from '../../storage/disk-watch.ts';

export interface MeasuredInstance {
  /** It is undefined until the instance has joined a replica set. */
  readonly store: ReplicaStore | undefined;
  readonly disk: DiskWatch;
  readonly receipts: ReceiptLimits;
  readonly connections: number;
  readonly connectionsLimit: number;
}

/** If jobs take less than this share of `memtx_memory`, they are not the reason why it is full. */
const JOBS_SHARE_MIN = 1 / 8;

export function measureCapacity(instance: MeasuredInstance): readonly Capacity[] {
  const { store, disk, receipts, connections: used, connectionsLimit: limit } = instance;
  const connections: Capacity = {
    resource: 'connections',
    used,
    limit,
    isRejecting: used >= limit,
  };
  if (store === undefined) return [connections];
  const inMemory = store.isUsable ? ofEngine(store.engine, receipts) : [];
  return [...ofDisk(disk, store), ...inMemory, connections];
}

function ofDisk(disk: DiskWatch, store: ReplicaStore): readonly Capacity[] {
  const usage = volumeUsage(store, disk.measure());
  return usage === undefined ? [] : [{ resource: 'disk', ...usage, isRejecting: disk.isFull() }];
}

function ofEngine(engine: MemoryEngine, limits: ReceiptLimits): readonly Capacity[] {
  const bytesOf = (name: string, overhead: number): number => {
    const space = engine.catalog.find(name);
    return space === undefined ? 0 : space.tupleBytes + space.size * overhead;
  };
  const { limitBytes } = engine.memory.budget;
  const memoryUse = { liveBytes: liveMemoryBytes(engine), limitBytes };
  const keys = keyUsage({ bytesOf, memoryUse }, limits);
  const calls = callUsage({ bytesOf }, limits);
  const jobs = bytesOf(JOB_SPACE, 0);
  const jobsLimit = Math.max(jobs + limitBytes - memoryUse.liveBytes, limitBytes * JOBS_SHARE_MIN);
  return [
    { resource: 'idempotency_keys', ...keys, isRejecting: keys.used >= keys.limit },
    // These receipts expire within seconds, and routers retry until they do.
    { resource: 'receipts', ...calls, isRejecting: false },
    // Jobs have no limit of their own. The issue about memory reports when writes fail.
    { resource: 'jobs', used: jobs, limit: jobsLimit, isRejecting: false },
    ...engine.capture.backlogs().map(
      ({ stream, bytes }): Capacity => ({
        resource: 'stream',
        name: stream.name,
        used: bytes,
        limit: stream.limitBytes,
        isRejecting: stream.whenFull === 'reject' && bytes >= stream.limitBytes,
      }),
    ),
  ];
}
