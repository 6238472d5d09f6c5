import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ClusterError } from '../../foundation/errors.ts';
import { chapSha1 } from '../../net/core/iproto/greeting.ts';
import { key, PEER_CONNECTION_FEATURE, requestType } from '../../net/core/iproto/protocol.ts';
import { encode } from '../../net/core/msgpack/encode.ts';
import { EncodedValue } from '../../net/core/values/encoded-value.ts';
import { type Fields, requestFrame, spoilText } from '../../test-doubles/protocol/iproto-frames.ts';
import {
  call,
  inStream,
  insert,
  ping,
  replace,
  SPACE,
  select,
  settled,
  summary,
  world,
} from '../../test-doubles/protocol/iproto-world.ts';

describe('the IPROTO server', () => {
  it('replies to all requests of one read with one write', async () => {
    const { connection } = await world();
    connection.give(ping(1), insert(2, [1, 'one']), select(3, [1]));
    assert.equal(connection.writes, 1);
    assert.deepEqual(summary(connection.take()), [
      [1, 'ok'],
      [2, [[1, 'one']]],
      [3, [[1, 'one']]],
    ]);
  });

  it('replies to a large read of another instance with two writes', async () => {
    const { connection } = await world();
    const writesFor = (count: number): number => {
      const before = connection.writes;
      const syncs = Array.from({ length: count }, (_, n) => n + 1);
      connection.give(...syncs.map(ping));
      assert.deepEqual(
        connection.take().map(({ sync }) => sync),
        syncs,
      );
      return connection.writes - before;
    };
    assert.equal(writesFor(100), 1);

    connection.give(
      requestFrame(requestType.AUTH, 1, [
        [key.USER_NAME, 'admin'],
        [key.TUPLE, ['chap-sha1', chapSha1('secret', new Uint8Array(32).fill(7))]],
      ]),
      requestFrame(requestType.ID, 2, [[key.FEATURES, [PEER_CONNECTION_FEATURE]]]),
    );
    connection.take();
    assert.deepEqual([writesFor(7), writesFor(100)], [1, 2]);
  });

  it('names the nesting limit when a request exceeds it', async () => {
    const { connection } = await world();
    const nested = (levels: number): EncodedValue =>
      new EncodedValue(Uint8Array.from([...Array<number>(levels).fill(0x91), 1]));
    connection.give(insert(1, [1, 'a', nested(128)]), insert(2, [2, 'b', nested(127)]));
    const [rejected, accepted] = connection.take().map(({ body }) => body[String(key.ERROR_24)]);
    assert.match(rejected as string, /limit of 128 levels/);
    assert.equal(accepted, undefined);
  });

  it('parses frames that arrive byte by byte', async () => {
    const { connection } = await world();
    const bytes = [...insert(1, [1, 'x'.repeat(300)]), ...ping(2)];
    for (const byte of bytes) connection.give(Uint8Array.of(byte));
    assert.deepEqual(summary(connection.take()), [
      [1, [[1, 'x'.repeat(300)]]],
      [2, 'ok'],
    ]);
  });

  it('holds replies until their rows are acknowledged, and lets others pass', async () => {
    const { connection, storage, server } = await world();
    storage.acknowledgesAtOnce = false;
    connection.give(insert(1, [1]), ping(2), select(3, [1]), insert(4, [1]));
    assert.deepEqual(summary(connection.take()), [[2, 'ok']]);
    assert.equal(server.requestsInFlight, 3);
    storage.acknowledge();
    assert.deepEqual(summary(connection.take()), [
      [1, [[1]]],
      [3, [[1]]],
      [4, 'error 3'],
    ]);
    assert.equal(server.requestsInFlight, 0);
  });

  it('lets replies of local spaces pass those that wait for in-sync members', async () => {
    const { connection, storage, server } = await world();
    storage.acknowledgesAtOnce = false;
    connection.give(insert(1, [1]));
    storage.isLocal = true;
    connection.give(insert(2, [2]), select(3, [2]), insert(4, [2]), ping(5));
    assert.deepEqual(summary(connection.take()), [[5, 'ok']]);
    storage.log();
    assert.deepEqual(summary(connection.take()), [
      [2, [[2]]],
      [3, [[2]]],
      [4, 'error 3'],
    ]);
    assert.equal(server.requestsInFlight, 1);
    connection.give(insert(6, [6]));
    storage.lose('The leader has lost its lease.');
    assert.deepEqual(summary(connection.take()), [
      [1, 'error 78'],
      [6, 'error 78'],
    ]);
  });

  it('reports an unknown outcome for failed pending writes, and no result for reads', async () => {
    const { connection, storage } = await world();
    storage.acknowledgesAtOnce = false;
    connection.give(insert(1, [1]), select(2, [1]), insert(3, [1]));
    storage.lose('The leader has lost its lease.');
    assert.deepEqual(summary(connection.take()), [
      [1, 'error 78'],
      [2, 'error 7'],
      [3, 'error 7'],
    ]);
  });

  it('stops reading while too much is in flight, and resumes afterwards', async () => {
    const { connection, storage } = await world({ limits: { requestsInFlight: 2 } });
    storage.acknowledgesAtOnce = false;
    connection.give(insert(1, [1]), insert(2, [2]), insert(3, [3]), ping(4));
    assert.deepEqual([connection.isPaused, connection.take()], [true, []]);
    connection.give(ping(5));
    storage.acknowledge();
    connection.turn();
    assert.deepEqual(summary(connection.take()), [
      [1, [[1]]],
      [2, [[2]]],
      [4, 'ok'],
      [5, 'ok'],
    ]);
    assert.equal(connection.isPaused, false);
    storage.acknowledge();
    assert.deepEqual(summary(connection.take()), [[3, [[3]]]]);
  });

  it('stops reading while the client does not read its replies', async () => {
    const { connection } = await world({ limits: { outputBytes: 100 } });
    connection.unsentBytes = 101;
    connection.give(ping(1));
    connection.give(ping(2));
    assert.deepEqual([connection.isPaused, summary(connection.take())], [true, [[1, 'ok']]]);
    connection.drain();
    assert.deepEqual([connection.isPaused, summary(connection.take())], [false, [[2, 'ok']]]);
  });

  it('admits only users who prove their password', async () => {
    const { connection } = await world({ guestMay: false });
    const salt = new Uint8Array(32).fill(7);
    const auth = (sync: number, password: string): Uint8Array =>
      requestFrame(requestType.AUTH, sync, [
        [key.USER_NAME, 'admin'],
        [key.TUPLE, ['chap-sha1', chapSha1(password, salt)]],
      ]);
    connection.give(select(1, []), insert(2, [1]), call(3, 'f'), auth(4, 'wrong'), select(5, []));
    connection.give(auth(6, 'secret'), insert(7, [1]));
    assert.deepEqual(summary(connection.take()), [
      [1, 'error 42'],
      [2, 'error 42'],
      [3, 'error 42'],
      [4, 'error 47'],
      [5, 'error 42'],
      [6, 'ok'],
      [7, [[1]]],
    ]);
  });

  it('finds spaces and indexes by their names', async () => {
    const { connection } = await world();
    const byName = (sync: number, space: string, index: string): Uint8Array =>
      requestFrame(requestType.SELECT, sync, [
        [key.SPACE_NAME, space],
        [key.INDEX_NAME, index],
        [key.LIMIT, 1],
        [key.KEY, []],
      ]);
    connection.give(insert(1, [1]), byName(2, 'numbers', 'primary'), byName(3, 'none', 'primary'));
    connection.give(byName(4, 'numbers', 'none'), byName(5, '_vspace', 'name'));
    const [, found, noSpace, noIndex, view] = summary(connection.take()) as [number, unknown[]][];
    assert.deepEqual(
      [found, noSpace, noIndex],
      [
        [2, [[1]]],
        [3, 'error 36'],
        [4, 'error 35'],
      ],
    );
    assert.equal(view?.[1].length, 1);
  });

  it('returns the position at which the next page begins', async () => {
    const { connection } = await world();
    connection.give(insert(1, [1]), insert(2, [2]), insert(3, [3]));
    connection.take();
    const page = (more: Fields): Uint8Array =>
      requestFrame(requestType.SELECT, 1, [
        [key.SPACE_ID, SPACE],
        [key.LIMIT, 2],
        [key.KEY, []],
        [key.ITERATOR, 2],
        ...more,
      ]);
    connection.give(page([[key.FETCH_POSITION, true]]));
    const [first] = connection.take();
    const position = first?.body[String(key.POSITION)] as string;
    connection.give(page([[key.AFTER_POSITION, position]]), page([[key.AFTER_TUPLE, [1]]]));
    connection.give(page([[key.AFTER_POSITION, 'nonsense']]));
    assert.deepEqual(summary(connection.take()), [
      [1, [[3]]],
      [1, [[2], [3]]],
      [1, 'error 1'],
    ]);
  });

  it('rejects malformed requests and continues, as long as it can find frame boundaries', async () => {
    const { connection } = await world();
    const noMap = Uint8Array.of(0x02, 0x01, 0x01);
    const cut = Uint8Array.of(0x08, 0x82, 0x00, 0x01, 0x01, 0x05, 0x81, 0x20, 0x9f);
    connection.give(noMap, cut, requestFrame(200, 6, []), requestFrame(requestType.INSERT, 7, []));
    connection.give(requestFrame(requestType.EVAL, 8, []), ping(9));
    connection.give(requestFrame(0, 10, [[key.SPACE_ID, SPACE]]));
    assert.deepEqual(summary(connection.take()), [
      [0, 'error 20'],
      [5, 'error 20'],
      [6, 'error 48'],
      [7, 'error 69'],
      [8, 'error 5'],
      [9, 'ok'],
      [10, 'error 48'],
    ]);
    connection.give(Uint8Array.of(0xc0), ping(11));
    assert.deepEqual(summary(connection.take()), [[0, 'error 20']]);
    assert.equal(connection.isClosed, true);
  });

  it('closes a connection on an oversized request before receiving all of it', async () => {
    const { connection } = await world({ limits: { requestBytes: 1000 } });
    connection.give(Uint8Array.of(0xce, 0x7f, 0, 0, 0));
    assert.deepEqual(summary(connection.take()), [[0, 'error 104']]);
    assert.equal(connection.isClosed, true);
  });

  it('rejects a result above the reply limit, and continues', async () => {
    const large = 'x'.repeat(300);
    const give = async (name: string): Promise<unknown> =>
      name === 'rows' ? new EncodedValue(encode(large)) : large;
    const { connection } = await world({ call: give, limits: { replyBytes: 200 } });
    connection.give(call(1, 'rows'), call(2, 'text'));
    await settled();
    connection.give(ping(3));
    assert.deepEqual(summary(connection.take()), [
      [1, 'error 1'],
      [2, 'error 1'],
      [3, 'ok'],
    ]);
  });

  it('rejects a call with a string that is not UTF-8, which the function would see altered', async () => {
    const given: unknown[] = [];
    const { connection } = await world({ call: async (_name, args) => void given.push(args) });
    const calling = (sync: number, text: string): Uint8Array =>
      requestFrame(requestType.CALL, sync, [
        [key.FUNCTION_NAME, 'f'],
        [key.TUPLE, [Uint8Array.of(0xff), { name: [300, text] }]],
      ]);
    const good = `ä\uFFFD${'x'.repeat(300)}`;
    connection.give(spoilText(calling(1, 'a~~')), calling(2, good));
    await settled();
    const replies = connection.take();
    assert.deepEqual(given, [[Uint8Array.of(0xff), { name: [300, good] }]]);
    assert.match(JSON.stringify(replies), /Argument 2 of f has a string that is not UTF-8/);
  });

  it('accepts connections up to its limit', async () => {
    const { listener, server } = await world({ limits: { connections: 2 } });
    const [second, third] = [listener.connect(), listener.connect()];
    assert.deepEqual([second.isClosed, third.isClosed, server.connections], [false, true, 2]);
    second.destroy();
    assert.equal(listener.connect().isClosed, false);
  });

  it("lets clients read the runtime's own spaces, but not write them", async () => {
    const { connection, storage } = await world();
    storage.change((transaction) => {
      transaction.createSpace('_bucket', { format: [{ name: 'id', type: 'unsigned' }] });
      transaction.createIndex('_bucket', { name: 'pk', parts: ['id'] });
      transaction.insert('_bucket', [1]);
    });
    const id = storage.spaces().find(({ name }) => name === '_bucket')?.id ?? 0;
    connection.give(
      requestFrame(requestType.DELETE, 1, [
        [key.SPACE_ID, id],
        [key.KEY, [1]],
      ]),
      requestFrame(requestType.REPLACE, 2, [
        [key.SPACE_NAME, '_bucket'],
        [key.TUPLE, [2]],
      ]),
      requestFrame(requestType.SELECT, 3, [
        [key.SPACE_ID, id],
        [key.LIMIT, 1],
        [key.KEY, [1]],
      ]),
    );
    assert.deepEqual(summary(connection.take()), [
      [1, 'error 5'],
      [2, 'error 5'],
      [3, [[1]]],
    ]);
  });

  it('sends extended errors to clients that asked for them', async () => {
    const { connection } = await world();
    const id = requestFrame(requestType.ID, 1, [
      [key.VERSION, 6],
      [key.FEATURES, [2]],
    ]);
    connection.give(select(1, [1, 2, 3]), id, requestFrame(requestType.EVAL, 3, []));
    const [plain, identified, stacked] = connection.take();
    assert.equal(identified?.code, 0);
    assert.equal(plain?.body[String(key.ERROR)], undefined);
    assert.deepEqual(
      (stacked?.body[String(key.ERROR)] as { '0': { '5': number; '6': unknown }[] })['0'].map(
        (error) => [error['5'], error['6']],
      ),
      [[5, { name: 'NOT_SUPPORTED', effect: 'none' }]],
    );
  });

  it('notifies watchers of changes, but only after they acknowledge the previous event', async () => {
    const { connection, server, storage } = await world();
    const watch = requestFrame(requestType.WATCH, 0, [[key.EVENT_KEY, 'box.status']]);
    const told = (): readonly unknown[] => {
      connection.turn();
      return connection
        .take()
        .map(({ code, body }) => [
          code,
          (body[String(key.EVENT_DATA)] as { is_ro: boolean } | undefined)?.is_ro,
        ]);
    };
    connection.give(watch);
    assert.deepEqual(told(), [[requestType.EVENT, false]]);
    storage.isWritable = false;
    server.stateChanged();
    storage.isWritable = true;
    server.stateChanged();
    storage.isWritable = false;
    server.stateChanged();
    assert.deepEqual(told(), []);
    connection.give(watch);
    assert.deepEqual(told(), [[requestType.EVENT, true]]);
    connection.give(requestFrame(requestType.UNWATCH, 0, [[key.EVENT_KEY, 'box.status']]));
    storage.isWritable = true;
    server.stateChanged();
    assert.deepEqual(told(), []);
  });

  it('gives an event the sync number of the last WATCH for its key', async () => {
    const { connection, server, storage } = await world();
    const watch = (sync: number, name: string): Uint8Array =>
      requestFrame(requestType.WATCH, sync, [[key.EVENT_KEY, name]]);
    const syncs = (): readonly number[] => {
      connection.turn();
      return connection.take().map(({ sync }) => sync);
    };
    const large = 2 ** 40 + 1;
    connection.give(watch(77, 'box.status'), watch(large, 'box.shutdown'));
    assert.deepEqual(syncs(), [77, large]);
    connection.give(watch(78, 'box.status'), ping(79));
    assert.deepEqual(syncs(), [79]);
    storage.isWritable = false;
    server.stateChanged();
    assert.deepEqual(syncs(), [78]);
  });

  it('reports that it is loading while its rows cannot be read', async () => {
    const { connection, server, storage } = await world();
    const watch = requestFrame(requestType.WATCH, 0, [[key.EVENT_KEY, 'box.status']]);
    const info = requestFrame(requestType.CALL, 1, [
      [key.FUNCTION_NAME, 'box.info'],
      [key.TUPLE, []],
    ]);
    const told = (): readonly unknown[] => {
      connection.give(watch, info);
      connection.turn();
      return connection.take().map(({ body }) => {
        const [called] = (body[String(key.DATA)] ?? []) as readonly Record<string, unknown>[];
        const status = (called ?? body[String(key.EVENT_DATA)]) as { readonly status: string };
        return status.status;
      });
    };
    storage.isWritable = false;
    for (const isReadable of [false, true]) {
      storage.isReadable = isReadable;
      server.stateChanged();
      const status = isReadable ? 'running' : 'loading';
      assert.deepEqual(told(), [status, status]);
    }
  });

  it('replies to requests in flight before it closes, and cuts off the rest', async () => {
    let finish: (value: unknown) => void = () => undefined;
    const { connection, server, listener, clock } = await world({
      call: () => new Promise((resolve) => (finish = resolve)),
    });
    const [watching, idle] = [listener.connect(), listener.connect()];
    const watch = requestFrame(requestType.WATCH, 0, [[key.EVENT_KEY, 'box.shutdown']]);
    watching.give(watch);
    watching.take();
    watching.give(watch);
    connection.give(call(1, 'slow'));
    const closed = server.close(1000);
    watching.turn();
    assert.deepEqual(
      [listener.isStopped, idle.isClosed, connection.isClosed, watching.isClosed],
      [true, true, false, false],
    );
    assert.deepEqual(watching.take()[0]?.body, { 87: 'box.shutdown', 88: true });
    finish('done');
    await settled();
    connection.turn();
    assert.deepEqual(summary(connection.take()), [[1, ['done']]]);
    assert.equal(connection.isClosed, true);
    await clock.advance(1000);
    await closed;
    assert.equal(watching.isClosed, true);
  });
});

