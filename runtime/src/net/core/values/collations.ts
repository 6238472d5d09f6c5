/**
 * Collations define the order of strings, and which strings an index treats as equal.
 *
 * `binary` compares UTF-8 bytes. `unicode` and `unicode_ci` match Tarantool's collations of those names, and use
 * Unicode's language-neutral order (the "root collation"). `unicode` compares base letters first, then accents, and
 * then case. `unicode_ci` compares only base letters, so "a", "A" and "á" are equal.
 */
export const collations = ['binary', 'unicode', 'unicode_ci'] as const;
export type Collation = (typeof collations)[number];

let unicode: Intl.Collator | undefined;
let unicodeCi: Intl.Collator | undefined;

export function compareTexts(a: string, b: string, collation?: Collation): number {
  if (a === b) return 0;
  if (collation === 'unicode') {
    unicode ??= rootCollator('variant');
    return unicode.compare(a, b);
  }
  if (collation !== 'unicode_ci') return compareUtf8(a, b);
  unicodeCi ??= rootCollator('base');
  return unicodeCi.compare(a, b);
}

/** A collator is built on first use, because loading its tables takes 15 ms, and most applications need none. */
function rootCollator(sensitivity: 'variant' | 'base'): Intl.Collator {
  // The root collation cannot be requested by name, but English uses it without changes.
  return new Intl.Collator('en', { sensitivity });
}

/**
 * Compares strings in the order of their UTF-8 bytes. JavaScript's `<` cannot be used, because it compares UTF-16 code
 * units. It puts characters above U+FFFF, such as emoji, before those from U+E000 to U+FFFF. In UTF-8 they come after.
 */
function compareUtf8(a: string, b: string): number {
  const shared = Math.min(a.length, b.length);
  for (let index = 0; index < shared; index++) {
    const left = a.charCodeAt(index);
    const right = b.charCodeAt(index);
    if (left !== right) return codePointRank(left) - codePointRank(right);
  }
  return a.length - b.length;
}

function codePointRank(unit: number): number {
  if (unit < 0xd800) return unit;
  return unit < 0xe000 ? unit + 0x2000 : unit - 0x800;
}
