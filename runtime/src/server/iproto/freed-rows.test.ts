/**
 * Checks that nothing reads a row after it was freed. The test's engine overwrites a row's memory as soon as it is
 * freed, so a reply, WAL row or index that still uses the row gets wrong bytes. To detect those, the same sessions also
 * run on a plain JavaScript model, and the results are compared.
 */

import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { silentLogger } from '../../foundation/logger.ts';
import type { AwaitedRow } from '../../net/core/iproto/awaited-row.ts';
import { key, requestType } from '../../net/core/iproto/protocol.ts';
import type { Value } from '../../net/core/values/values.ts';
import { RequestStorage, type RowAccess } from '../../replication/access/request-storage.ts';
import type { Transaction } from '../../storage/core/engine.ts';
import { MemoryEngine } from '../../storage/core/memory/memory-engine.ts';
import type { MemorySpace } from '../../storage/core/memory/memory-space.ts';
import type { DataRequest, IprotoStorage, TupleSink } from '../../storage/iproto-storage.ts';
import { failureLog } from '../../test-doubles/failure-log.ts';
import {
  type Fields,
  type ReceivedReply,
  requestFrame,
} from '../../test-doubles/protocol/iproto-frames.ts';
import { ReferenceIprotoStorage } from '../../test-doubles/reference-engine/reference-iproto-storage.ts';
import {
  type MemoryConnection,
  MemoryListener,
} from '../../test-doubles/simulated/memory-listener.ts';
import { LeaderAndFollower } from '../../test-doubles/storages/leader-and-follower.ts';
import { SeededRandom } from '../../testing/seeded-random.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import { IprotoServer } from './iproto-server.ts';
import { usersOf } from './iproto-users.ts';
import { servedBy } from './procedures.ts';

const SPACE = 512;
const KEYS = 40;
const NEVER = 0xc1;
const LARGE = 70_000;

function createSpace(transaction: Transaction): void {
  transaction.createSpace('rows', {
    format: [
      { name: 'id', type: 'unsigned' },
      { name: 'group', type: 'unsigned' },
      { name: 'text', type: 'string' },
    ],
  });
  transaction.createIndex('rows', { name: 'pk', parts: ['id'] });
  transaction.createIndex('rows', { name: 'group', parts: ['group'], unique: false });
  transaction.createIndex('rows', { name: 'text', parts: ['text', 'id'] });
}

/** An engine that overwrites freed rows, so that a use after free is visible. */
class Poisoned extends MemoryEngine {
  /**
   * The rows that were freed twice. A second free does not throw, because that would give away the bugs planted below.
   * They exist to prove that the test notices wrong data.
   */
  readonly freedTwice: number[] = [];

  constructor() {
    super();
    const { arena } = this.memory;
    const free = arena.free.bind(arena);
    arena.free = (handle) => {
      const bytes = arena.chunkOf(handle);
      const start = arena.startOf(handle);
      if (bytes[start] === NEVER) {
        this.freedTwice.push(handle);
        return;
      }
      const size = arena.sizeOf(handle);
      free(handle);
      bytes.fill(NEVER, start, start + size);
    };
  }
}

/** A planted bug: rows that a transaction has replaced are freed before it ends. */
class FreesInTransactions extends Poisoned {
  override replace(space: MemorySpace, bytes: Uint8Array, at: number, end: number): number {
    const handle = super.replace(space, bytes, at, end);
    if (this.isOpen && space.previous !== 0) this.memory.arena.free(space.previous);
    return handle;
  }
}

/** A planted bug: an update frees the old row before it has built the new row from it. */
class FreesBeforeUpdates extends Poisoned {
  override update(...args: Parameters<MemoryEngine['update']>): number {
    this.memory.arena.free(args[1]);
    return super.update(...args);
  }
}

/** A planted bug: the reply to a delete reads the row after it was freed. */
class ReadsLate extends RequestStorage {
  override delete(request: DataRequest, sink: TupleSink): AwaitedRow {
    const given: [Uint8Array, number, number][] = [];
    const number = super.delete(request, {
      tuple: (bytes, start, end) => {
        given.push([bytes, start, end]);
      },
    });
    for (const [bytes, start, end] of given) sink.tuple(bytes, start, end);
    return number;
  }
}

async function connect(storage: IprotoStorage): Promise<MemoryConnection> {
  const listener = new MemoryListener();
  const server = new IprotoServer({
    failures: failureLog(),
    storage,
    listener,
    clock: new SimulatedClock(),
    logger: silentLogger,
    procedureOf: servedBy(async () => undefined),
    users: usersOf({ clusterCookie: 'secret', guestAccess: 'write' }),
    instance: { uuid: 'the-instance', replicaSetUuid: 'the-set', id: 1 },
  });
  await server.listen();
  return listener.connect();
}

/** Generates the requests of one tick, which touch the same rows repeatedly. */
class Requests {
  readonly #random: SeededRandom;
  #sync = 0;
  #stream = 0;

  constructor(random: SeededRandom) {
    this.#random = random;
  }

