/**
 * Reads the options of single-row calls for one space from their MessagePack.
 *
 * `timeout` and `bucket_id` differ from call to call, and are read each time. An application has only a few combinations
 * of the other options. Each is decoded and validated once, by the code of the general path, and is then recognized by
 * its bytes.
 */
import { ClusterError } from '../../foundation/errors.ts';
import { hasOnlyUtf8 } from '../../net/core/msgpack/check-texts.ts';
import { keyText, MsgpackReader } from '../../net/core/msgpack/decode.ts';
import { encode, MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import { contentAt, isMapAt, skip } from '../../net/core/msgpack/skip.ts';
import type { Value } from '../../net/core/values/values.ts';
import type { SpaceDefinition } from '../../storage/core/spaces/space-definition.ts';
import { optionSchemas, secondsToMs, TIMEOUT_MS_DEFAULT, toOptions } from './call-options.ts';
import { type FastPathOperation, isSame } from './fast-path-operations.ts';
import { RowReply } from './row-reply.ts';
import { rowTermsOf } from './row-terms.ts';

/** What a call's options ask of the fast path. */
export interface CallTerms {
  readonly timeoutMs: number;
  /** The option `bucket_id`, which may still exceed the number of buckets. */
  readonly bucketId: number | undefined;
  /** The other options, as the client has named them. */
  readonly others: Readonly<Record<string, Value>>;
  readonly reply: RowReply;
}

type Combination = Pick<CallTerms, 'others' | 'reply'>;

interface Remembered {
  readonly operation: FastPathOperation;
  readonly entries: Uint8Array;
  /** It is undefined if the options are invalid, or need the general path. */
  readonly combination: Combination | undefined;
}

export const COMBINATIONS_MAX = 32;
const OPTIONS_BYTES_MAX = 8 * 1024;

const TIMEOUT = encode('timeout');
const BUCKET_ID = encode('bucket_id');
const [NIL, EMPTY_ARRAY] = [0xc0, 0x90];

/** All spaces share these, because options are read synchronously. */
const reader = new MsgpackReader(new Uint8Array(1));
const entries = new MsgpackWriter();

export class FastPathOptions {
  /** The terms of a call without options. */
  readonly none: CallTerms;
  readonly #space: SpaceDefinition;
  readonly #notNull: ReadonlySet<string> | undefined;
  /** The oldest combination comes first. */
  readonly #remembered: Remembered[] = [];

  constructor(space: SpaceDefinition, notNull: ReadonlySet<string> | undefined) {
    this.#space = space;
    this.#notNull = notNull;
    const reply = new RowReply(space, notNull, { fields: undefined, noReturn: false });
    this.none = { timeoutMs: TIMEOUT_MS_DEFAULT, bucketId: undefined, others: {}, reply };
  }

  /** Reads the options from `at` to `end`. Returns undefined if they are invalid or the fast path cannot apply them. */
  read(
    operation: FastPathOperation,
    bytes: Uint8Array,
    at: number,
    end: number,
  ): CallTerms | undefined {
    // Lua encodes an empty table as an array.
    if (bytes[at] === NIL || bytes[at] === EMPTY_ARRAY) return this.none;
    if (!isMapAt(bytes, at) || end - at > OPTIONS_BYTES_MAX) return undefined;
    return this.#readEntries(operation, bytes, contentAt(bytes, at), end);
  }

  #readEntries(
    operation: FastPathOperation,
    bytes: Uint8Array,
    at: number,
    end: number,
  ): CallTerms | undefined {
    let { timeoutMs, bucketId } = this.none;
    entries.length = 0;
    for (let keyAt = at; keyAt < end;) {
      const valueAt = skip(bytes, keyAt);
      const next = skip(bytes, valueAt);
      if (bytes[valueAt] === NIL) entries.raw(bytes, keyAt, next);
      else if (isSame(bytes, keyAt, TIMEOUT)) timeoutMs = secondsToMs(positiveAt(bytes, valueAt));
      else if (isSame(bytes, keyAt, BUCKET_ID)) bucketId = positiveAt(bytes, valueAt);
      else entries.raw(bytes, keyAt, next);
      keyAt = next;
    }
    const isBucket = bucketId === undefined || (bucketId > 0 && Number.isInteger(bucketId));
    if (timeoutMs === 0 || !isBucket) return undefined;
    const combination = entries.length === 0 ? this.none : this.#combinationOf(operation);
    if (combination === undefined) return undefined;
    return { timeoutMs, bucketId, others: combination.others, reply: combination.reply };
  }

  #combinationOf(operation: FastPathOperation): Combination | undefined {
    const { bytes, length } = entries;
    const remembered = this.#remembered;
    for (const one of remembered) {
      const isAlike = one.operation === operation && one.entries.length === length;
      if (isAlike && isSame(bytes, 0, one.entries)) return one.combination;
    }
    const own = bytes.slice(0, length);
    const combination = this.#decide(operation, own);
    if (remembered.length === COMBINATIONS_MAX) remembered.shift();
    remembered.push({ operation, entries: own, combination });
    return combination;
  }

  #decide({ change, given }: FastPathOperation, encoded: Uint8Array): Combination | undefined {
    if (!hasOnlyUtf8(encoded, 0, encoded.length)) return undefined;
    const ofWrite = given === 'object' ? optionSchemas.writeObject : optionSchemas.write;
    try {
      const others = decodeEntries(encoded);
      const parsed = (change === 'get' ? optionSchemas.get : ofWrite).safeParse(others);
      if (!parsed.success) return undefined;
      const terms = rowTermsOf(this.#space, change, toOptions(parsed.data));
      // A field that is named many times could exceed the size limit of a reply, which only the general path checks.
      const { fields = [] } = terms;
      if (!terms.isPlain || new Set(fields).size < fields.length) return undefined;
      return { others, reply: new RowReply(this.#space, this.#notNull, terms) };
    } catch (error) {
      // The general path reports the error, unless a later version of the space has the field.
      if (error instanceof ClusterError) return undefined;
      throw error;
    }
  }
}

/** Returns the options for repeating a call on the general path. */
export function optionsToRepeat({ others, bucketId }: CallTerms, leftMs: number): Value {
  return {
    ...others,
    ...(bucketId !== undefined && { bucket_id: bucketId }),
    timeout: leftMs / 1000,
  };
}

/** Returns the positive, finite number at `at`, or 0 for any other value. */
function positiveAt(bytes: Uint8Array, at: number): number {
  const first = bytes[at] as number;
  if (first > 0x7f && (first < 0xca || first > 0xd3)) return 0;
  reader.reset(bytes, at);
  const value = reader.value();
  return typeof value === 'number' && value > 0 && Number.isFinite(value) ? value : 0;
}

/** Decodes the keys and values of a map that has no header. A nil value counts as omitted. */
function decodeEntries(encoded: Uint8Array): Readonly<Record<string, Value>> {
  const given: [string, Value][] = [];
  reader.reset(encoded, 0);
  while (reader.position < encoded.length) given.push([keyText(reader.value()), reader.value()]);
  return Object.fromEntries(given.filter(([, value]) => value !== null));
}
