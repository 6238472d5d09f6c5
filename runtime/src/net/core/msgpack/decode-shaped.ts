/**
 * Decodes the values of functions, and reads their frequent maps with generated code (see `shapes.ts`). The values and
 * errors are those of `decode.ts` and `decode-remembering.ts`, whose code reads every value but an array or a map.
 */
import { type RememberedItem, rememberItem, rememberItems } from '../values/remembered.ts';
import { setKey, type Value } from '../values/values.ts';
import { isAsciiAt, keyText, MsgpackReader } from './decode.ts';
import { isLossyKey, lossyItem, readRemembering, rememberKeysAt } from './decode-remembering.ts';
import { isShortExtension } from './extension.ts';
import { RecentExtension } from './recent-extension.ts';
import type { BegunMap, MapReader } from './shape-code.ts';
import { type Place, type Shape, type ShapeTree, valueShapes } from './shapes.ts';

/** Deeper values are left to the general decoder, so that both need about the same room on the stack. */
const DEPTH_MAX = 16;
/** V8 makes a dictionary of an array that is created much longer than this. */
const SIZED_ITEMS_MAX = 10_000;

type Properties = Record<string, Value>;

export class ShapedDecoder implements MapReader<Shape> {
  lossyCount = 0;
  readonly #shapes: ShapeTree;
  readonly #remembers: boolean;
  /** The entries that `lossyCount` counts, of all the maps that are being read. */
  readonly #lossy: (readonly [name: string, item: RememberedItem])[] = [];

  /** A decoder that `remembers` stands in for `readRemembering`, and any other for `MsgpackReader.value`. */
  constructor(shapes: ShapeTree, { remembers }: { readonly remembers: boolean }) {
    this.#shapes = shapes;
    this.#remembers = remembers;
  }

  read(reader: MsgpackReader): Value {
    this.begin();
    return this.#value(reader, this.#shapes.root, 0);
  }

  /** Forgets what an error has left behind. A caller of `entry` calls this before each map. */
  begin(): void {
    if (this.lossyCount > 0) this.#lossy.length = this.lossyCount = 0;
  }

  entry(reader: MsgpackReader, key: Place, depth: number): Value {
    const { bytes, position } = reader;
    const first = bytes[position] as number;
    if (first < 0x80) {
      reader.position = position + 1;
      return first;
    }
    const { lastText } = key;
    if (first === 0xa0 + lastText.length && isAsciiAt(bytes, position + 1, lastText)) {
      reader.position = position + 1 + lastText.length;
      return lastText;
    }
    return first >= 0xcc && first <= 0xd3 ? reader.integer() : this.#otherEntry(reader, key, depth);
  }

  remember(map: Properties, lossyCount: number): Value {
    rememberItems(map, this.#lossy.splice(lossyCount));
    this.lossyCount = lossyCount;
    return map;
  }

  resume(reader: MsgpackReader, begun: BegunMap<Shape>, depth: number): Value {
    const { count, keysAt, lossyCount, values } = begun;
    let shape = begun.key ?? this.#shapes.root;
    while (values.length < count) {
      const key = readKey(reader, shape);
      if (key === undefined) break;
      shape = key;
      values.push(this.entry(reader, key, depth));
    }
    const left = count - values.length;
    const code = left === 0 ? shape.code : undefined;
    const map = code === undefined ? mapOf(shape.names, values) : code.build(values);
    if (this.lossyCount > lossyCount) this.remember(map, lossyCount);
    if (code !== undefined) {
      this.#shapes.guesses[slotOf(reader.bytes, keysAt, count)] = code;
      return map;
    }
    if (this.#readRest(reader, map, left, depth)) rememberKeysAt(map, reader.bytes, keysAt, count);
    this.#shapes.missed(map, count);
    return map;
  }

  #otherEntry(reader: MsgpackReader, key: Place, depth: number): Value {
    const { bytes, position } = reader;
    const first = bytes[position] as number;
    const value = isShortExtension(first)
      ? (key.lastExtension ??= new RecentExtension()).read(reader)
      : this.#value(reader, key, depth);
    if (typeof value === 'object') return value;
    if (first >= 0xa0 && first < 0xc0) key.lastText = value as string;
    const item = this.#lossyItem(reader, position, value);
    if (item !== undefined) this.lossyCount = this.#lossy.push([key.name, item]);
    return value;
  }

  #value(reader: MsgpackReader, owner: Place, depth: number): Value {
    const { bytes, position } = reader;
    const first = bytes[position] as number;
    const isMap = (first & 0xf0) === 0x80 || first === 0xde || first === 0xdf;
    if (!isMap && (first & 0xf0) !== 0x90 && first !== 0xdc && first !== 0xdd)
      return reader.value();
    const count = isMap ? reader.mapHeader() : reader.arrayHeader();
    if (depth < DEPTH_MAX && count <= bytes.length - reader.position)
      return isMap
        ? this.#map(reader, count, depth + 1)
        : this.#array(reader, count, owner, depth + 1);
    reader.position = position;
    return this.#remembers ? readRemembering(reader) : reader.value();
  }

