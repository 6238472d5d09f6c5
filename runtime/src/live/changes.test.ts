/** Follows results from a watch on the router to the clients that apply their changes. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import * as fc from 'fast-check';
import type { Transport } from '../browser/transport.ts';
import { WatchConnection } from '../browser/watch-connection.ts';
import { Watcher } from '../browser/watcher.ts';
import type { WatchRequest } from '../contract/browser-protocol.ts';
import { ClusterError } from '../foundation/errors.ts';
import { encode } from '../net/core/msgpack/encode.ts';
import { Decimal } from '../net/core/values/decimal.ts';
import type { Value } from '../net/core/values/values.ts';
import { resultJson, WatchStream } from '../server/http/browser/watch-stream.ts';
import { SimulatedClock } from '../testing/index.ts';
import { applySplices } from './core/client-protocol.ts';
import { changesBetween } from './core/result-changes.ts';
import { SharedWatch, UserQuery } from './user-query.ts';
import { WatchMemory } from './watch-memory.ts';

type Row = Readonly<Record<string, Value>>;
const times = <T>(count: number, make: (at: number) => T): T[] =>
  Array.from({ length: count }, (_, at) => make(at));
const rowOf = (id: number): Row => ({ id, title: `Row ${id} of a long list`, done: false });

const SHAPES: Readonly<Record<string, (rows: readonly Row[]) => Value>> = {
  list: (rows) => rows,
  page: (rows) => ({ rows, next: rows.length % 2 === 0 ? null : 'cursor' }),
  columns: (rows) =>
    times(4, (at) => ({ at, cards: rows.filter(({ id }) => Number(id) % 4 === at) })),
  byId: (rows) => Object.fromEntries(rows.map((row) => [Number(row['id']), row])),
  byName: (rows) => Object.fromEntries(rows.map((row) => [`row ${Number(row['id'])}`, row])),
  numbers: (rows) =>
    rows.flatMap((row) =>
      times(20, (at) => (Number(row['id']) + at) % (row['done'] === true ? 7 : 300)),
    ),
};

const position = fc.nat(200);
const field = fc.oneof(
  fc.jsonValue({ maxDepth: 2 }),
  fc.constantFrom<Value>(2n ** 60n, Uint8Array.of(1, 2), Decimal.parse('1.50')!, 'é😀'.repeat(50)),
) as fc.Arbitrary<Value>;
const name = fc.constantFrom('title', 'length', 'value', 'items', '__proto__', 'toJSON', '7');
const edit = fc.oneof(
  fc.tuple(position, name, field).map(
    ([at, key, value]) =>
      (rows: Row[]) =>
        rows.map((row, own) => (own === at % rows.length ? { ...row, [key]: value } : row)),
  ),
  fc.tuple(position, fc.nat(999)).map(
    ([at, id]) =>
      (rows: Row[]) =>
        rows.toSpliced(at, 0, rowOf(id)),
  ),
  fc.tuple(position, fc.nat(5)).map(
    ([at, count]) =>
      (rows: Row[]) =>
        rows.toSpliced(at, count),
  ),
  // These duplicate and move some rows.
  fc.tuple(position, position, fc.boolean()).map(
    ([from, to, isCopy]) =>
      (rows: Row[]) =>
        rows.toSpliced(from, isCopy ? 0 : 3).toSpliced(to, 0, ...rows.slice(from, from + 3)),
  ),
  fc.constantFrom(
    (rows: Row[]) => rows.toReversed(),
    (rows: Row[]) => rows,
    (rows: Row[]) => (rows.length > 0 ? [] : times(100, rowOf)),
  ),
);
const shapeName = fc.constantFrom(...Object.keys(SHAPES));
const step = fc.oneof(
  { weight: 8, arbitrary: edit },
  { weight: 5, arbitrary: fc.constant('read' as const) },
  {
    weight: 1,
    arbitrary: fc.constantFrom('stall' as const, 'reconnect' as const, 'turn' as const),
  },
  { weight: 1, arbitrary: fc.record({ shape: shapeName }) },
);

/** One user's query on a router, whose runs the test plays. */
function watchedQuery(bytes: number) {
  const memory = new WatchMemory({ watches: Infinity, bytes });
  const call = { role: 'r', name: 'q', input: null, user: 'ada', group: 'g', isAnonymous: false };
  const query = new UserQuery('key', call);
  return {
    query,
    open(onUpdate: () => void, client?: string): SharedWatch {
      const onClose = (own: SharedWatch): boolean => query.watches.delete(own);
      const watch = new SharedWatch({ firstRun: 0, client, memory, onUpdate, onClose });
      query.watches.add(watch);
      return watch;
    },
    publish(result: Uint8Array, turns = 0): void {
      query.succeeded({ result, bucketId: 1, turns: new Map([['page', turns]]), spaces: [] });
    },
  };
}
type Watched = ReturnType<typeof watchedQuery>;

