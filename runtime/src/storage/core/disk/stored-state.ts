/** The metadata record of the on-disk store of disk spaces: the store's WAL position, and each index's key prefix. */
import type { Position } from '../../../contract/instance-status.ts';
import { decode } from '../../../net/core/msgpack/decode.ts';
import { MsgpackWriter } from '../../../net/core/msgpack/encode.ts';
import type { Value } from '../../../net/core/values/values.ts';
import type { IndexDefinition } from '../spaces/space-definition.ts';
import { IndexKeys } from './index-keys.ts';
import type { OrderedStore } from './ordered-store.ts';

const VERSION = 1;
/** The key of the metadata record. It cannot clash with an index entry, which starts with a nonzero index number. */
const STATE_KEY = new Uint8Array(4);

/** How far an index has been filled with the rows that are older than the index. */
interface Unfilled {
  /** The store key of the row at which to continue. */
  readonly from: Uint8Array;
  readonly rows: number;
}

export interface StoredIndex {
  definition: IndexDefinition;
  readonly keys: IndexKeys;
  /** The four bytes that start the store key of every entry of this index. They encode `number`. */
  readonly prefix: Uint8Array;
  readonly number: number;
  /** True while the index exists on disk although the WAL row that creates it has not been applied to the store. */
  isEarly: boolean;
  /** Undefined once every row has its entry. */
  unfilled: Unfilled | undefined;
}

export interface StoredSpace {
  readonly id: number;
  rows: number;
  /** The total size of the tuples. */
  bytes: number;
  indexes: StoredIndex[];
}

export interface StoredState {
  position: Position;
  /** True while a snapshot is being loaded into the store, whose content is incomplete until the load ends. */
  isFilling: boolean;
  /** The WAL position at which the snapshot that filled the store was finished, or undefined if no snapshot did. */
  filledTo: Position | undefined;
  /** The number that the next index gets as its key prefix in the store. Numbers are never reused. */
  nextNumber: number;
  readonly spaces: Map<number, StoredSpace>;
  /** The numbers of dropped indexes that still have entries in the store. */
  garbage: number[];
}

interface EncodedState {
  readonly version: number;
  readonly term: number;
  readonly sequence: number;
  readonly isFilling: boolean;
  readonly filledTo?: Position;
  readonly nextNumber: number;
  readonly garbage: readonly number[];
  readonly spaces: readonly {
    readonly id: number;
    readonly rows: number;
    readonly bytes?: number;
    readonly indexes: readonly {
      readonly number: number;
      readonly definition: IndexDefinition;
      readonly unfilled?: Unfilled;
    }[];
  }[];
}

export function prefixOf(number: number): Uint8Array {
  return Uint8Array.of(number >>> 24, number >>> 16, number >>> 8, number);
}

export function storedIndex(
  definition: IndexDefinition,
  number: number,
  isEarly: boolean,
): StoredIndex {
  const keys = new IndexKeys(definition);
  return { definition, keys, prefix: prefixOf(number), number, isEarly, unfilled: undefined };
}

export function loadState(store: Pick<OrderedStore, 'get' | 'walk'>): StoredState {
  const bytes = store.get(STATE_KEY);
  if (bytes === undefined) {
    const position = { term: 0, sequence: 0 };
    return {
      position,
      isFilling: false,
      filledTo: undefined,
      nextNumber: 1,
      spaces: new Map(),
      garbage: [],
    };
  }
  const state = decode(bytes) as unknown as EncodedState;
  if (state.version !== VERSION) {
    throw new Error(`the store of disk spaces has format version ${state.version}, not ${VERSION}`);
  }
  const { term, sequence, isFilling, filledTo, garbage } = state;
  const unknown = unknownNumbers(store, state.nextNumber);
  const spaces = state.spaces.map(({ id, rows, bytes = 0, indexes }): [number, StoredSpace] => {
    const stored = indexes.map(({ number, definition, unfilled }) => ({
      ...storedIndex(definition, number, false),
      unfilled,
    }));
    return [id, { id, rows, bytes, indexes: stored }];
  });
  return {
    position: { term, sequence },
    isFilling,
    filledTo,
    nextNumber: Math.max(state.nextNumber, ...unknown.map((number) => number + 1)),
    spaces: new Map(spaces),
    garbage: [...garbage, ...unknown],
  };
}

/**
 * Saves the metadata record. Call it only inside `store.change`.
 *
 * An index can be built before the WAL row that creates it is applied to the store. That row may still be removed from
 * the WAL. The record therefore lists such an index under `garbage`, so that its entries are deleted after a restart.
 */
export function saveState(store: OrderedStore, state: StoredState): void {
  const spaces = [...state.spaces.values()];
  const early = spaces.flatMap(({ indexes }) => indexes.filter(({ isEarly }) => isEarly));
  const encoded: EncodedState = {
    version: VERSION,
    ...state.position,
    isFilling: state.isFilling,
    ...(state.filledTo === undefined ? {} : { filledTo: state.filledTo }),
    nextNumber: state.nextNumber,
    garbage: [...state.garbage, ...early.map(({ number }) => number)],
    spaces: spaces.map(({ id, rows, bytes, indexes }) => ({
      id,
      rows,
      bytes,
      indexes: indexes
        .filter(({ isEarly }) => !isEarly)
        .map(({ number, definition, unfilled }) => ({
          number,
          definition,
          ...(unfilled && { unfilled }),
        })),
    })),
  };
  const writer = new MsgpackWriter();
  writer.value(encoded as unknown as Value);
  store.put(STATE_KEY, writer.take());
}

/**
 * Finds the numbers of indexes that have entries in the store but are missing from the metadata record, because a
 * previous process died between building them and saving the record.
 */
function unknownNumbers(store: Pick<OrderedStore, 'walk'>, first: number): readonly number[] {
  const found: number[] = [];
  let from = prefixOf(first);
  const to = prefixOf(0xffff_ffff);
  for (;;) {
    let key: Uint8Array | undefined;
    store.walk({ from, to }, (each) => {
      key = each;
      return false;
    });
    if (key === undefined) return found;
    const [a = 0, b = 0, c = 0, d = 0] = key;
    const number = ((a << 24) | (b << 16) | (c << 8) | d) >>> 0;
    found.push(number);
    from = prefixOf(number + 1);
  }
}