  #array(reader: MsgpackReader, count: number, owner: Place, depth: number): Value {
    const items = count <= SIZED_ITEMS_MAX ? new Array<Value>(count) : [];
    for (let index = 0; index < count; index++) {
      const start = reader.position;
      const value = this.#value(reader, owner, depth);
      items[index] = value;
      const item = typeof value === 'object' ? undefined : this.#lossyItem(reader, start, value);
      if (item !== undefined) rememberItem(items, index, item);
    }
    return items;
  }

  #map(reader: MsgpackReader, count: number, depth: number): Value {
    const { bytes, position: keysAt } = reader;
    const guess = this.#shapes.guesses[slotOf(bytes, keysAt, count)];
    if (guess?.count === count) return guess.read(this, reader, depth);
    const { lossyCount } = this;
    return this.resume(reader, { count, keysAt, lossyCount, key: undefined, values: [] }, depth);
  }

  /** Reads the last `count` entries of a map. Returns whether its keys must be remembered. */
  #readRest(reader: MsgpackReader, map: Properties, count: number, depth: number): boolean {
    let hasLossyKeys = false;
    for (let left = count; left > 0; left--) {
      const first = reader.bytes[reader.position] as number;
      const key = reader.key();
      hasLossyKeys ||= this.#remembers && isLossyKey(key, first);
      const name = keyText(key);
      const start = reader.position;
      const value = this.#value(reader, this.#shapes.root, depth);
      const item = this.#lossyItem(reader, start, value);
      if (item !== undefined) rememberItem(map, name, item);
      setKey(map, name, value);
    }
    return hasLossyKeys;
  }

  #lossyItem(reader: MsgpackReader, start: number, value: Value): RememberedItem | undefined {
    return this.#remembers ? lossyItem(value, reader.bytes, start, reader.position) : undefined;
  }
}

const plain = new ShapedDecoder(valueShapes, { remembers: false });
const remembering = new ShapedDecoder(valueShapes, { remembers: true });

/** Like `decode`. */
export function decodeShaped(bytes: Uint8Array): Value {
  return plain.read(new MsgpackReader(bytes));
}

/** Like `readRemembering`. */
export function readShapedRemembering(reader: MsgpackReader): Value {
  return remembering.read(reader);
}

/** Returns where the guess for a map is kept, from its size and the beginning of its first key. */
function slotOf(bytes: Uint8Array, at: number, count: number): number {
  return (count * 41 + (bytes[at] ?? 0) * 7 + (bytes[at + 1] ?? 0)) & 0xff;
}

/** Reads the next key if it is that of a child of `shape`, and returns the child. Otherwise it reads nothing. */
function readKey(reader: MsgpackReader, shape: Shape): Shape | undefined {
  if (shape.children.size === 0) return undefined;
  const start = reader.position;
  const name = reader.key();
  reader.position = start;
  const child = typeof name === 'string' ? shape.children.get(name) : undefined;
  // The bytes must match too, because a UUID decodes to the same name as its text does.
  return child !== undefined && skipKey(reader, child) ? child : undefined;
}

/** Advances past the key if the next bytes are exactly its encoding, and returns whether they are. */
function skipKey(reader: MsgpackReader, { bytes: expected }: Shape): boolean {
  const { bytes, position } = reader;
  const size = expected.length;
  for (let at = 0; at < size; at++) if (bytes[position + at] !== expected[at]) return false;
  reader.position = position + size;
  return true;
}

function mapOf(names: readonly string[], values: readonly Value[]): Properties {
  const map: Properties = {};
  for (let at = 0; at < names.length; at++) setKey(map, names[at] as string, values[at] as Value);
  return map;
}
