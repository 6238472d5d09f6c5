/**
 * Finds the long numbers in a JSON text, and their places in its parsed value. A reviver could do that too, but it takes
 * about a microsecond for every value, during which one large request would block the instance.
 */

/** An object or array that is open at the current position. */
interface Open {
  /** The index of the current item, or the offset of the current key. */
  at: number;
  /** The offset after the current key. It is 0 in an array, and -1 while a key is expected. */
  keyEnd: number;
  /** The parsed value, once a number inside it has been visited. */
  value?: unknown;
}

export interface NumberVisitor {
  isWanted(text: string): boolean;
  /** Is called once for each object or array that contains a wanted number at any depth. */
  enter(holder: object): void;
  visit(holder: object, key: string, text: string): void;
}

/** Strings are matched only to skip them. Of the numbers, it matches those with 16 or more digits or an exponent. */
const TOKENS =
  /"[^"\\]*(?:\\.[^"\\]*)*"|[[\]{},]|-?\d(?:[\d.]{15,}(?:e[+-]?\d+)?|[\d.]*e[+-]?\d+)/gi;

/** `parsed` must be the result of `JSON.parse(json)`. */
export function visitLongNumbers(json: string, parsed: unknown, visitor: NumberVisitor): void {
  const open: Open[] = [];
  for (const { 0: token, index } of json.matchAll(TOKENS)) {
    const top = open.at(-1);
    if (token === '[' || token === '{') open.push({ at: 0, keyEnd: token === '[' ? 0 : -1 });
    else if (token === ']' || token === '}') open.pop();
    else if (top === undefined) return;
    else if (token === ',' || token.startsWith('"')) advance(top, token, index);
    else if (visitor.isWanted(token)) {
      const holder = resolve(json, open, parsed, visitor);
      if (isObject(holder)) visitor.visit(holder, keyOf(json, top), token);
    }
  }
}

function advance(top: Open, token: string, index: number): void {
  if (token === ',' && top.keyEnd === 0) top.at += 1;
  else if (token === ',') top.keyEnd = -1;
  else if (top.keyEnd === -1) {
    top.at = index;
    top.keyEnd = index + token.length;
  }
}

/** Returns the innermost open value. Where a key occurs twice, that can be its later value, or nothing. */
function resolve(
  json: string,
  open: readonly Open[],
  parsed: unknown,
  visitor: NumberVisitor,
): unknown {
  let depth = open.length;
  while (depth > 0 && !('value' in (open[depth - 1] as Open))) depth--;
  for (; depth < open.length; depth++) {
    const outer = open[depth - 1];
    const value = outer === undefined ? parsed : memberOf(outer.value, keyOf(json, outer));
    (open[depth] as Open).value = value;
    if (isObject(value)) visitor.enter(value);
  }
  return open.at(-1)?.value;
}

function keyOf(json: string, { at, keyEnd }: Open): string {
  return keyEnd === 0 ? String(at) : (JSON.parse(json.slice(at, keyEnd)) as string);
}

function memberOf(holder: unknown, key: string): unknown {
  return isObject(holder) && Object.hasOwn(holder, key) ? Reflect.get(holder, key) : undefined;
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null;
}
