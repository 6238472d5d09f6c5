/** Live queries. An operation changes one row of each watched key, and waits until every watcher has seen that change. */
import { setMaxListeners } from 'node:events';
import { atMost } from '../../comparison.ts';
import type { Bed } from '../bed.ts';
import { BOARDS, type Owners, ownerOf, ROOM, ROOM_USERS, SMALL, times, USER } from '../data.ts';
import type { Measure, Row } from '../row.ts';
import { openPage, through } from '../transports.ts';

type Result = { readonly price: number } | readonly { readonly price: number }[] | null | undefined;

interface Watcher {
  readonly key: { readonly owner: string; readonly n: number };
  readonly user: string;
  readonly signal: AbortSignal;
  readonly onResult: (result: Result) => void;
  readonly onError: (error: unknown) => void;
}

interface Audience {
  readonly watchers: number;
  readonly owners: Owners;
  readonly query: 'getItem' | 'list' | 'priceInAll';
  readonly watch: (bed: Bed, query: Audience['query'], watcher: Watcher) => void;
  readonly hasManyUsers?: boolean;
}

const inClient: Audience['watch'] = ({ store }, query, { key, signal, onResult, onError }) => {
  const consume = async (): Promise<void> => {
    for await (const result of store[query].watch(key, { signal })) onResult(result);
  };
  consume().catch(onError);
};

const inPage: Audience['watch'] = (bed, query, { key, user, signal, onResult, onError }) => {
  signal.addEventListener('abort', openPage(bed, user)[query].watch(key, onResult, { onError }));
};

/** The row that changes. It is in the middle of a list, so that neither end of the list is a special case. */
const CHANGED = 50;

function watched({ watchers, owners, query, watch, hasManyUsers = false }: Audience): Measure {
  const keyOf = (at: number) => ({ owner: ownerOf(owners, at), n: CHANGED });
  const open = async (bed: Bed, resources: AsyncDisposableStack) => {
    const ended = new AbortController();
    setMaxListeners(0, ended.signal);
    resources.defer(() => ended.abort());
    let wanted: number | undefined;
    let waiting = new Set(times(watchers, (at) => at));
    let delivered = Promise.withResolvers<boolean>();
    for (const at of [...waiting]) {
      watch(bed, query, {
        key: keyOf(at),
        user: hasManyUsers ? `user-${at}` : USER,
        signal: ended.signal,
        onResult(result) {
          const isWanted = wanted === undefined || priceIn(result, owners) === wanted;
          if (isWanted && waiting.delete(at) && waiting.size === 0) delivered.resolve(true);
        },
        onError: (error) => delivered.reject(error),
      });
    }
    await delivered.promise;
    return async (price: number): Promise<boolean> => {
      [wanted, waiting] = [price, new Set(times(watchers, (at) => at))];
      delivered = Promise.withResolvers();
      const writes = times(owners.count, (at) => bed.store.setPrice({ ...keyOf(at), price }));
      const [isDelivered] = await Promise.all([delivered.promise, ...writes]);
      return isDelivered;
    };
  };
  return through(open)({ callers: 1, units: watchers, run: (change, at) => change(at) });
}

function priceIn(result: Result, { rows }: Owners): number | undefined {
  if (result === null || result === undefined) return undefined;
  if ('price' in result) return result.price;
  return result.length === rows ? result[CHANGED]?.price : undefined;
}

export const liveRows: readonly Row[] = [
  {
    name: 'live-one-key',
    about: 'a delivery to one of 1,000 watchers of a row, in one Node client',
    measure: watched({ watchers: 1000, owners: ROOM, query: 'getItem', watch: inClient }),
    baseline: 'fn-get',
  },
  {
    name: 'live-query-all',
    about: 'the same through a queryAll',
    measure: watched({ watchers: 1000, owners: ROOM, query: 'priceInAll', watch: inClient }),
    baseline: 'live-one-key',
  },
  {
    name: 'live-many-keys',
    about: 'a change of one of 100 watched rows, and its delivery',
    measure: watched({ watchers: SMALL.count, owners: SMALL, query: 'getItem', watch: inClient }),
    baseline: 'fn-update',
  },
  {
    name: 'live-list-500',
    about: 'a change of one row in a watched list of 500, and its delivery',
    measure: watched({ watchers: BOARDS.count, owners: BOARDS, query: 'list', watch: inClient }),
    baseline: 'live-many-keys',
    compares: 'sentBytes',
    goal: atMost(2500, 'ours'),
  },
  {
    name: 'live-browser-one-user',
    about: "a delivery to one of a user's 400 pages that watch a row",
    measure: watched({ watchers: 400, owners: ROOM, query: 'getItem', watch: inPage }),
    baseline: 'route-get',
  },
  {
    name: 'live-browser-room',
    about: 'a delivery to one of 200 users who watch a row behind a guard',
    measure: watched({
      watchers: ROOM_USERS,
      owners: ROOM,
      query: 'getItem',
      watch: inPage,
      hasManyUsers: true,
    }),
    baseline: 'live-browser-one-user',
  },
  {
    name: 'live-browser-room-all',
    about: 'the same through a queryAll',
    measure: watched({
      watchers: ROOM_USERS,
      owners: ROOM,
      query: 'priceInAll',
      watch: inPage,
      hasManyUsers: true,
    }),
    baseline: 'live-browser-room',
  },
  {
    name: 'live-browser-room-list',
    about: 'the same for a list of 100 rows, of which one changes',
    measure: watched({
      watchers: ROOM_USERS,
      owners: ROOM,
      query: 'list',
      watch: inPage,
      hasManyUsers: true,
    }),
    baseline: 'live-browser-one-user',
    goal: atMost(8),
  },
];
