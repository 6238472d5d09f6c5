/**
 * Preserves JSON numbers as they were written. `JSON.parse` rounds 9007199254740993, and reads `2.0` as the integer 2.
 */

/** A JSON number that would lose digits or its notation as a JavaScript number, kept with its source text. */
export class JsonNumber {
  readonly text: string;
  readonly nearest: number;

  constructor(text: string) {
    this.text = text;
    this.nearest = Number(text);
  }
}

/**
 * Matches the numbers that `JSON.parse` may change: minus zero, and those with 16 or more digits, a trailing zero in
 * the fraction, or an exponent. A false match inside a string only causes slower parsing.
 */
const MAY_BE_INEXACT = /[:,[]\s*(?:-0(?!\.)|-?(?:[\d.]{16}|\d+\.\d*0(?![^\s,\]}])|[\d.]+[eE]))/;

/**
 * Returns whether the JSON may contain a number that `JSON.parse` would change. Most request bodies do not, and can
 * skip the slow `parseKeepingNumbers`.
 */
export function mayHaveInexactNumbers(json: string): boolean {
  return MAY_BE_INEXACT.test(json);
}

/**
 * Parses JSON, with a `JsonNumber` for each number that `JSON.parse` would change. Throws `RangeError` if the nesting
 * is too deep for the stack.
 */
export function parseKeepingNumbers(json: string): unknown {
  return JSON.parse(json, (_key, value: unknown, context?: { readonly source?: string }) => {
    if (typeof value !== 'number' || context?.source === undefined) return value;
    const isExact = Math.abs(value) <= Number.MAX_SAFE_INTEGER && String(value) === context.source;
    return isExact ? value : new JsonNumber(context.source);
  });
}

/** Returns a deep copy in which every `JsonNumber` is replaced with the result of `read`. */
export function mapNumbers(json: unknown, read: (number: JsonNumber) => unknown): unknown {
  if (typeof json !== 'object' || json === null) return json;
  if (json instanceof JsonNumber) return read(json);
  if (Array.isArray(json)) return json.map((item) => mapNumbers(item, read));
  return Object.fromEntries(
    Object.entries(json).map(([key, item]) => [key, mapNumbers(item, read)]),
  );
}

/** Returns the value as `JSON.parse` would have parsed it. */
export function plainNumbers(json: unknown): unknown {
  return mapNumbers(json, ({ nearest }) => nearest);
}

/** Returns a value that `JSON.stringify` prints as exactly this text. */
export function rawNumber(text: string): unknown {
  return (JSON as unknown as { rawJSON(text: string): unknown }).rawJSON(text);
}
