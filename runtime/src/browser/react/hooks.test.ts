/** Renders the hooks with React under StrictMode. `test/integration/board-page.test.ts` runs them against a cluster. */
import assert from 'node:assert/strict';
import { after, afterEach, before, beforeEach, describe, it } from 'node:test';
import { Activity, act, createElement, StrictMode } from 'react';
import { type Container, createRoot, hydrateRoot, type Root } from 'react-dom/client';
import { renderToString } from 'react-dom/server';
import {
  ApiError,
  type ConnectOptions,
  connect,
  type LocalResults,
  type MutationOptions,
  type Preloaded,
  type WatchOptions,
} from '../index.ts';
import { skip, useList, useMutation, useQuery } from './index.ts';

const FAILURE = new ApiError({ code: 'FORBIDDEN', status: 403, message: 'No.' });
/** This is all that React DOM needs of a browser, as long as components render no elements. */
const GLOBALS = { window: { HTMLIFrameElement: Map }, IS_REACT_ACT_ENVIRONMENT: true };
const container = (): Container =>
  Object.assign(new EventTarget(), {
    nodeType: 1,
    tagName: 'DIV',
    ownerDocument: new EventTarget(),
  });

class FakeQuery<Input, Result> {
  readonly #open = new Map<string, WatchOptions & { onResult(result: Result): void }>();
  starts = 0;

