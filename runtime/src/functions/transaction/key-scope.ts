/**
 * Confines a mutation or query to the rows that have the call's sharding key.
 *
 * Rows are compared by sharding key rather than by bucket. A function that touches another key's row therefore always
 * fails, even if that row happens to be stored on the same instance.
 */
import { ClusterError } from '../../foundation/errors.ts';
import { decode } from '../../net/core/msgpack/decode.ts';
import { plainValue } from '../../net/core/msgpack/decode-exact.ts';
import { Decimal } from '../../net/core/values/decimal.ts';
import { DEFAULT_SHARDING_FUNCTION } from '../../sharding/core/sharding-functions.ts';
import { locateField, MISSING } from '../../storage/core/memory/tuples/raw-values.ts';
import { type FieldFormat, fieldValue } from '../../storage/core/spaces/field-types.ts';
import { showValue } from '../../storage/core/spaces/show-value.ts';
import { type CallKey, isSamePart, showKey } from '../core/call-key.ts';
import { isShortStringAt } from './row-decoder.ts';
import type { SpaceLayout } from './space-layout.ts';

export interface KeyedCall {
  /** The function's full name, `<role>.<function>`. */
  readonly fn: string;
  readonly key: CallKey;
  readonly bucketId: number;
  /** Set for the guard of a `queryAll`, whose key comes from its rule. */
  readonly isOfGuardBy?: true;
}

const AS_STORED =
  'Return the key from "by" as the rows store it: with the same type, and a UUID in lower case.';
const ONE_KEY =
  'That row may be on another replica set. Call a separate function for each key, such as a step that the mutation runs with tx.call, ' +
  'give rows that change together the same sharding key, or read across keys with queryAll.';

/** Checks the rows and keys of one sharded space against the sharding key of a call. */
export class KeyScope {
  readonly call: KeyedCall;
  readonly #layout: SpaceLayout;

  constructor(call: KeyedCall, layout: SpaceLayout) {
    this.call = call;
    this.#layout = layout;
    const { keyFields, name, stored } = layout;
    if (keyFields.length !== call.key.length) {
      throw this.#wrongKey(
        `uses space "${name}", whose sharding key is (${stored.sharding.key.join(', ')}). Return one value for each of these fields from "by".`,
      );
    }
    for (let at = 0; at < keyFields.length; at++) {
      const format = stored.definition.format[keyFields[at] as number];
      if (format === undefined || canHold(format, call.key[at])) continue;
      const order = keyFields.length > 1 ? this.#orderAdvice() : '';
      throw this.#wrongKey(
        `the field ${format.name} of "${name}" is of type ${format.type}. ${order}${AS_STORED}`,
      );
    }
    // The call was routed to its bucket by the default sharding function. The other sharding function computes the same
    // bucket only for strings. So a space that uses it is allowed only if all fields of its sharding key are strings.
    if (stored.sharding.func !== DEFAULT_SHARDING_FUNCTION && !layout.keyParts.every(isString)) {
      throw new ClusterError('NOT_SUPPORTED', {
        message: `${call.fn} cannot use space "${name}", which is sharded by ${stored.sharding.func}. Use crud or vshard.callrw for it.`,
      });
    }
  }

  /**
   * Returns the value that this field has in every row that the call may access. Only the bucket id field and the
   * fields of the sharding key have such a value; for other fields the result is undefined.
   */
  valueOf(field: number): CallKey[number] | undefined {
    const { bucketField, keyFields } = this.#layout;
    if (field === bucketField) return this.call.bucketId;
    const part = keyFields.indexOf(field);
    // V8 looks a negative index up as a property name, which is slow.
    return part < 0 ? undefined : this.call.key[part];
  }

  /** Whether the stored tuple at `start` has the call's sharding key. */
  owns(bytes: Uint8Array, start: number): boolean {
    return this.#foreignField(bytes, start) < 0;
  }

  requireStored(bytes: Uint8Array, start: number): void {
    const field = this.#foreignField(bytes, start);
    if (field >= 0) this.#requireValue(field, valueAt(bytes, locateField(bytes, start, field)));
  }

  requireRow(tuple: readonly unknown[]): void {
    for (const field of this.#layout.keyFields) this.#requireValue(field, tuple[field]);
  }

  /**
   * Throws if an index key or a condition gives a sharding key field a different value than the call's sharding key.
   */
  requireParts(parts: readonly { readonly field: number }[], values: readonly unknown[]): void {
    const { keyFields } = this.#layout;
    for (let at = 0; at < values.length; at++) {
      const field = parts[at]?.field;
      if (field !== undefined && keyFields.includes(field)) this.#requireValue(field, values[at]);
    }
  }

  /** Returns the first field of a stored tuple that differs from the call's sharding key, or -1. */
  #foreignField(bytes: Uint8Array, start: number): number {
    const { keyFields } = this.#layout;
    for (let part = 0; part < keyFields.length; part++) {
      const field = keyFields[part] as number;
      const own = this.call.key[part];
      const at = locateField(bytes, start, field);
      if (!isShortStringAt(bytes, at, own) && !isSamePart(valueAt(bytes, at), own)) return field;
    }
    return -1;
  }

  #requireValue(field: number, given: unknown): void {
    const own = this.valueOf(field);
    if (given === own) return;
    const { name, type } = this.#layout.stored.definition.format[field] ?? {};
    const plain = plainValue(given);
    // The engine stores and hashes a UUID in lower case.
    const value = type === 'uuid' && typeof plain === 'string' ? plain.toLowerCase() : plain;
    if (isSamePart(value, own)) return;
    const row = `a row of "${this.#layout.name}" whose ${name} is ${showValue(value)}`;
    const isOtherPart = this.call.key.some((part) => isSamePart(value, part));
    throw this.#wrongKey(`touches ${row}. ${isOtherPart ? this.#orderAdvice() : ''}${ONE_KEY}`);
  }

  #orderAdvice(): string {
    return `Check that "by" lists the key in the space's order (${this.#layout.stored.sharding.key.join(', ')}). `;
  }

  #wrongKey(what: string): ClusterError {
    const { fn, key, isOfGuardBy } = this.call;
    const { name, stored } = this.#layout;
    return new ClusterError('WRONG_SHARDING_KEY', {
      message: isOfGuardBy
        ? `The guard of ${fn} may read only the sharding key ${showKey(key)}, but uses another in space "${name}". ` +
          `Set the rule's "guardBy" to the key that the guard needs (${stored.sharding.key.join(', ')}), with the type that the rows store. Its default is the user's ID, as a string.`
        : `${fn} was called for the sharding key ${showKey(key)}, but ${what}`,
    });
  }
}

function isString({ type }: Pick<FieldFormat, 'type'>): boolean {
  return type === 'string';
}

function valueAt(bytes: Uint8Array, at: number): unknown {
  return at === MISSING ? null : decode(bytes, at);
}

/** Returns whether a field can hold this part of the sharding key. If it cannot, every scan would silently be empty. */
function canHold(format: FieldFormat, value: CallKey[number] | undefined): boolean {
  if (format.type === 'string') return typeof value === 'string';
  // A decimal and the double that equals it can have different buckets, and these fields usually hold doubles.
  if (value instanceof Decimal && (format.type === 'number' || format.type === 'double'))
    return false;
  try {
    return isSamePart(fieldValue(value, format), value);
  } catch {
    return false;
  }
}
