/**
 * The exports that tools need to copy rows without changing them: MessagePack, exact JSON numbers, bucket ids, and
 * login to the binary protocol.
 */

export { bucketOfKey } from '../crud/core/sharding-key.ts';
export { type SpaceRoutes, spaceRoutesSchema } from '../crud/core/space-routes.ts';
export {
  JsonNumber,
  mayHaveInexactNumbers,
  parseKeepingNumbers,
} from '../crud/json/json-numbers.ts';
export { didYouMean, suggest } from '../foundation/suggest.ts';
export { effectOfRow } from '../net/core/effects.ts';
export { chapSha1, GREETING_SIZE, saltOfGreeting } from '../net/core/iproto/greeting.ts';
export { key as iprotoKey, requestType } from '../net/core/iproto/protocol.ts';
export { hasOnlyUtf8 } from '../net/core/msgpack/check-texts.ts';
export { decode, MsgpackReader } from '../net/core/msgpack/decode.ts';
export { plainValue } from '../net/core/msgpack/decode-exact.ts';
export { encode, encodeWith } from '../net/core/msgpack/encode.ts';
export { checkedEnd, isArrayAt, isMapAt, isNestedBeyond, skip } from '../net/core/msgpack/skip.ts';
export { compareTexts } from '../net/core/values/collations.ts';
export { DateTime } from '../net/core/values/datetime.ts';
export { Decimal } from '../net/core/values/decimal.ts';
export { EncodedValue, MapEntries } from '../net/core/values/encoded-value.ts';
export type { Tuple, Value } from '../net/core/values/values.ts';
export { type FieldType, fieldTypes, fieldValue } from '../storage/core/spaces/field-types.ts';
