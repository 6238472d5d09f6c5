/**
 * Decodes the values of functions, and builds their frequent maps with generated code (see `shapes.ts`). The values and
 * errors are those of `decode.ts` and `decode-remembering.ts`, whose code reads every value but an array or a map.
 */
import { type RememberedItem, rememberItem, rememberItems } from '../values/remembered.ts';
import { setKey, type Value } from '../values/values.ts';
import { keyText, MsgpackReader } from './decode.ts';
import { isLossyKey, lossyItem, readRemembering, rememberKeysAt } from './decode-remembering.ts';
import { SHAPE_NAMES_MAX, type Shape, type ShapeTree, valueShapes } from './shapes.ts';
import { isArrayAt, isMapAt } from './skip.ts';

/** Deeper values are left to the general decoder, so that both need about the same room on the stack. */
const DEPTH_MAX = 16;

type Properties = Record<string, Value>;

export class ShapedDecoder {
  readonly #shapes: ShapeTree;
  readonly #remembers: boolean;

  /** A decoder that `remembers` stands in for `readRemembering`, and any other for `MsgpackReader.value`. */
  constructor(shapes: ShapeTree, { remembers }: { readonly remembers: boolean }) {
    this.#shapes = shapes;
    this.#remembers = remembers;
  }

  read(reader: MsgpackReader): Value {
    return this.#value(reader, this.#shapes.root, 0);
  }

  /** `owner` is the nearest key above the value, or the root if that key is not in the tree. */
  #value(reader: MsgpackReader, owner: Shape, depth: number): Value {
    const { bytes, position } = reader;
    const isArray = isArrayAt(bytes, position);
    if (!isArray && !isMapAt(bytes, position)) return reader.value();
    const count = isArray ? reader.arrayHeader() : reader.mapHeader();
    if (depth < DEPTH_MAX && count <= bytes.length - reader.position)
      return isArray
        ? this.#array(reader, count, owner, depth + 1)
        : this.#map(reader, count, owner, depth + 1);
    reader.position = position;
    return this.#remembers ? readRemembering(reader) : reader.value();
  }

  #array(reader: MsgpackReader, count: number, owner: Shape, depth: number): Value {
    const items: Value[] = [];
    for (let index = 0; index < count; index++) {
      const start = reader.position;
      const value = this.#value(reader, owner, depth);
      const item = this.#lossyItem(reader, start, value);
      if (item !== undefined) rememberItem(items, index, item);
      items.push(value);
    }
    return items;
  }

  #map(reader: MsgpackReader, count: number, owner: Shape, depth: number): Value {
    const keysAt = reader.position;
    const values = new Array<Value>(Math.min(count, SHAPE_NAMES_MAX));
    let shape = this.#shapes.root;
    let lossy: Map<string, RememberedItem> | undefined;
    for (let index = 0; index < count; index++) {
      const key =
        index === 0
          ? (owner.likelyInner = readKey(reader, shape, owner.likelyInner))
          : (shape.likelyChild = readKey(reader, shape, shape.likelyChild));
      if (key === undefined) break;
      shape = key;
      const start = reader.position;
      const value = this.#value(reader, key, depth);
      const item = this.#lossyItem(reader, start, value);
      if (item !== undefined) (lossy ??= new Map<string, RememberedItem>()).set(key.name, item);
      values[index] = value;
    }
    const left = count - shape.names.length;
    const code = left === 0 ? shape.code : undefined;
    const map = code === undefined ? mapOf(shape.names, values) : code.build(values);
    if (lossy !== undefined) rememberItems(map, lossy);
    if (code !== undefined) return map;
    if (this.#readRest(reader, map, left, depth)) rememberKeysAt(map, reader.bytes, keysAt, count);
    this.#shapes.missed(map, count);
    return map;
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

/** Reads the next key if it is that of a child of `shape`, and returns the child. Otherwise it reads nothing. */
function readKey(
  reader: MsgpackReader,
  shape: Shape,
  likely: Shape | undefined,
): Shape | undefined {
  if (likely !== undefined && skipKey(reader, likely)) return likely;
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
