/** Parses the text of one binary value. `binary-columns.ts` decides how a column is read. */
import { RowFault } from '../fields.ts';

export const binaryEncodings = ['hex', 'base64'] as const;
export type BinaryEncoding = (typeof binaryEncodings)[number];

const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/;
/** Matches the format in which PostgreSQL writes `bytea` values. It cannot be Base64. */
export const BYTEA = /^\\x(?:[0-9a-f]{2})*$/i;
/** Matches the hex of SQL Server, MySQL and Cassandra. All of its characters occur in Base64 too. */
export const PREFIXED_HEX = /^0x[0-9a-f]*$/i;

/** Whether a program that pads its Base64, as Tonearm does, can have written a text of this length. */
export function hasBase64Length(text: string): boolean {
  return text.length % 4 === 0;
}

/** Throws `RowFault`. Without `encoding`, the text is Base64, unless it can only be meant as hex. */
export function readBinary(text: string, encoding?: BinaryEncoding): Uint8Array {
  if (BYTEA.test(text)) return Buffer.from(text.slice(2), 'hex');
  if (encoding === 'hex') return readHex(text.replace(/^0x/i, ''));
  if (encoding === undefined && PREFIXED_HEX.test(text) && !hasBase64Length(text))
    throw new RowFault('is not base64; write hex with \\x in place of 0x');
  if (!BASE64.test(text) || text.length % 4 === 1) throw new RowFault('is not base64');
  return Buffer.from(text, 'base64');
}

function readHex(digits: string): Uint8Array {
  if (!/^[0-9a-f]*$/i.test(digits)) throw new RowFault('is not hex');
  if (digits.length % 2 === 1) throw new RowFault('has an odd number of hex digits');
  return Buffer.from(digits, 'hex');
}
