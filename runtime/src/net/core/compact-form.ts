/**
 * A second encoding of one peer method's most frequent calls, which writes their fields by position. Only the transport
 * knows of it: callers and handlers see the same values in both encodings. Errors always use the general one.
 */
export interface CompactForm {
  readonly method: string;
  /** The method's name on the wire. An instance that does not know it rejects the call as not executed. */
  readonly name: string;
  /** Returns undefined if the body needs the general encoding. */
  encodeBody(body: unknown): Uint8Array | undefined;
  /** The result does not refer to `bytes`, and is not validated yet. */
  decodeBody(bytes: Uint8Array): unknown;
  /** Returns undefined if the result needs the general encoding. The bytes must not begin as a map does. */
  encodeResult(result: unknown): Uint8Array | undefined;
  /** Returns undefined if the reply at `at` has the general encoding. The result does not refer to `bytes`. */
  decodeResult(bytes: Uint8Array, at: number): unknown;
}
