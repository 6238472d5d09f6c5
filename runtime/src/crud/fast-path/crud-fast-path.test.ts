/** Tests the outcome of a fast path call for every kind of storage response, and when no response arrives. */

import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type ErrorNumber, errorNumber } from '../../foundation/error-numbers.ts';
import type { ErrorCode } from '../../foundation/errors.ts';
import type { PeerRequest } from '../../net/connections/peer-request.ts';
import { PeerReply } from '../../net/core/iproto/peer-frames.ts';
import { key, requestType } from '../../net/core/iproto/protocol.ts';
import { ReplyWriter, writeError } from '../../net/core/iproto/reply.ts';
import { IprotoRequest, lengthSize } from '../../net/core/iproto/request.ts';
import { decode } from '../../net/core/msgpack/decode.ts';
import { MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import type { Value } from '../../net/core/values/values.ts';
import { ADMIN } from '../../server/iproto/iproto-users.ts';
import { BucketRoutes } from '../../sharding/router/core/bucket-routes.ts';
import type { RouterRoutes } from '../../sharding/router/router-routes.ts';
import type { SpaceDefinition } from '../../storage/core/spaces/space-definition.ts';
import { readReplies, requestFrame, spoilText } from '../../test-doubles/protocol/iproto-frames.ts';
import { ReferenceEngine } from '../../test-doubles/reference-engine/reference-engine.ts';
import { LoneTarget } from '../../test-doubles/storages/lone-target.ts';
import type { CrudSpace } from '../core/crud-space.ts';
import { noNotNullFields } from '../core/fields.ts';
import { defaultStatsConfig } from '../core/stats-config.ts';
import { CrudStats } from '../router/crud-stats.ts';
import type { SpaceCache } from '../router/space-cache.ts';
import { CrudFastPath } from './crud-fast-path.ts';
import type { FastPathCaller } from './fast-path.ts';

const VERSION = 7;

function space(): CrudSpace {
  const transaction = new ReferenceEngine().begin();
  const format = [
    { name: 'id', type: 'unsigned' },
    { name: 'bucket_id', type: 'unsigned' },
  ] as const;
  transaction.createSpace('goods', { format });
  transaction.createIndex('goods', { name: 'pk', parts: ['id'] });
  transaction.createIndex('goods', { name: 'bucket_id', parts: ['bucket_id'], unique: false });
  const definition = transaction.space('goods') as SpaceDefinition;
  return { definition, sharding: { key: ['id'], func: 'vshard.router.bucket_id_strcrc32' } };
}

class World {
  readonly sent: PeerRequest[] = [];
  /** The replies to the client, and the calls that were repeated on the general path. */
  readonly told: unknown[] = [];
  readonly fastPath: CrudFastPath;
  /** The timeout of each request. */
  readonly timeouts: number[] = [];
  readonly lone = new LoneTarget(
    (request, timeoutMs) => this.#send(request, timeoutMs),
    () => ({ id: 600, schemaVersion: VERSION, hasLocks: this.hasLocks }),
  );
  readonly target = this.lone.target;
  readonly stats = new CrudStats(this.lone.clock, () => true);
  isServed = true;
  hasLocks = false;
  /** The body of the last request that the storage received. */
  body: unknown;
  readonly #out = new MsgpackWriter();

  constructor() {
    const group = { bucket_count: 10, bootstrapped: true };
    const routes = new BucketRoutes({
      ...group,
      assignment: [{ replicaset_uuid: 'set', first: 1, last: 10 }],
    });
    this.fastPath = new CrudFastPath({
      notNullFields: () => noNotNullFields,
      routes: { of: () => routes } as Partial<RouterRoutes> as RouterRoutes,
      spaces: { version: 1, all: () => new Map([['goods', space()]]) } as unknown as SpaceCache,
      targets: this.lone.targets,
      clock: this.lone.clock,
      stats: this.stats,
      isServed: () => this.isServed,
    });
  }

  call(name: string, ...args: readonly Value[]): boolean {
    const frame = requestFrame(requestType.CALL, 5, [
      [key.FUNCTION_NAME, name],
      [key.TUPLE, args],
    ]);
    spoilText(frame);
    const request = new IprotoRequest();
    request.read(frame, lengthSize(frame[0] ?? 0), frame.length);
    const isTaken = this.fastPath.take(request, this.#caller());
    // The request buffer is overwritten, because the fast path must not rely on it after the call.
    frame.fill(0xc1);
    return isTaken;
  }

  /** Sends the pending batched request, if there is one, and returns the last request that was sent. */
  leave(): PeerRequest | undefined {
    this.lone.flush();
    return this.sent.at(-1);
  }

  answer(rows: readonly Value[], version = VERSION): void {
    const reply = new ReplyWriter(1e6);
    reply.open(this.#out, { syncHigh: 0, syncLow: 0 }, version);
    for (const row of rows) reply.value(row);
    reply.close();
    this.#give();
  }

  refuse(number: ErrorNumber, code?: ErrorCode): void {
    const head = { syncHigh: 0, syncLow: 0, schemaVersion: VERSION, hasStack: true };
    writeError(this.#out, head, { number, message: 'x', code });
    this.#give();
  }

  #send(request: PeerRequest, timeoutMs: number): void {
    this.timeouts.push(timeoutMs);
    const out = new MsgpackWriter();
    request.writeBody(out);
    this.body = decode(out.take());
    this.sent.push(request);
  }

  #give(): void {
    const bytes = this.#out.take();
    const reply = new PeerReply();
    assert.ok(reply.read(bytes, 0, bytes.length));
    this.leave()?.answered(reply);
  }

  #caller(): FastPathCaller {
    const out = new MsgpackWriter();
    const { told } = this;
    return {
      schemaVersion: 3,
      user: ADMIN,
      callBegan: () => {
        // The client's reply is read on the next turn of the event loop, when the fast path has written it to `out`.
        setImmediate(() => {
          const [reply] = readReplies(out.take());
          if (reply !== undefined) told.push([reply.sync, reply.body[String(key.DATA)]]);
        });
      },
      callOver: () => out,
      callReturns: (_head, [value, error]) => {
        const { code, err } = error as { code: string; err: string };
        told.push([value, code, err]);
      },
      callAgain: (_head, name, args) => void told.push([name, decode(args)]),
    };
  }
}

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

describe('the fast path', () => {
  it('forwards a call to its storage, and returns the row with the format of the space', async () => {
    const world = new World();
    assert.ok(world.call('crud.insert', 'goods', [1, null]));
    const [sent] = world.sent;
    assert.deepEqual([sent?.type, sent?.schemaVersion], [requestType.INSERT, VERSION]);
    assert.deepEqual(world.body, { [key.SPACE_ID]: 600, [key.TUPLE]: [1, sent?.bucketId] });
    world.answer([[1, sent?.bucketId ?? 0]]);
    await turn();
    const metadata = [
      { name: 'id', type: 'unsigned' },
      { name: 'bucket_id', type: 'unsigned' },
    ];
    assert.deepEqual(world.told, [[5, [{ metadata, rows: [[1, sent?.bucketId]] }, null]]]);
  });

  it('applies fields, noreturn and bucket_id itself', async () => {
    const world = new World();
    assert.ok(world.call('crud.get', 'goods', 1, { fields: ['bucket_id'] }));
    world.answer([[1, 4]]);
    assert.ok(world.call('crud.insert', 'goods', [1, null], { noreturn: true, bucket_id: 9 }));
    assert.deepEqual(world.body, { [key.SPACE_ID]: 600, [key.TUPLE]: [1, 9] });
    world.answer([[1, 9]]);
    await turn();
    const metadata = [{ name: 'bucket_id', type: 'unsigned' }];
    assert.deepEqual(world.told, [
      [5, [{ metadata, rows: [[4]] }, null]],
      [5, [null, null]],
    ]);
  });

  it('gives a request the timeout of its call, and a repetition the rest of it with the other options', async () => {
    const world = new World();
    const options = { fields: ['id'], bucket_id: 2 };
    world.call('crud.get', 'goods', 1, { timeout: 0.5, ...options });
    world.call('crud.update', 'goods', 1, [['=', 3, 1]], { timeout: 30, ...options });
    world.call('crud.get', 'goods', 1, { timeout: 0.1 });
    world.leave();
    assert.deepEqual(world.timeouts, [500, 30_000, 100]);
    await world.lone.clock.advance(100);
    for (const request of world.sent) request.lost('not-sent', 'x');
    await turn();
    const late =
      'Nothing was written or read within 100 ms: instance name-of-u: x. It is safe to try again.';
    assert.deepEqual(world.told, [
      [null, 'NO_LEADER', late],
      ['crud.get', ['goods', [1], { ...options, timeout: 0.4 }]],
      ['crud.update', ['goods', 1, [['=', 3, 1]], { ...options, timeout: 29.9 }]],
    ]);
  });

  it('records the calls that it ends in the statistics, and leaves the others to the general path', async () => {
    const world = new World();
    world.stats.configure({ ...defaultStatsConfig, stats: true });
    const insert = (): boolean => world.call('crud.insert_object', 'goods', { id: 1 });
    assert.ok(insert());
    await world.lone.clock.advance(125);
    world.answer([[1, 4]]);
    assert.ok(insert());
    world.refuse(errorNumber.TUPLE_FOUND, 'DUPLICATE_KEY');
    assert.ok(insert());
    world.refuse(errorNumber.PROC_LUA, 'WRONG_BUCKET');
    await turn();
    assert.deepEqual(
      world.stats
        .figures()
        .operations.map((one) => [one.operation, one.status, one.count, one.time]),
      [
        ['insert', 'ok', 1, 0.125],
        ['insert', 'error', 1, 0],
      ],
    );
  });

  const left: readonly (readonly [string, readonly [string, ...Value[]]])[] = [
    ['an invalid option', ['crud.get', 'goods', 1, { timeout: 0 }]],
    ['another vshard group', ['crud.get', 'goods', 1, { vshard_router: 'other' }]],
    ['a bucket that does not exist', ['crud.get', 'goods', 1, { bucket_id: 11 }]],
    ['a call with too many arguments', ['crud.get', 'goods', 1, {}, {}]],
    ['another function', ['crud.select', 'goods', []]],
    ['an unknown space', ['crud.get', 'others', 1]],
    ['a row with an explicit bucket', ['crud.insert', 'goods', [1, 5]]],
    ['a string that is not UTF-8', ['crud.update', 'goods', 1, [['=', 3, 'a~~']]]],
    ['an update of the bucket', ['crud.update', 'goods', 1, [['=', 'bucket_id', 3]]]],
    [
      'an update of the bucket by number',
      [
        'crud.update',
        'goods',
        1,
        [
          ['=', 3, 1],
          ['+', 2, 1],
        ],
      ],
    ],
    ['an update that moves fields', ['crud.update', 'goods', 1, [['!', 1, 1]]]],
    ['malformed operations', ['crud.update', 'goods', 1, [['=', 3]]]],
    ['a call with too few arguments', ['crud.get', 'goods']],
    ['an invalid key', ['crud.get', 'goods', null]],
  ];
  for (const [what, call] of left) {
    it(`leaves ${what} to the general path`, () => {
      const world = new World();
      assert.equal(world.call(...call), false);
      assert.deepEqual([world.leave(), world.told], [undefined, []]);
    });
  }

  it('accepts no call on an instance that does not serve crud', () => {
    const world = new World();
    world.isServed = false;
    assert.equal(world.call('crud.get', 'goods', 1), false);
  });

  const again = (name: string, ...args: readonly Value[]): unknown => [
    name,
    [...args, { timeout: 2 }],
  ];
  const unknown = [
    ...[null, 'OUTCOME_UNKNOWN'],
    'The write may or may not have happened: instance name-of-u: x. Read before you write again.',
  ];
  const { TUPLE_FOUND, TIMEOUT, READONLY } = errorNumber;
  const outcomes: readonly (readonly [string, (world: World) => void, unknown, unknown])[] = [
    [
      'is refused',
      (world) => world.refuse(TUPLE_FOUND, 'DUPLICATE_KEY'),
      'again',
      [null, 'DUPLICATE_KEY', 'x'],
    ],
    [
      'misses its bucket',
      (world) => world.refuse(errorNumber.PROC_LUA, 'WRONG_BUCKET'),
      'again',
      'again',
    ],
    [
      'reaches an instance that is not the leader',
      (world) => world.refuse(READONLY, 'NOT_LEADER'),
      'again',
      'again',
    ],
    ['may have happened', (world) => world.refuse(TIMEOUT), 'again', unknown],
    ['was not sent', (world) => world.leave()?.lost('not-sent', 'x'), 'again', 'again'],
    ['gets no response', (world) => world.leave()?.lost('unknown', 'x'), 'again', unknown],
  ];
  for (const [what, happen, ofRead, ofWrite] of outcomes) {
    it(`repeats a call that ${what} only if that is safe`, async () => {
      const [reading, writing] = [new World(), new World()];
      reading.call('crud.get', 'goods', 1);
      happen(reading);
      writing.call('crud.replace', 'goods', [1, null]);
      happen(writing);
      await turn();
      const get = ofRead === 'again' ? again('crud.get', 'goods', [1]) : ofRead;
      const put = ofWrite === 'again' ? again('crud.replace', 'goods', [1, null]) : ofWrite;
      assert.deepEqual([reading.told, writing.told], [[get], [put]]);
    });
  }

  it('drops its target when the instance is no longer the leader', () => {
    const world = new World();
    world.call('crud.get', 'goods', 1);
    world.refuse(READONLY);
    assert.equal(world.target.isOver, true);
  });

  it('forgets the id of a space when the schema of the storage has changed', async () => {
    const world = new World();
    world.call('crud.get', 'goods', 1);
    world.answer([null], VERSION + 1);
    await turn();
    assert.equal(world.told.length, 1);
    assert.equal(world.target.spaces.size, 0);
  });

  it('batches concurrent gets into one request, and repeats only the rejected ones', async () => {
    const world = new World();
    for (const id of [1, [2], 3]) world.call('crud.get', 'goods', id);
    world.answer([[1, 4], false, null]);
    await turn();
    const keys = (world.body as Record<number, unknown[]>)[key.KEY]?.filter(Array.isArray);
    assert.deepEqual([world.sent.length, keys], [1, [[1], [2], [3]]]);
    const [refused, ...answered] = world.told as [unknown, ...[number, [{ rows: unknown }]][]];
    assert.deepEqual(refused, again('crud.get', 'goods', [2]));
    assert.deepEqual(
      answered.map(([, [{ rows }]]) => rows),
      [[[1, 4]], []],
    );
  });

  it('never lets a get overtake a write, and batches at most 256 gets', () => {
    const world = new World();
    world.call('crud.get', 'goods', 1);
    world.call('crud.delete', 'goods', 1);
    for (let id = 0; id < 257; id++) world.call('crud.get', 'goods', id);
    world.leave();
    const { SELECT, DELETE } = requestType;
    assert.deepEqual(
      world.sent.map(({ type }) => type),
      [SELECT, DELETE, SELECT, SELECT],
    );
  });

  it('lets no request wait on a storage without locks', () => {
    const world = new World();
    world.call('crud.delete', 'goods', 1);
    world.call('crud.get', 'goods', 1);
    world.leave();
    assert.deepEqual(
      world.sent.map(({ wait }) => wait),
      [undefined, undefined],
    );
  });

  it('sends a get alone only while an earlier request for its bucket may be waiting for a lock', async () => {
    const world = new World();
    world.hasLocks = true;
    world.call('crud.delete', 'goods', 1);
    for (const id of [2, 3, 1]) world.call('crud.get', 'goods', id);
    const [write, batch, lone] = world.sent;
    const terms = { sender: 77, timeoutMs: 2000, isNested: false };
    assert.deepEqual([write?.wait, batch?.wait, lone?.wait], [terms, undefined, terms]);
    write?.lost('refused', 'x');
    assert.ok(world.target.mayBeWaiting(lone?.bucketId ?? 0));
    lone?.lost('refused', 'x');
    await turn();
    assert.deepEqual(world.told.at(-1), again('crud.get', 'goods', 1));
    for (const id of [1, 2]) world.call('crud.get', 'goods', id);
    assert.deepEqual([world.leave()?.wait, world.sent.length], [undefined, 4]);
  });

  it('does not repeat a request that has waited for its bucket in vain', () => {
    const world = new World();
    world.hasLocks = true;
    for (const name of ['crud.delete', 'crud.get']) world.call(name, 'goods', 1);
    world.refuse(errorNumber.PROC_LUA, 'OVERLOADED');
    world.call('crud.delete', 'goods', 1);
    world.refuse(errorNumber.PROC_LUA, 'OVERLOADED');
    assert.deepEqual(world.told, Array(2).fill([null, 'OVERLOADED', 'x']));
  });

  it('keeps the arguments of concurrent calls separate', async () => {
    const world = new World();
    for (const ids of [
      [1, 2, 3],
      [4, 5],
    ]) {
      for (const id of ids) world.call('crud.delete', 'goods', id);
      for (const request of world.sent.splice(0)) request.lost('refused', 'x');
      await turn();
    }
    const wanted = [1, 2, 3, 4, 5].map((id) => again('crud.delete', 'goods', id));
    assert.deepEqual(world.told, wanted);
  });
});
