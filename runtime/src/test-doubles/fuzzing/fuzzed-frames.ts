/** Generates mutated IPROTO requests, and provides an in-memory server to send them to. */
import { errorNumber } from '../../foundation/error-numbers.ts';
import { silentLogger } from '../../foundation/logger.ts';
import { key, requestType } from '../../net/core/iproto/protocol.ts';
import type { Value } from '../../net/core/values/values.ts';
import { RequestStorage } from '../../replication/access/request-storage.ts';
import { IprotoServer } from '../../server/iproto/iproto-server.ts';
import { usersOf } from '../../server/iproto/iproto-users.ts';
import { servedBy } from '../../server/iproto/procedures.ts';
import type { Transaction } from '../../storage/core/engine.ts';
import { MemoryEngine } from '../../storage/core/memory/memory-engine.ts';
import type { SeededRandom } from '../../testing/seeded-random.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import { failureLog } from '../failure-log.ts';
import { type Fields, type ReceivedReply, requestFrame } from '../protocol/iproto-frames.ts';
import { type MemoryConnection, MemoryListener } from '../simulated/memory-listener.ts';
import { LeaderAndFollower } from '../storages/leader-and-follower.ts';
import { mutate } from './mutate.ts';

const SPACE = 512;
const KEYS = 30;
export const ERROR = 0x8000;
/** The server must respond with one of these error numbers. Any other number indicates a bug. */
const KNOWN_ERRORS = new Set<number>(Object.values(errorNumber).filter((number) => number > 0));

function createSpace(transaction: Transaction): void {
  transaction.createSpace('rows', {
    format: [
      { name: 'id', type: 'unsigned' },
      { name: 'group', type: 'unsigned', isNullable: true },
      { name: 'text', type: 'string', isNullable: true },
    ],
  });
  transaction.createIndex('rows', { name: 'pk', parts: ['id'] });
  transaction.createIndex('rows', { name: 'text', parts: ['text', 'id'] });
}

export class Requests {
  readonly #random: SeededRandom;

  constructor(random: SeededRandom) {
    this.#random = random;
  }

  /** Returns a mutated request frame without its length prefix. */
  changed(): Uint8Array {
    const random = this.#random;
    const frame = this.#one();
    // The length prefix is a MessagePack integer: one byte up to 127, two up to 255, and three above that.
    const lengthBytes = (frame[0] as number) < 0x80 ? 1 : (frame[0] as number) === 0xcc ? 2 : 3;
    return mutate(frame.subarray(lengthBytes), random);
  }

  #one(): Uint8Array {
    const random = this.#random;
    const space = [key.SPACE_ID, random.chance(0.95) ? SPACE : random.pick([280, 281, 288, 289])];
    const whose = space as unknown as Fields[number];
    const byId = [key.KEY, [random.integer(KEYS)]] as const;
    const tuple: Value = [random.integer(KEYS), random.integer(4), 'x'.repeat(random.integer(40))];
    const operations: Value = [
      ['+', 1, 1],
      [':', 2, 0, 1, 'yz'],
      ['=', 'group', 2],
    ];
    const whole: Fields = [whose, [key.TUPLE, tuple]];
    const page: Fields = [
      [key.FETCH_POSITION, true],
      [key.AFTER_TUPLE, tuple],
    ];
    const requests: readonly (readonly [number, Fields])[] = [
      [requestType.INSERT, whole],
      [requestType.REPLACE, whole],
      [requestType.UPDATE, [whose, byId, [key.TUPLE, operations]]],
      [requestType.UPSERT, [...whole, [key.OPS, operations]]],
      [requestType.DELETE, [whose, byId]],
      [requestType.SELECT, [whose, byId, [key.LIMIT, 10], [key.ITERATOR, random.integer(8)]]],
      [requestType.SELECT, [whose, [key.INDEX_ID, 1], [key.KEY, []], [key.LIMIT, 5], ...page]],
      [
        requestType.CALL,
        [
          [key.FUNCTION_NAME, 'role.work'],
          [key.TUPLE, [1, 'a']],
        ],
      ],
      [
        requestType.AUTH,
        [
          [key.USER_NAME, 'admin'],
          [key.TUPLE, ['chap-sha1', 'x'.repeat(20)]],
        ],
      ],
      [
        requestType.ID,
        [
          [key.VERSION, 4],
          [key.FEATURES, [0, 1, 2]],
        ],
      ],
      [requestType.WATCH, [[key.EVENT_KEY, 'box.status']]],
      [requestType.UNWATCH, [[key.EVENT_KEY, 'box.status']]],
      [requestType.WATCH_ONCE, [[key.EVENT_KEY, 'box.status']]],
      [requestType.BEGIN, [[key.TIMEOUT, 1.5]]],
      [requestType.COMMIT, []],
      [requestType.ROLLBACK, []],
      [requestType.VOTE, []],
      [requestType.JOIN, []],
      [requestType.PREPARE, []],
      [requestType.PING, []],
    ];
    const [type, body] = random.pick(requests);
    const more: Fields = random.chance(0.3) ? [[key.STREAM_ID, 1 + random.integer(3)]] : [];
    return requestFrame(type, random.integer(1 << 30), body, more);
  }
}

export class World {
  readonly engine = new MemoryEngine();
  readonly access = new LeaderAndFollower(createSpace, this.engine);
  readonly server: IprotoServer;
  readonly #listener = new MemoryListener();
  readonly #clock = new SimulatedClock();

  constructor() {
    this.server = new IprotoServer({
      failures: failureLog(),
      storage: new RequestStorage(this.access),
      listener: this.#listener,
      clock: this.#clock,
      logger: silentLogger,
      procedureOf: servedBy(async () => [1]),
      users: usersOf({ clusterCookie: 'secret', guestAccess: 'write' }),
      instance: { uuid: 'the-instance', replicaSetUuid: 'the-set', id: 1 },
    });
  }

  async connect(): Promise<MemoryConnection> {
    return this.#listener.connect();
  }

  /** Sends the frames, gives the server three turns of the event loop, and returns the replies so far. */
  async exchange(
    connection: MemoryConnection,
    frames: readonly Uint8Array[],
  ): Promise<readonly ReceivedReply[]> {
    connection.give(...frames);
    for (let turn = 0; turn < 3; turn++) {
      connection.turn();
      await new Promise((resolve) => setImmediate(resolve));
    }
    this.access.endTick();
    return connection.take();
  }
}

export function framed(content: Uint8Array): Uint8Array {
  const length = content.length;
  return Uint8Array.from([0xce, 0, 0, length >>> 8, length & 255, ...content]);
}

export function isKnown({ code }: ReceivedReply): boolean {
  return code === 0 || (code & ERROR) === 0 ? true : KNOWN_ERRORS.has(code & ~ERROR);
}