  tick(): readonly Uint8Array[] {
    const frames: Uint8Array[] = [];
    for (let left = 1 + this.#random.integer(20); left > 0; left--) {
      if (this.#random.chance(0.15)) frames.push(...this.#transaction());
      else frames.push(this.#one([]));
    }
    return frames;
  }

  all(): Uint8Array {
    const body: Fields = [
      ...[[key.SPACE_ID, SPACE] as const, [key.LIMIT, 1000] as const],
      [key.ITERATOR, 2],
      [key.KEY, []],
    ];
    return requestFrame(requestType.SELECT, ++this.#sync, body);
  }

  #transaction(): readonly Uint8Array[] {
    const more: Fields = [[key.STREAM_ID, ++this.#stream]];
    const end = this.#random.chance(0.5) ? requestType.COMMIT : requestType.ROLLBACK;
    const frame = (type: number): Uint8Array => requestFrame(type, ++this.#sync, [], more);
    const statements = Array.from({ length: 1 + this.#random.integer(5) }, () => this.#one(more));
    return [frame(requestType.BEGIN), ...statements, frame(end)];
  }

  #one(more: Fields): Uint8Array {
    const random = this.#random;
    const space = [key.SPACE_ID, SPACE] as const;
    const byId = [key.KEY, [random.integer(KEYS)]] as const;
    const operations: Value = [
      ['+', 1, 1],
      random.chance(0.5) ? [':', 2, 0, 1, this.#text()] : ['=', 2, this.#text()],
    ];
    const tuple = [random.integer(KEYS), random.integer(4), this.#text()];
    const whole: Fields = [space, [key.TUPLE, tuple]];
    const requests: readonly (readonly [number, Fields])[] = [
      [requestType.INSERT, whole],
      [requestType.REPLACE, whole],
      [requestType.REPLACE, whole],
      [requestType.UPDATE, [space, byId, [key.TUPLE, operations]]],
      [requestType.UPDATE, [space, byId, [key.TUPLE, operations]]],
      [requestType.UPSERT, [...whole, [key.OPS, operations]]],
      [requestType.DELETE, [space, byId]],
      [requestType.DELETE, [space, byId]],
      [requestType.SELECT, [space, byId, [key.LIMIT, 1]]],
      [
        requestType.SELECT,
        [space, [key.INDEX_ID, 1], [key.KEY, [random.integer(4)]], [key.LIMIT, 50]],
      ],
    ];
    const [type, body] = random.pick(requests);
    return requestFrame(type, ++this.#sync, body, more);
  }

  /** Returns strings of many sizes, so that freed memory is reused for other rows. */
  #text(): string {
    const random = this.#random;
    const size = random.chance(0.003) ? LARGE : random.integer(random.pick([5, 60, 900]));
    return random.pick(['a', 'b', 'c']).repeat(size);
  }
}

/** Returns how a tick's replies differ from the expected ones, or undefined if they match. */
function difference(
  found: readonly ReceivedReply[],
  wanted: readonly ReceivedReply[],
): string | undefined {
  const plain = (replies: readonly ReceivedReply[]): readonly unknown[] =>
    replies.map(({ code, sync, body }) => [code, sync, body[String(key.DATA)]]);
  try {
    assert.deepEqual(plain(found), plain(wanted));
    return undefined;
  } catch (error) {
    return String(error).slice(0, 300);
  }
}

interface Story {
  readonly engine?: Poisoned;
  readonly storageOn?: (access: RowAccess) => IprotoStorage;
}

/** Runs `ticks` ticks, and returns the first discrepancy. */
async function run(seed: number, ticks: number, story: Story = {}): Promise<string | undefined> {
  const { engine = new Poisoned(), storageOn = (rows) => new RequestStorage(rows) } = story;
  const access = new LeaderAndFollower(createSpace, engine);
  const reference = new ReferenceIprotoStorage();
  reference.change(createSpace);
  const own = await connect(storageOn(access));
  const model = await connect(reference);
  const requests = new Requests(new SeededRandom(seed));
  for (let tick = 0; tick < ticks; tick++) {
    try {
      // Each tick ends with a read of all rows, so that a wrongly freed row is noticed even if no request touches it.
      const frames = [...requests.tick(), requests.all()];
      own.give(...frames);
      model.give(...frames);
      own.turn();
      model.turn();
      access.endTick();
      const wrong = difference(own.take(), model.take());
      if (wrong !== undefined) return `tick ${tick}: ${wrong}`;
    } catch (error) {
      return `tick ${tick}: ${String(error)}`;
    }
  }
  assert.deepEqual(engine.freedTwice, []);
  assert.deepEqual(rowsOf(access.follower), rowsOf(engine));
  return undefined;
}

function rowsOf(engine: MemoryEngine): readonly unknown[] {
  const transaction = engine.begin();
  const rows = [0, 1, 2].map((index) =>
    transaction.select('rows', [], { index: ['pk', 'group', 'text'][index] ?? 'pk' }),
  );
  transaction.rollback();
  return rows;
}

describe('freed memory', () => {
  it('is never read by a reply, a WAL row or an index', async () => {
    for (let seed = 1; seed <= 4; seed++) assert.equal(await run(seed, 100), undefined);
  });

  const bugs: Readonly<Record<string, () => Story>> = {
    'a reply that reads a freed row': () => ({
      storageOn: (rows) => new ReadsLate(rows),
    }),
    'a transaction that frees a row that it may have to restore': () => ({
      engine: new FreesInTransactions(),
    }),
    'an update that frees the row that it reads': () => ({ engine: new FreesBeforeUpdates() }),
  };
  for (const [name, story] of Object.entries(bugs)) {
    it(`finds the planted bug: ${name}`, async () => {
      assert.notEqual(await run(1, 100, story()), undefined);
    });
  }
});