  get inputs(): unknown[] {
    return [...this.#open.keys()].map((json): unknown => JSON.parse(json));
  }

  watch(input: Input, onResult: (result: Result) => void, options?: WatchOptions): () => void {
    this.starts++;
    this.#open.set(JSON.stringify(input), { ...options, onResult });
    return () => this.#open.delete(JSON.stringify(input));
  }

  async send(input: Input, result: Result): Promise<void> {
    await act(async () => this.#open.get(JSON.stringify(input))!.onResult(result));
  }

  async report(input: Input, callback: 'onError' | 'onStale', error = FAILURE): Promise<void> {
    const watch = this.#open.get(JSON.stringify(input))!;
    if (callback === 'onError') this.#open.delete(JSON.stringify(input));
    await act(async () => watch[callback]!(error));
  }
}

/** Returns a query of a real client, whose watches are fake. Its `load` returns what a server would pass to the page. */
function queryOf<Input, Result>(token?: ConnectOptions['token'], name = 'notes') {
  let answer: unknown;
  const client = connect('http://127.0.0.1/api', {
    token,
    fetch: async () => Response.json({ result: answer }),
  });
  const method = Reflect.get(client, name) as { preload(input?: Input): Promise<unknown> };
  const load = async (input: Input | undefined, result: Result): Promise<Preloaded<Result>> => {
    answer = result;
    return JSON.parse(JSON.stringify(await method.preload(input))) as Preloaded<Result>;
  };
  return Object.assign(new FakeQuery<Input, Result>(), {
    load,
    '~origin': Reflect.get(method, '~origin') as unknown,
  });
}

const jwtOf = (claims: object): string =>
  `e30.${Buffer.from(JSON.stringify(claims)).toString('base64url')}.c2ln`;
const distinct = (states: readonly { data: unknown }[]): unknown[] =>
  states.map(({ data }) => data).filter((data, at, all) => at === 0 || data !== all[at - 1]);

describe('the React hooks', () => {
  let root: Root;
  before(() => void Object.assign(globalThis, GLOBALS));
  after(() => Object.keys(GLOBALS).forEach((name) => Reflect.deleteProperty(globalThis, name)));
  beforeEach(() => void (root = createRoot(container())));
  afterEach(async () => {
    await act(async () => root.unmount());
  });

  async function render<State>(use: (text: string) => State, first = 'a') {
    const states: State[] = [];
    const Probe = ({ text }: { text: string }): null => {
      states.push(use(text));
      return null;
    };
    const show = async (text: string): Promise<void> => {
      await act(async () =>
        root.render(createElement(StrictMode, null, createElement(Probe, { text }))),
      );
    };
    await show(first);
    return { states, show, now: () => states.at(-1)! };
  }

  it('share one watch for equal inputs, and stop it with the last component', async () => {
    const query = new FakeQuery<{ text: string }, number>();
    const { now, show } = await render((text) => [
      useQuery(query, { text }),
      useQuery(query, { text }),
    ]);
    assert.equal(now()[0]?.isLoading, true);
    await query.send({ text: 'a' }, 1);
    await show('a');
    assert.deepEqual([now().map(({ data }) => data), query.starts], [[1, 1], 1]);
    await act(async () => root.render(null));
    assert.deepEqual(query.inputs, []);
  });

  it('never show the result of another input, and watch nothing for skip', async () => {
    const query = new FakeQuery<string, number>();
    const { states, now, show } = await render((text) => useQuery(query, text || skip));
    await query.send('a', 1);
    states.length = 0;
    await show('b');
    assert.deepEqual(query.inputs, ['b']);
    await show('');
    assert.ok(states.every(({ data }) => data === undefined));
    assert.deepEqual([now().isLoading, query.inputs], [false, []]);
  });

  it('keep the objects of unchanged rows, also when those move, repeat or a list grows', async () => {
    const rowsOf = (...ids: number[]) => ids.map((id) => ({ id, tags: ['new'] }));
    type Rows = ReturnType<typeof rowsOf>;
    const query = new FakeQuery<{ first: number }, { rows: Rows; next: string }>();
    const { now } = await render(() => useList(query, {}, { pageSize: 4 }));
    const placesAfter = async (first: number, rows: Rows): Promise<number[]> => {
      const previous = now().rows;
      await query.send({ first }, { rows: structuredClone(rows), next: 'more' });
      assert.deepEqual(now().rows, rows);
      return now().rows.map((row) => previous.indexOf(row));
    };
    await placesAfter(4, rowsOf(1, 2, 2, 3));
    const [{ rows }, { tags }] = [now(), now().rows[1]!];
    await placesAfter(4, rowsOf(1, 2, 2, 3));
    assert.equal(now().rows, rows);
    assert.deepEqual(await placesAfter(4, rowsOf(1, 9, 2, 3)), [0, -1, 1, 3]);
    assert.equal(now().rows[1]?.tags, tags);
    assert.deepEqual(await placesAfter(4, rowsOf(3, 4, 1, 2)), [3, -1, 0, 2]);
    await act(async () => now().loadMore());
    assert.deepEqual(await placesAfter(8, rowsOf(3, 4, 1, 2, 5)), [0, 1, 2, 3, -1]);
  });

  it('show the dates and bigints of an optimistic update as they are', async () => {
    const query = new FakeQuery<string, unknown[]>();
    const { now } = await render((text) => useQuery(query, text));
    for (const value of [new Date(0), new Date(0).toJSON(), new Date(1), 1n, '1', {}, []]) {
      await query.send('a', [{ value }]);
      assert.deepEqual(now().data, [{ value }]);
    }
  });

  it('keep a stale result, drop it at an error, and can try again', async () => {
    const query = new FakeQuery<string, number>();
    const { now, states } = await render((text) => useQuery(query, text));
    const { retry } = states[1]!;
    await query.send('a', 1);
    await query.report('a', 'onStale');
    assert.partialDeepStrictEqual(now(), { data: 1, isStale: true });
    await query.report('a', 'onError');
    assert.deepEqual([now().data, now().error, query.inputs], [undefined, FAILURE, []]);
    retry();
    await query.send('a', 2);
    now().retry();
    assert.deepEqual([now().data, now().error, query.starts], [2, undefined, 2]);
  });

  it('keep the previous result live while the user types', async () => {
    const query = new FakeQuery<string, number>();
    const { now, show } = await render((text) => useQuery(query, text, { keepPrevious: true }));
    await query.send('a', 1);
    await show('ab');
    await show('abc');
    await query.send('a', 2);
    assert.partialDeepStrictEqual(now(), { data: 2, isLoading: true });
    await query.send('abc', 3);
    assert.deepEqual([now().data, query.inputs, query.starts], [3, ['abc'], 3]);
  });

  it('grow a list by whole results, which stay live while it loads or fails to', async () => {
    const query = new FakeQuery<
      { text: string; first: number },
      { rows: number[]; next: string | null }
    >();
    const { states, now, show } = await render((text) => useList(query, { text }, { pageSize: 2 }));
    const [two, four] = [
      { text: 'a', first: 2 },
      { text: 'a', first: 4 },
    ];
    await query.send(two, { rows: [2, 3], next: 'more' });
    const { loadMore } = now();
    states.length = 0;
    await act(async () => loadMore());
    await act(async () => [loadMore, now().loadMore].forEach((again) => again()));
    assert.deepEqual(query.inputs, [two, four]);
    await query.report(four, 'onError');
    await query.send(two, { rows: [1, 2], next: 'more' });
    assert.equal(now().error, FAILURE);
    await act(async () => now().loadMore());
    await query.send(four, { rows: [1, 2, 3], next: null });
    assert.deepEqual([...new Set(states.map(({ rows }) => rows.join('')))], ['23', '12', '123']);
    await act(async () => now().loadMore());
    assert.deepEqual([now().hasMore, query.inputs], [false, [four]]);

    await show('b');
    await act(async () => loadMore());
    assert.deepEqual([now().rows, query.inputs], [[], [{ text: 'b', first: 2 }]]);
  });

  it('share a watch, and keep the pages of a list, whatever the order of the fields', async () => {
    type Filter = { range: { from: number; to: number }; tag: string };
    const query = new FakeQuery<Filter & { first: number }, { rows: number[]; next: string }>();
    const filter = { range: { from: 0, to: 9 }, tag: 't' };
    const reordered = { tag: 't', range: { to: 9, from: 0 } };
    const { now, show } = await render((text) => ({
      list: useList(query, text === 'a' ? filter : reordered, { pageSize: 1 }),
      same: useQuery(query, { first: 1, ...reordered }),
    }));
    await query.send({ ...filter, first: 1 }, { rows: [1], next: 'more' });
    await act(async () => now().list.loadMore());
    await query.send({ ...filter, first: 2 }, { rows: [1, 2], next: 'more' });
    await show('b');
    assert.deepEqual([now().list.rows, now().same.data?.rows, query.starts], [[1, 2], [1], 2]);
  });

  it('report why a list that could not grow has lost its rows, and bring them back', async () => {
    const query = new FakeQuery<{ first: number }, { rows: number[]; next: string }>();
    const tooLarge = new ApiError({ code: 'REQUEST_INVALID', status: 400, message: 'Too many.' });
    const { now } = await render(() => useList(query, {}, { pageSize: 1 }));
    await query.send({ first: 1 }, { rows: [1], next: 'more' });
    await act(async () => now().loadMore());
    await query.report({ first: 2 }, 'onError', tooLarge);
    for (const again of ['retry', 'loadMore'] as const) {
      await query.report({ first: 1 }, 'onError');
      assert.deepEqual([now().rows, now().error], [[], FAILURE]);
      await act(async () => now()[again]());
      await query.report({ first: 2 }, 'onError', tooLarge);
      await query.send({ first: 1 }, { rows: [1], next: 'more' });
      assert.deepEqual([now().rows, now().error], [[1], tooLarge]);
    }
  });

  it('give an optimistic update the input as it was sent, with its types', async () => {
    class Line {
      count = 1n;
    }
    const link = new URL('https://shop.example/cart');
    const formOf = () => ({ at: new Date(0), lines: [new Line()], note: undefined, link });
    const seen: unknown[] = [];
    const mutation = async (_input: object, options?: MutationOptions): Promise<void> =>
      options?.optimistic?.({} as LocalResults);
    const { now } = await render(() =>
      useMutation(mutation, { optimistic: (_local, input) => seen.push(input) }),
    );
    const form = formOf();
    await act(() => now().mutate(new Proxy(form, {})));
    form.at.setTime(1);
    form.lines[0]!.count++;
    assert.deepEqual(seen, [formOf()]);
  });

  it('track overlapping mutations, with the options of the latest render', async () => {
    const calls: PromiseWithResolvers<number>[] = [];
    const updates: string[] = [];
    const mutation = (_input: number, options?: MutationOptions): Promise<number> => {
      options?.optimistic?.({} as LocalResults);
      calls.push(Promise.withResolvers());
      return calls.at(-1)!.promise;
    };
    const { now, show } = await render((text) =>
      useMutation(mutation, { optimistic: (_local, input) => updates.push(`${text}${input}`) }),
    );
    const { mutate } = now();
    await act(async () => void mutate(1));
    await show('b');
    await act(async () => void mutate(2));
    assert.deepEqual([updates, now().mutate], [['a1', 'b2'], mutate]);
    await act(async () => calls[0]!.reject(FAILURE));
    assert.equal(now().isPending, true);
    await act(async () => calls[1]!.resolve(2));
    assert.deepEqual([now().isPending, now().error], [false, FAILURE]);
    await act(async () => void mutate(3));
    assert.equal(now().error, undefined);
  });

  describe('with a preload', () => {
    const unmount = () => act(async () => root.render(null));

    it('hydrate with its result, keep that while the watch is stale, and drop it at an error', async () => {
      const preloaded = await queryOf<object, number>('ada').load(undefined, 1);
      const query = queryOf<object, number>(async () => 'ada');
      const states: ReturnType<typeof useQuery>[] = [];
      const Probe = (): null => {
        states.push(useQuery(query, {}, { preloaded }));
        return null;
      };
      const page = createElement(StrictMode, null, createElement(Probe));
      renderToString(page);
      await act(async () => void (root = hydrateRoot(container(), page)));
      await query.report({}, 'onStale');
      assert.partialDeepStrictEqual(states.at(-1), { data: 1, isStale: true });
      await query.report({}, 'onError');
      assert.deepEqual(distinct(states), [1, undefined]);
      assert.ok(states.every(({ isLoading }) => !isLoading));
    });

    it('show none of another query, input or user', async () => {
      const ada = jwtOf({ sub: 'adä?>', exp: 1 });
      const preloaded = await queryOf<string, number>(ada).load('a', 1);
      let id = 0;
      const shown = async (query: FakeQuery<string, number>, input = 'a'): Promise<unknown[]> => {
        const own = { ...preloaded, id: `${preloaded.id}${id++}` };
        return distinct((await render(() => useQuery(query, input, { preloaded: own }))).states);
      };
      const renewed = jwtOf({ sub: 'adä?>', exp: 2 });
      for (const token of [ada, renewed, () => renewed, undefined])
        assert.deepEqual(await shown(queryOf(token)), [1]);
      assert.deepEqual(await shown(queryOf(async () => renewed)), [undefined, 1]);
      const max = jwtOf({ sub: 'max' });
      for (const token of [
        max,
        'opaque',
        () => max,
        async () => max,
        () => undefined,
        () => assert.fail(),
      ])
        assert.deepEqual(await shown(queryOf(token)), [undefined]);
      assert.deepEqual(await shown(queryOf(ada), 'b'), [undefined]);
      assert.deepEqual(await shown(queryOf(ada, 'others')), [undefined]);
      const ofMax = queryOf<string, number>(max);
      const html = renderToString(
        createElement(() => `${useQuery(ofMax, 'a', { preloaded }).data}`),
      );
      assert.equal(html, 'undefined');
    });

    it('show none that the client of an earlier login has had', async () => {
      const [first, second] = [queryOf<string, number>(), queryOf<string, number>()];
      const preloaded = await first.load('a', 1);
      const { now, show } = await render((login) =>
        useQuery(login === 'a' ? first : second, 'a', { preloaded: { ...preloaded } }),
      );
      assert.equal(now().data, 1);
      await show('b');
      assert.partialDeepStrictEqual(now(), { data: undefined, isLoading: true });
    });

    it('never go back to it after a later result, but take one that equals the last', async () => {
      const query = queryOf<string, number>('ada');
      const visit = async (preloaded: Preloaded<number>): Promise<unknown[]> => {
        const { states } = await render(() => useQuery(query, 'a', { preloaded }));
        await query.send('a', 3);
        await unmount();
        return distinct(states);
      };
      const [one, two, three] = [
        await query.load('a', 1),
        await query.load('a', 2),
        await query.load('a', 3),
      ];
      assert.deepEqual(await visit(one), [1, 3]);
      assert.deepEqual(await visit(one), [undefined, 3]);
      assert.deepEqual(await visit(two), [undefined, 3]);
      assert.deepEqual(await visit(three), [3]);
    });

    it('do not go back to it when React shows a hidden page again', async () => {
      const query = queryOf<string, number>('ada');
      const preloaded = await query.load('a', 1);
      const states: { data: unknown }[] = [];
      const Probe = (): null => {
        states.push(useQuery(query, 'a', { preloaded }));
        return null;
      };
      const show = (mode: 'visible' | 'hidden') =>
        act(async () =>
          root.render(createElement(Activity, { mode, children: createElement(Probe) })),
        );
      await show('visible');
      await query.send('a', 2);
      await show('hidden');
      await show('visible');
      await query.send('a', 3);
      assert.deepEqual(distinct(states).filter(Boolean), [1, 2, 3]);
    });

    it('start a list with its size, grow it before the first result, and do not go back to it', async () => {
      const query = queryOf<{ first: number }, { rows: number[]; next: string | null }>('ada');
      const preloaded = await query.load({ first: 1 }, { rows: [1], next: 'more' });
      const useRows = () => useList(query, {}, { preloaded, pageSize: 2 });
      const { states, now } = await render(useRows);
      await act(async () => now().loadMore());
      await query.send({ first: 3 }, { rows: [2, 3], next: null });
      assert.deepEqual([...new Set(states.map(({ rows }) => rows.join('')))], ['1', '23']);
      await unmount();
      assert.deepEqual((await render(useRows)).now().rows, []);
    });

    it('reject a promise or a bare result in its place', () => {
      const query = new FakeQuery<string, number>();
      for (const preloaded of [Promise.resolve(), [1]] as never[]) {
        const page = createElement(() => useQuery(query, 'a', { preloaded }).data);
        assert.throws(() => renderToString(page), /must be the awaited result of api.NAME.preload/);
      }
    });
  });

  it('start no watch on a server, and reject wrong arguments', () => {
    const query = new FakeQuery<{ text: string }, { rows: []; next: null }>();
    const html = (use: () => { isLoading: boolean }): string =>
      renderToString(createElement(() => String(use().isLoading)));
    // @ts-expect-error The input has the wrong type.
    const useWrongInput = () => useQuery(query, { text: 1 });
    // @ts-expect-error The query takes no `first`.
    const useWrongList = () => useList(query, { text: 'a' }, { pageSize: 0 });
    assert.deepEqual([html(useWrongInput), query.starts], ['true', 0]);
    assert.throws(() => html(useWrongList), /pageSize must be a positive integer, not 0/);
  });
});
