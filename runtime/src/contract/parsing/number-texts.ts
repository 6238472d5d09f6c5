/** Compares the text of a JSON number with the double that `JSON.parse` makes of it. */

const NUMBER = /^-?(\d+)(?:\.(\d+))?(?:e([+-]?\d+))?$/i;

/** Returns the significant digits and the power of ten by which to multiply them. Equal magnitudes get equal results. */
function normalized(text: string): readonly [digits: string, exponent: number] {
  const [, whole = '', fraction = '', exponent = '0'] = NUMBER.exec(text) ?? [];
  const all = whole + fraction;
  const start = all.search(/[1-9]/);
  if (start === -1) return ['0', 0];
  let end = all.length;
  while (all[end - 1] === '0') end--;
  return [all.slice(start, end), Number(exponent) + whole.length - end];
}

/** Returns whether a decimal or an integer that is made from the double would differ from the number as it was written. */
export function isRounded(text: string): boolean {
  const nearest = Number(text);
  // No decimal or integer has so many digits, and printing them would be slow.
  if (Math.abs(nearest) >= 1e39) return true;
  const read = Number.isInteger(nearest) ? BigInt(nearest) : nearest;
  return normalized(text).join() !== normalized(String(read)).join();
}

/** A quick test that is true for every rounded number, and false for one that JavaScript has printed. */
export function mayBeRounded(text: string): boolean {
  const nearest = Number(text);
  return Math.abs(nearest) > Number.MAX_SAFE_INTEGER || String(nearest) !== text;
}

/** Returns whether programs print the number's double like this: in its shortest form, or with 17 digits as `%.17g` does. */
export function isPrintedDouble(text: string): boolean {
  const nearest = Number(text);
  const given = normalized(text).join();
  const forms = Number.isFinite(nearest) ? [String(nearest), nearest.toPrecision(17)] : [];
  return forms.some((form) => normalized(form).join() === given);
}

/** Returns the integer that a number denotes in any notation, or undefined if it has a fraction or over 20 digits. */
export function integerInText(text: string): bigint | undefined {
  const [digits, exponent] = normalized(text);
  if (exponent < 0 || digits.length + exponent > 20) return undefined;
  return BigInt(`${text.startsWith('-') ? '-' : ''}${digits}${'0'.repeat(exponent)}`);
}
