/**
 * Makes every storage of this process lock buckets at random, to show that a suite passes beside mutations that span keys:
 *
 *     node --conditions=source --import ./test/support/random-locks.ts --test FILE
 *
 * A lock is taken just before a call or a router's plain request reaches its bucket, or after some other write, so that
 * an idle cluster stays idle. It holds no writes, and ends within 30 ms. A test that counts WAL rows or lists system spaces will notice it.
 */
import { WaitingRequests } from '../../runtime/src/crud/fast-path/waiting-requests.ts';
import { waitTermsIn } from '../../runtime/src/net/core/iproto/peer-frames.ts';
import { StorageService } from '../../runtime/src/replication/storage-service.ts';
import { BucketService } from '../../runtime/src/sharding/buckets/bucket-service.ts';
import type { BucketStorage } from '../../runtime/src/sharding/buckets/bucket-storage.ts';
import { queriedKey } from '../../runtime/src/sharding/locks/core/lock-rules.ts';
import { discardIntent, storeIntent } from '../../runtime/src/sharding/locks/intents.ts';
import { hasLockSpaces, keepLockSpaces } from '../../runtime/src/sharding/locks/lock-spaces.ts';
import type { Hold } from '../../runtime/src/storage/core/buckets/lock-spaces.ts';
import type { MemoryTransaction } from '../../runtime/src/storage/core/memory/memory-transaction.ts';
import { holdFor } from '../../runtime/src/test-doubles/storages/locked-engine.ts';
import { SeededRandom } from '../../runtime/src/testing/seeded-random.ts';

const SHARE = 0.2;
const LOCK_MS_MAX = 30;
const FN = 'a random lock';

const random = new SeededRandom(1);
const timed = new WeakMap<BucketService, Set<string>>();
/** The service of each storage, by the signals of its locks. */
const services = new WeakMap<object, BucketService>();
let count = 0;
let isOwnWrite = false;

/** The service shows its storage with the narrower type that roles get. */
function storageOf({ storage }: BucketService): Pick<BucketStorage, 'read' | 'write'> {
  return storage as unknown as BucketStorage;
}

function write<T>(service: BucketService, work: (rows: MemoryTransaction) => T): Promise<T> {
  isOwnWrite = true;
  try {
    return storageOf(service).write(work, { isEssential: true });
  } finally {
    isOwnWrite = false;
  }
}

function lock(service: BucketService, bucketId: number, key?: Hold['keys'][number]): void {
  if (!service.locks.isFree(bucketId)) return;
  const hold = { ...holdFor(bucketId, random.uuid()), fn: FN, keys: key ? [key] : [] };
  const written = write(service, (rows) => {
    if (!hasLockSpaces(rows)) return false;
    storeIntent(rows, { ...hold, time: Date.now(), writes: new Uint8Array() });
    count += 1;
    return true;
  });
  written
    .then(async (isLocked) => isLocked || keepLockSpaces(storageOf(service), { hasSteps: true }))
    .catch(() => undefined);
  unlockSoon(service);
}

/** The line of a bucket provides the timer, because it has the instance's clock. */
function unlockSoon(service: BucketService): void {
  const known = timed.get(service) ?? new Set();
  timed.set(service, known);
  for (const hold of service.locks.holds()) {
    if (hold.fn !== FN || known.has(hold.holdId)) continue;
    known.add(hold.holdId);
    service.locks.wait(hold.bucketId, {
      timeoutMs: 1 + random.fraction() * LOCK_MS_MAX,
      start: () => known.delete(hold.holdId),
      giveUp() {
        known.delete(hold.holdId);
        unlock(service, hold);
      },
    });
  }
}

function unlock(service: BucketService, { bucketId, holdId }: Hold): void {
  write(service, (rows) => {
    if (rows.held.locks.holdOf(bucketId)?.holdId === holdId) discardIntent(rows, bucketId);
  }).catch(() => undefined);
}

const { prototype } = BucketService;
const start = Reflect.get(prototype, 'start');
const leadershipChanged = Reflect.get(prototype, 'leadershipChanged');

prototype.start = function (this: BucketService, call, done): void {
  if (random.fraction() < SHARE)
    lock(this, call.bucketId || 1 + random.integer(30), queriedKey(call));
  start.call(this, call, done);
};

prototype.leadershipChanged = function (this: BucketService): void {
  leadershipChanged.call(this);
  const remember = (rows: MemoryTransaction): unknown =>
    services.set(rows.held.locks.signals, this);
  storageOf(this)
    .read(remember, { consistency: 'local' })
    .catch(() => undefined);
  unlockSoon(this);
};

const take = Reflect.get(WaitingRequests.prototype, 'take');

WaitingRequests.prototype.take = function (this: WaitingRequests, request, end, session): boolean {
  const { bucketId, bytes, frameAt } = request;
  // A request without terms may be older than the spaces of locks, and has passed the check of its schema version.
  const mayWait = waitTermsIn(bytes, frameAt) !== undefined;
  if (mayWait && random.fraction() < SHARE) lock(this.buckets, bucketId);
  return take.call(this, request, end, session);
};

const startWrite = Reflect.get(StorageService.prototype, 'startWrite');

StorageService.prototype.startWrite = function (this: StorageService, work, options, done): void {
  startWrite.call(this, work, options, done as never);
  const service = services.get(this.buckets.locks.signals);
  if (isOwnWrite || service === undefined || random.fraction() >= SHARE) return;
  // A transfer takes the highest buckets first.
  const id = this.buckets.idsOf('active').at(-1 - random.integer(8));
  if (id !== undefined) lock(service, id);
};

process.on('exit', () => process.stderr.write(`${count} random locks were taken.\n`));
