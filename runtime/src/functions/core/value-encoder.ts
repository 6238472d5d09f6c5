/** Encodes an input or a result, and writes its frequent objects with generated code (see `net/core/msgpack/shapes.ts`). */
import { ClusterError } from '../../foundation/errors.ts';
import type { MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import type { MapWriter } from '../../net/core/msgpack/shape-code.ts';
import type { Place, Shape, ShapeTree } from '../../net/core/msgpack/shapes.ts';
import { DEEPEST } from '../../net/core/msgpack/skip.ts';
import { DateTime } from '../../net/core/values/datetime.ts';
import { Decimal } from '../../net/core/values/decimal.ts';
import { storable } from '../../net/core/values/values.ts';

export class ValueEncoder implements MapWriter<Shape> {
  readonly writer: MsgpackWriter;
  /** The path to the value that could not be written. It is filled in only while an error is being thrown. */
  path: readonly (string | number)[] | undefined;
  readonly #shapes: ShapeTree;
  readonly #isSorted: boolean;

  constructor(writer: MsgpackWriter, shapes: ShapeTree, isSorted: boolean) {
    this.writer = writer;
    this.#shapes = shapes;
    this.#isSorted = isSorted;
  }

  write(value: unknown): void {
    this.#write(value, this.#shapes.root, 0);
  }

  entry(key: Shape, value: unknown, depth: number): void {
    if (!this.#writeScalar(value, depth)) this.#writeItem(key.name, value, key, depth);
  }

  /** Also moves the map's entries down if its header becomes shorter. */
  shorten(start: number, entriesAt: number, count: number): void {
    const { writer } = this;
    const end = writer.length;
    writer.length = start;
    writer.mapHeader(count);
    if (writer.length < entriesAt) writer.bytes.copyWithin(writer.length, entriesAt, end);
    writer.length += end - entriesAt;
  }

  /** Writes the most common values, which need no check. The writer too turns -0 into 0. */
  #writeScalar(value: unknown, depth: number): boolean {
    if (depth >= DEEPEST) return false;
    if (typeof value === 'string') return this.writer.shortAscii(value);
    if (typeof value !== 'number') return false;
    if (Number.isSafeInteger(value)) this.writer.integer(value);
    else this.writer.double(value);
    return true;
  }

  #writeItem(step: string | number, value: unknown, place: Place, depth: number): void {
    try {
      this.#write(value, place, depth + 1);
    } catch (error) {
      this.path = [step, ...(this.path ?? [])];
      throw error;
    }
  }

  #write(value: unknown, place: Place, depth: number): void {
    if (depth > DEEPEST) {
      const message = `It is nested beyond ${DEEPEST} levels, or contains itself.`;
      throw new ClusterError('REQUEST_INVALID', { message });
    }
    if (Array.isArray(value)) return this.#writeArray(value, place, depth);
    if (value instanceof Decimal) return this.writer.decimal(value);
    if (value instanceof DateTime) return this.writer.dateTime(value);
    if (typeof value === 'object' && value !== null && !ArrayBuffer.isView(value)) {
      if (!this.#isSorted && place.lastCode?.write(this, value, depth) === true) return;
      if (isPlainObject(value)) return this.#writeObject(value, place, depth);
    }
    this.writer.value(storable(value, ''));
  }

  #writeArray(items: readonly unknown[], place: Place, depth: number): void {
    this.writer.arrayHeader(items.length);
    for (let at = 0; at < items.length; at++) {
      const item = items[at];
      if (!this.#writeScalar(item, depth)) this.#writeItem(at, item, place, depth);
    }
  }

  #writeObject(object: Readonly<Record<string, unknown>>, place: Place, depth: number): void {
    const names = Object.keys(object);
    if (this.#isSorted) names.sort();
    else {
      place.lastCode = this.#shapes.codeOf(names);
      if (place.lastCode?.write(this, object, depth) === true) return;
    }
    const { writer } = this;
    const start = writer.length;
    writer.mapHeader(names.length);
    const entriesAt = writer.length;
    let count = 0;
    // Looking for undefined properties beforehand would run their getters twice.
    for (const name of names) {
      const item = object[name];
      if (item === undefined) continue;
      if (!writer.shortAscii(name)) writer.value(storable(name, ''));
      if (!this.#writeScalar(item, depth)) this.#writeItem(name, item, this.#shapes.root, depth);
      count += 1;
    }
    if (count < names.length) this.shorten(start, entriesAt, count);
  }
}

export function isPlainObject(value: unknown): value is Readonly<Record<string, unknown>> {
  if (typeof value !== 'object' || value === null) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === Object.prototype || prototype === null;
}