/** The browser client on a socket that passes on events only during `read`. */
function browserOf(watched: Watched) {
  const state = { shown: '', changes: 0, lastEvent: '' };
  const show = (result: unknown): void => void (state.shown = JSON.stringify(result));
  const watcher = new Watcher({ name: 'q', client: 'page' }, show, {});
  let close = (): void => undefined;
  let pass = (): boolean => false;
  const post = async (_path: string, { acceptsChanges }: WatchRequest): Promise<Response> => {
    const stream = new WatchStream({
      clock: new SimulatedClock(),
      describe: () => ({ code: 'NO_LEADER', message: '', status: 503 }),
      heartbeat: { heartbeatMs: 60_000 },
      acceptsChanges,
    });
    stream.start(0, (onUpdate) => watched.open(onUpdate, 'page'));
    const start = (socket: ReadableStreamDefaultController): void => {
      close = () => {
        stream.destroy();
        socket.close();
      };
      pass = () => {
        const chunk = stream.read() as Buffer | null;
        if (chunk === null) return false;
        state.lastEvent = String(chunk);
        if (state.lastEvent.includes('{"at":0,"change"')) state.changes++;
        socket.enqueue(chunk);
        return true;
      };
    };
    const headers = { 'content-type': 'text/event-stream' };
    return new Response(new ReadableStream({ start }), { headers });
  };
  const ignore = (): void => undefined;
  const transport = { post, token: async () => undefined, builds: { saw: ignore } };
  const listener = { onOpen: ignore, onFailed: ignore, onAnswered: ignore };
  let ended: Promise<void> | undefined;
  const disconnect = async (): Promise<void> => {
    close();
    await ended;
  };
  return {
    state,
    disconnect,
    async connect(): Promise<void> {
      await disconnect();
      const connection = new WatchConnection(transport as unknown as Transport, listener);
      ended = connection.run([watcher], undefined);
      await turn();
    },
    async read(): Promise<void> {
      do await turn();
      while (pass());
    },
  };
}

describe('a client that applies changes', () => {
  it('has the whole result in a browser, through reconnections, errors and skipped results', async () => {
    let changes = 0;
    const steps = fc.array(step, { minLength: 10, maxLength: 30 });
    // With little memory, the router forgets what a slow client has.
    const memory = fc.constantFrom(Infinity, Infinity, 16_000);
    const property = fc.property(shapeName, steps, memory, async (first, script, bytes) => {
      const watched = watchedQuery(bytes);
      const browser = browserOf(watched);
      let [shape, rows, turns, isStale] = [first, times(100, rowOf), 0, false];
      const current = (): Uint8Array => encode(SHAPES[shape]!(rows));
      try {
        for (const next of ['reconnect', 'read', ...script, 'turn', 'read'] as const) {
          if (next === 'read') {
            await browser.read();
            const expected = JSON.stringify(JSON.parse(resultJson(current())));
            assert.ok(isStale || browser.state.shown === expected, browser.state.lastEvent);
            continue;
          }
          isStale = next === 'stall';
          if (next === 'reconnect') await browser.connect();
          else if (next === 'turn') turns++;
          else if (typeof next === 'function') rows = next(rows);
          else if (typeof next === 'object') shape = next.shape;
          if (isStale) watched.query.stalled(new ClusterError('NO_LEADER'));
          else watched.publish(current(), turns);
        }
      } finally {
        await browser.disconnect();
      }
      changes += browser.state.changes;
    });
    await fc.assert(property, { numRuns: 60 });
    assert.ok(changes > 60, `Only ${changes} results were sent as changes.`);
  });

  it('has the very bytes of the result in Node', async () => {
    let changes = 0;
    const edits = fc.array(fc.array(edit, { maxLength: 4 }), { minLength: 3, maxLength: 8 });
    const property = fc.property(shapeName, edits, (shape, script) => {
      let rows = times(100, rowOf);
      let held = encode(SHAPES[shape]!(rows));
      for (const some of script) {
        rows = some.reduce((before, next) => next(before), rows);
        const result = encode(SHAPES[shape]!(rows));
        const splices = changesBetween(held, result)?.splices;
        held = splices === undefined ? result : applySplices(held, encode(splices));
        if (splices !== undefined) changes++;
        assert.equal(Buffer.compare(held, result), 0);
      }
    });
    await fc.assert(property, { numRuns: 60 });
    assert.ok(changes > 60, `Only ${changes} results were sent as changes.`);
  });

  it('gets a few bytes for a row that changes, comes, goes or moves, whatever the shape', async () => {
    const rows = times(500, rowOf);
    const edited = [
      rows.with(250, { ...rows[250], done: true }),
      rows.with(499, rowOf(503)),
      [rowOf(500), ...rows.slice(0, -1)],
      rows.toSpliced(100, 1),
      [rows[400]!, ...rows.toSpliced(400, 1)],
    ];
    // A change of an object's keys lists them all.
    for (const [shape, make] of Object.entries(SHAPES))
      for (const next of shape.startsWith('by') ? edited.slice(0, 1) : edited) {
        const watched = watchedQuery(Infinity);
        const browser = browserOf(watched);
        await browser.connect();
        const [before, after] = [encode(make(rows)), encode(make(next))];
        for (const result of [before, after]) {
          watched.publish(result);
          await browser.read();
        }
        await browser.disconnect();
        const { lastEvent } = browser.state;
        assert.ok(lastEvent.length < 600, `${shape}: ${lastEvent.slice(0, 1000)}`);
        assert.ok(encode(changesBetween(before, after)!.splices).length < 300, shape);
      }
  });

  it('gets changes after skipping results, unless outdated results fill their share of the memory', () => {
    const watched = watchedQuery(4 * 2500);
    const results = times(4, (at) => encode(`${at}`.repeat(1100)));
    const watches = results.slice(0, 3).map((result) => {
      const watch = watched.open(() => undefined);
      watched.publish(result);
      watch.take();
      return watch;
    });
    watched.publish(results[3]!);
    const previousOf = (watch: SharedWatch): unknown => Reflect.get(watch.take()!, 'previous');
    assert.deepEqual(watches.map(previousOf), [results[0], results[1], undefined]);
    watched.publish(results[0]!);
    assert.deepEqual(watches.map(previousOf), [results[3], results[3], results[3]]);
  });
});
