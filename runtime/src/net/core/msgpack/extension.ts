/** The MessagePack extension types that Tonearm decodes. Any other is kept unchanged as an `Extension`. */

export const extensionType = { decimal: 1, uuid: 2, dateTime: 4 } as const;

/** A MessagePack extension value of an unknown type. It is written back exactly as it was read. */
export class Extension {
  readonly type: number;
  readonly bytes: Uint8Array;

  constructor(type: number, bytes: Uint8Array) {
    this.type = type;
    this.bytes = bytes;
    Object.freeze(this);
  }
}

/** Whether a value that begins with this byte is an extension of up to 255 bytes. */
export function isShortExtension(first: number): boolean {
  return first === 0xc7 || (first >= 0xd4 && first <= 0xd8);
}

const HEX_DIGITS = Array.from('0123456789abcdef', (text) => text.charCodeAt(0));
/** The position in a UUID's text of each byte's first digit. */
const DIGIT_PLACES = [0, 2, 4, 6, 9, 11, 14, 16, 19, 21, 24, 26, 28, 30, 32, 34];
/** A scratch array for building the text in one call. Its hyphens are never overwritten. */
const uuidUnits = Array.from({ length: 36 }, () => 0x2d);

export function uuidText(bytes: Uint8Array, start: number): string {
  for (let index = 0; index < 16; index++) {
    const byte = bytes[start + index] ?? 0;
    const place = DIGIT_PLACES[index] as number;
    uuidUnits[place] = HEX_DIGITS[byte >> 4] as number;
    uuidUnits[place + 1] = HEX_DIGITS[byte & 0x0f] as number;
  }
  return String.fromCharCode(...uuidUnits);
}

/** Writes a UUID's 16 bytes at `start`. `text` must be a UUID in hexadecimal digits with its four hyphens. */
export function writeUuid(text: string, bytes: Uint8Array, start: number): void {
  let at = 0;
  for (let index = 0; index < 16; index++) {
    if (text.charCodeAt(at) === 0x2d) at++;
    bytes[start + index] = (digit(text, at) << 4) | digit(text, at + 1);
    at += 2;
  }
}

function digit(text: string, at: number): number {
  const code = text.charCodeAt(at);
  return code <= 0x39 ? code - 0x30 : (code & 0xdf) - 0x37;
}

const UUID = /^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$/i;

export function isUuidText(text: string): boolean {
  return UUID.test(text);
}

/**
 * Whether the MessagePack value at `at` is a UUID extension. Both the fixext and the ext 8, 16 and 32 encodings are
 * recognized. The caller must already have validated the bytes, because the length is not checked here.
 */
export function isUuidAt(bytes: Uint8Array, at: number): boolean {
  const first = bytes[at] as number;
  if (first === 0xd8) return bytes[at + 1] === extensionType.uuid;
  if (first < 0xc7 || first > 0xc9) return false;
  return bytes[at + 1 + (1 << (first - 0xc7))] === extensionType.uuid;
}
