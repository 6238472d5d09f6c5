/** The constants of Tarantool's binary protocol: request types, header and body keys, and features. */
export const requestType = {
  SELECT: 1,
  INSERT: 2,
  REPLACE: 3,
  UPDATE: 4,
  DELETE: 5,
  CALL_16: 6,
  AUTH: 7,
  EVAL: 8,
  UPSERT: 9,
  CALL: 10,
  EXECUTE: 11,
  NOP: 12,
  PREPARE: 13,
  BEGIN: 14,
  COMMIT: 15,
  ROLLBACK: 16,
  PING: 64,
  JOIN: 65,
  SUBSCRIBE: 66,
  VOTE_DEPRECATED: 67,
  VOTE: 68,
  FETCH_SNAPSHOT: 69,
  REGISTER: 70,
  ID: 73,
  WATCH: 74,
  UNWATCH: 75,
  EVENT: 76,
  WATCH_ONCE: 77,
} as const;

/** Returns whether the request type reads or changes the rows of one space. */
export function isData(type: number): boolean {
  return (type >= requestType.SELECT && type <= requestType.DELETE) || type === requestType.UPSERT;
}

export const key = {
  REQUEST_TYPE: 0x00,
  SYNC: 0x01,
  SCHEMA_VERSION: 0x05,
  STREAM_ID: 0x0a,
  /** A Tonearm extension for peer connections only: the bucket of the requested rows. */
  BUCKET_ID: 0x0f,
  SPACE_ID: 0x10,
  INDEX_ID: 0x11,
  LIMIT: 0x12,
  OFFSET: 0x13,
  ITERATOR: 0x14,
  INDEX_BASE: 0x15,
  FETCH_POSITION: 0x1f,
  KEY: 0x20,
  TUPLE: 0x21,
  FUNCTION_NAME: 0x22,
  USER_NAME: 0x23,
  OPS: 0x28,
  AFTER_POSITION: 0x2e,
  AFTER_TUPLE: 0x2f,
  DATA: 0x30,
  ERROR_24: 0x31,
  POSITION: 0x35,
  ERROR: 0x52,
  VERSION: 0x54,
  FEATURES: 0x55,
  TIMEOUT: 0x56,
  EVENT_KEY: 0x57,
  EVENT_DATA: 0x58,
  AUTH_TYPE: 0x5b,
  SPACE_NAME: 0x5e,
  INDEX_NAME: 0x5f,
  IS_SYNC: 0x61,
  /** A Tonearm extension for peer connections only: the `WaitTerms` in the header of a request for a bucket. */
  WAIT_TERMS: 0x7e,
  /** A Tonearm extension: the client may repeat this call, so its function must not write. */
  READ_CALL: 0x7f,
} as const;

export const feature = {
  STREAMS: 0,
  TRANSACTIONS: 1,
  ERROR_EXTENSION: 2,
  WATCHERS: 3,
  PAGINATION: 4,
  SPACE_AND_INDEX_NAMES: 5,
  WATCH_ONCE: 6,
} as const;

/** An instance announces this feature in its ID request. Only such connections may make internal calls. */
export const PEER_CONNECTION_FEATURE = 0x746f;

/** The function through which instances call each other. Its arguments are a peer method's name and its body. */
export const INTERNAL_FUNCTION = 'tonearm.internal';

/** The optional protocol features that Tonearm supports, and the IPROTO version that has exactly these features. */
export const features: readonly number[] = Object.values(feature);
export const protocolVersion = 6;

/** This flag is added to the error number in a reply's header. */
export const ERROR_FLAG = 0x8000;

/** The request types for Tarantool's own replication, SQL and Lua, none of which Tonearm supports. */
export const unsupportedTypes: ReadonlyMap<number, string> = new Map([
  [requestType.EVAL, 'EVAL'],
  [requestType.EXECUTE, 'EXECUTE'],
  [requestType.PREPARE, 'PREPARE'],
  [requestType.JOIN, 'JOIN'],
  [requestType.SUBSCRIBE, 'SUBSCRIBE'],
  [requestType.VOTE_DEPRECATED, 'VOTE'],
  [requestType.VOTE, 'VOTE'],
  [requestType.FETCH_SNAPSHOT, 'FETCH_SNAPSHOT'],
  [requestType.REGISTER, 'REGISTER'],
]);