describe('a stream', () => {
  const begin = (sync: number, id: number, body: Fields = []): Uint8Array =>
    requestFrame(requestType.BEGIN, sync, body, inStream(id));
  const commit = (sync: number, id: number): Uint8Array =>
    requestFrame(requestType.COMMIT, sync, [], inStream(id));
  const rollback = (sync: number, id: number): Uint8Array =>
    requestFrame(requestType.ROLLBACK, sync, [], inStream(id));

  it("keeps its transaction's writes invisible until the commit", async () => {
    const { connection, storage } = await world();
    connection.give(begin(1, 1), insert(2, [1], inStream(1)), insert(3, [2], inStream(1)));
    connection.give(select(4, [], inStream(1)), select(5, []));
    assert.deepEqual(summary(connection.take()).slice(3), [
      [4, [[1], [2]]],
      [5, []],
    ]);
    storage.acknowledgesAtOnce = false;
    connection.give(commit(6, 1));
    assert.deepEqual(connection.take(), []);
    storage.acknowledge();
    assert.deepEqual(summary(connection.take()), [[6, 'ok']]);
    assert.deepEqual(storage.rows('numbers'), [[1], [2]]);
  });

  it('commits with IS_SYNC only what a majority will acknowledge', async () => {
    const { connection, storage } = await world();
    storage.change((transaction) => {
      transaction.createSpace('safe', { format: [{ name: 'id', type: 'unsigned' }], isSync: true });
      transaction.createIndex('safe', { name: 'primary', parts: ['id'] });
    });
    const flag = (value: boolean | number): Fields => [[key.IS_SYNC, value]];
    const inSafe = (type: number, field: number): Uint8Array =>
      requestFrame(
        type,
        2,
        [
          [key.SPACE_NAME, 'safe'],
          [field, [1]],
        ],
        inStream(1),
      );
    const plain = (id: number): Uint8Array => insert(2, [id], inStream(1));
    const outcome = (atBegin: Fields, atCommit: Fields, ...statements: Uint8Array[]): unknown => {
      const end = requestFrame(requestType.COMMIT, 3, atCommit, inStream(1));
      connection.give(begin(1, 1, atBegin), ...statements, end);
      return summary(connection.take()).at(-1);
    };
    const [committed, rejected] = [
      [3, 'ok'],
      [3, 'error 5'],
    ];
    assert.deepEqual(outcome(flag(true), [], plain(1)), rejected);
    assert.deepEqual(outcome([], flag(true), plain(2)), rejected);
    const deletesNothing = inSafe(requestType.DELETE, key.KEY);
    assert.deepEqual(outcome(flag(true), [], plain(3), deletesNothing), rejected);
    assert.deepEqual(outcome(flag(true), [], select(2, [], inStream(1))), committed);
    assert.deepEqual(outcome([], [], plain(4)), committed);
    assert.deepEqual(outcome(flag(false), [], plain(5)), committed);
    const inserts = inSafe(requestType.INSERT, key.TUPLE);
    assert.deepEqual(outcome(flag(true), flag(true), plain(6), inserts), committed);
    assert.deepEqual(storage.rows('numbers'), [[4], [5], [6]]);
    connection.give(begin(4, 1, flag(1)));
    assert.deepEqual(summary(connection.take()), [[4, 'error 20']]);
  });

  it('aborts a transaction if any result that it returned no longer holds', async () => {
    const { connection, storage } = await world();
    connection.give(insert(1, [1, 'a']), begin(2, 1), select(3, [1], inStream(1)));
    connection.give(insert(4, [2, 'from a'], inStream(1)), replace(5, [1, 'b']), commit(6, 1));
    assert.deepEqual(summary(connection.take()).at(-1), [6, 'error 97']);
    assert.deepEqual(storage.rows('numbers'), [[1, 'b']]);
    connection.give(begin(7, 1), insert(8, [3, 'c'], inStream(1)), insert(9, [3, 'other']));
    connection.give(insert(10, [4, 'd'], inStream(1)), commit(11, 1));
    assert.deepEqual(summary(connection.take()).slice(3), [
      [10, 'error 97'],
      [11, 'error 97'],
    ]);
  });

  it('yields to other connections when a transaction has replayed many rows', async () => {
    const { connection } = await world();
    const writes = Array.from({ length: 100 }, (_, n) => insert(n, [n], inStream(1)));
    const scans = Array.from({ length: 100 }, (_, n) => select(n, [], inStream(1)));
    connection.give(begin(1, 1), ...writes, ...scans, commit(2, 1));
    const first = connection.take().length;
    assert.ok(first < 150 && connection.isPaused, `${first} were answered in the first turn`);
    connection.turn();
    const rest = summary(connection.take());
    assert.deepEqual(
      [first + rest.length, rest.at(-1), connection.isPaused],
      [202, [2, 'ok'], false],
    );
  });

  it('reports a conflict only once the row that caused it is acknowledged', async () => {
    const { connection, storage } = await world();
    connection.give(begin(1, 1), select(2, [1], inStream(1)));
    connection.take();
    storage.acknowledgesAtOnce = false;
    connection.give(insert(3, [1]), commit(4, 1), ping(5));
    assert.deepEqual(summary(connection.take()), [[5, 'ok']]);
    storage.acknowledge();
    assert.deepEqual(summary(connection.take()), [
      [3, [[1]]],
      [4, 'error 97'],
    ]);
  });

  it('continues after a failed statement, and discards everything on rollback', async () => {
    const { connection, storage } = await world();
    connection.give(begin(1, 1), insert(2, [1], inStream(1)), insert(3, [1], inStream(1)));
    connection.give(insert(4, [2], inStream(1)), rollback(5, 1), commit(6, 1), select(7, []));
    assert.deepEqual(summary(connection.take()), [
      [1, 'ok'],
      [2, [[1]]],
      [3, 'error 3'],
      [4, [[2]]],
      [5, 'ok'],
      [6, 'ok'],
      [7, []],
    ]);
    assert.deepEqual(storage.rows('numbers'), []);
  });

  it('rolls back a transaction that times out, and fails the next request', async () => {
    const { connection, clock, storage } = await world();
    connection.give(begin(1, 1, [[key.TIMEOUT, 2.5]]), insert(2, [1], inStream(1)));
    await clock.advance(2600);
    connection.give(insert(3, [2], inStream(1)), commit(4, 1), begin(5, 1), rollback(6, 1));
    assert.deepEqual(summary(connection.take()).slice(2), [
      [3, 'error 231'],
      [4, 'error 231'],
      [5, 'ok'],
      [6, 'ok'],
    ]);
    assert.deepEqual(storage.rows('numbers'), []);
  });

  it('treats a timeout of 0 as the default', async () => {
    const { connection, clock, storage } = await world();
    connection.give(begin(1, 1, [[key.TIMEOUT, 0]]), insert(2, [1], inStream(1)));
    await clock.advance(30_000);
    connection.give(commit(3, 1));
    assert.deepEqual(summary(connection.take()).at(-1), [3, 'ok']);
    assert.deepEqual(storage.rows('numbers'), [[1]]);
  });

  it('executes its requests in order, concurrently with other streams', async () => {
    const finished: ((value: unknown) => void)[] = [];
    const { connection, server } = await world({
      call: () => new Promise((resolve) => finished.push(resolve)),
    });
    connection.give(call(1, 'a', inStream(1)), insert(2, [1], inStream(1)));
    connection.give(call(3, 'b', inStream(1)), select(4, [1], inStream(2)));
    assert.deepEqual(summary(connection.take()), [[4, []]]);
    assert.equal(server.requestsInFlight, 3);
    finished[0]?.('a');
    await settled();
    connection.turn();
    assert.deepEqual(summary(connection.take()), [
      [1, ['a']],
      [2, [[1]]],
    ]);
    finished[1]?.('b');
    await settled();
    connection.turn();
    assert.deepEqual(summary(connection.take()), [[3, ['b']]]);
    assert.equal(server.requestsInFlight, 0);
  });

  it('rejects requests that are not allowed in a stream, and transactions outside one', async () => {
    const { connection } = await world({
      call: async () => {
        throw new ClusterError('NOT_LEADER');
      },
      limits: { statementsPerTransaction: 1, transactionsPerConnection: 1 },
    });
    connection.give(requestFrame(requestType.PING, 1, [], inStream(1)));
    connection.give(requestFrame(requestType.BEGIN, 2, []), begin(3, 1), begin(4, 1), begin(5, 2));
    connection.give(call(6, 'f', inStream(1)), insert(7, [1], inStream(1)));
    connection.give(insert(8, [2], inStream(1)), commit(9, 1), call(10, 'f'));
    await settled();
    connection.turn();
    assert.deepEqual(summary(connection.take()), [
      [1, 'error 229'],
      [2, 'error 230'],
      [3, 'ok'],
      [4, 'error 79'],
      [5, 'error 1'],
      [6, 'error 5'],
      [7, [[1]]],
      [8, 'error 1'],
      [9, 'ok'],
      [10, 'error 7'],
    ]);
  });
});
