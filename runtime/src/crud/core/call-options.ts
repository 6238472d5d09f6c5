/**
 * The options of crud calls, in two forms. Clients send them with the names of Tarantool's crud module and with times
 * in seconds. The router's operations receive them as `CrudOptions`, with camelCase names and milliseconds.
 *
 * Each call has its own schema, so an option that does not apply to it is rejected instead of ignored. The HTTP API and
 * its OpenAPI description are generated from the same schemas.
 */

import { z } from 'zod';
import type { SchemaGuard } from '../../roles/core/schema-guard.ts';
import { callTimeoutMs } from '../../sharding/router/core/call-timeout.ts';
import type { RowObject } from './flatten.ts';
import { ownNames } from './option-names.ts';

export const TIMEOUT_MS_DEFAULT = 2000;

export const readModes = ['read', 'write'] as const;
export type ReadMode = (typeof readModes)[number];

/** The options of all operations together. */
export interface CrudOptions {
  /** The timeout of the whole operation, including retries. */
  readonly timeoutMs?: number | undefined;
  /** The timeout of one read request to a storage. Default: the whole timeout. */
  readonly requestTimeoutMs?: number | undefined;
  /** The vshard group that has the space. */
  readonly group?: string | undefined;
  readonly bucketId?: unknown;
  readonly fields?: readonly string[] | undefined;
  readonly noReturn?: boolean | undefined;
  /** If true, the result includes the space's current format even if the space was altered a moment ago. */
  readonly fetchLatestMetadata?: boolean | undefined;
  readonly skipsNullability?: boolean | undefined;
  /**
   * The names of the fields that the caller's code knows. If the row has nil in any other field, `replace` keeps that
   * field's stored value, so that older code does not erase newer fields.
   */
  readonly knownFields?: readonly string[] | undefined;
  /** The fields whose stored values a `replace` always keeps. The row's own values for them apply only to a new row. */
  readonly retiredFields?: readonly string[] | undefined;
  /** The fields that the storage checks against its declaration of the space, after the operations. */
  readonly checkedFields?: readonly string[] | undefined;
  readonly guard?: SchemaGuard | undefined;
  /** Overrides the setting `crud.check_bucket_id` for the rows of a batch. */
  readonly checksBucket?: boolean | undefined;
  readonly stopOnError?: boolean | undefined;
  readonly rollbackOnError?: boolean | undefined;
  /**
   * If set, the batch goes to this `crud-storage` function instead of `writeMany`, and no row is written. `checkMany`
   * only reports errors, and `reserveKeys` takes keys from the space's sequence.
   */
  readonly preparation?: 'checkMany' | 'reserveKeys' | undefined;
  readonly mode?: ReadMode | undefined;
  readonly preferReplica?: boolean | undefined;
  readonly balance?: boolean | undefined;
  readonly first?: number | undefined;
  readonly after?: readonly unknown[] | RowObject | undefined;
  readonly index?: string | true | undefined;
  readonly order?: 'asc' | 'desc' | undefined;
  readonly batchSize?: number | undefined;
  readonly forceMapCall?: boolean | undefined;
  readonly fullscan?: boolean | undefined;
  readonly yieldEvery?: number | undefined;
  readonly cached?: boolean | undefined;
}

const seconds = z.number().positive();

const common = {
  timeout: seconds.optional().describe('Seconds until the call fails. Default 2.'),
  vshard_router: z.string().optional().describe('The group of replica sets; default "default".'),
};
const ofBucket = {
  bucket_id: z
    .unknown()
    .optional()
    .describe('The bucket of the row. Default: computed from its sharding key.'),
};
const ofFormat = {
  fields: z.array(z.string()).optional().describe('The fields to return. Default: all fields.'),
  fetch_latest_metadata: z
    .boolean()
    .optional()
    .describe('Return current metadata, even if the space has just changed. Default false.'),
};
const ofWrite = {
  noreturn: z.boolean().optional().describe('Do not return the rows. Default false.'),
  checked_fields: z
    .array(z.string())
    .optional()
    .describe('After the operations, these fields must fit their declared schemas. Default: none.'),
};
const ofObject = {
  known_fields: z
    .array(z.string())
    .optional()
    .describe(
      'A replace keeps the stored values of other fields that are nil in the row. Default: all fields.',
    ),
  retired_fields: z
    .array(z.string())
    .optional()
    .describe(
      'A replace of an existing row keeps the stored values of these fields. Default: none.',
    ),
  skip_nullability_check_on_flatten: z
    .boolean()
    .optional()
    .describe(
      'Allow non-nullable fields to be omitted, so that a sequence can fill them. Default false.',
    ),
};
const ofBuckets = {
  check_bucket_id: z
    .boolean()
    .optional()
    .describe('If false, rows may name any bucket. Default: the setting crud.check_bucket_id.'),
};
const ofMany = {
  ...ofBuckets,
  stop_on_error: z
    .boolean()
    .optional()
    .describe('After an error a replica set writes none of the rows that follow. Default false.'),
  rollback_on_error: z
    .boolean()
    .optional()
    .describe('After an error a replica set rolls back its other rows. Default false.'),
};
const ofRead = {
  mode: z
    .enum(readModes)
    .optional()
    .describe('"write" reads only from leaders. "read", the default, may read from followers.'),
  request_timeout: seconds
    .optional()
    .describe('The timeout of one request to a storage, in seconds.'),
};
const ofReplicas = {
  prefer_replica: z.boolean().optional().describe('Prefer followers to the leader. Default false.'),
  balance: z
    .boolean()
    .optional()
    .describe('Spread reads over the instances in turn. Default false.'),
};
const ofScan = {
  force_map_call: z
    .boolean()
    .optional()
    .describe('Query all replica sets, whatever the conditions are. Default false.'),
  fullscan: z.boolean().optional().describe('Allow a scan of any number of rows. Default false.'),
  yield_every: z
    .int()
    .min(1)
    .optional()
    .describe('Rows to scan before yielding to other requests. Default 1000.'),
};

const write = { ...common, ...ofBucket, ...ofFormat, ...ofWrite };
const writeMany = { ...common, ...ofFormat, ...ofWrite, ...ofMany };

export const optionSchemas = {
  write: z.strictObject(write),
  writeObject: z.strictObject({ ...write, ...ofObject }),
  writeMany: z.strictObject(writeMany),
  writeManyObjects: z.strictObject({ ...writeMany, ...ofObject }),
  get: z.strictObject({ ...common, ...ofBucket, ...ofFormat, ...ofRead, ...ofReplicas }),
  select: z.strictObject({
    ...common,
    ...ofBucket,
    ...ofFormat,
    ...ofRead,
    ...ofReplicas,
    ...ofScan,
    first: z
      .int()
      .optional()
      .describe('The maximum number of rows. A negative number returns the rows before `after`.'),
    after: z
      .union([z.array(z.unknown()), z.record(z.string(), z.unknown())])
      .optional()
      .describe('A row of the previous page, as it was returned: a tuple or an object.'),
    index: z
      .union([z.literal(true), z.string()])
      .optional()
      .describe(
        'The index that orders the rows. To keep pages in one order while indexes change, pass true for the first page, then the `index` of its result.',
      ),
    order: z
      .enum(['asc', 'desc'])
      .optional()
      .describe('The direction. Default: "desc" if the indexed condition is < or <=.'),
    batch_size: z
      .int()
      .min(1)
      .optional()
      .describe('Rows per response from a storage. Default 100.'),
  }),
  count: z.strictObject({ ...common, ...ofBucket, ...ofRead, ...ofReplicas, ...ofScan }),
  border: z.strictObject({ ...common, ...ofFormat, ...ofRead, ...ofReplicas }),
  len: z.strictObject({ ...common, ...ofRead, ...ofReplicas }),
  common: z.strictObject(common),
  preparation: z.strictObject({ ...common, ...ofBuckets }),
  schema: z.strictObject({
    ...common,
    cached: z
      .boolean()
      .optional()
      .describe('Allow the router to use its cached schema. Default false.'),
  }),
} as const;

type WireOptions = Partial<
  z.infer<typeof optionSchemas.select> &
    z.infer<typeof optionSchemas.writeManyObjects> &
    z.infer<typeof optionSchemas.schema>
>;

const renames: Partial<Record<keyof WireOptions, keyof CrudOptions>> = ownNames;

/** Converts already validated client options to their internal names and units. */
export function toOptions({ timeout, request_timeout, ...others }: WireOptions): CrudOptions {
  const renamed = Object.entries(others).map(([name, value]) => [
    renames[name as keyof WireOptions] ?? name,
    value,
  ]);
  return {
    ...(Object.fromEntries(renamed) as CrudOptions),
    ...(timeout === undefined ? {} : { timeoutMs: secondsToMs(timeout) }),
    ...(request_timeout === undefined ? {} : { requestTimeoutMs: secondsToMs(request_timeout) }),
  };
}

export function secondsToMs(given: number): number {
  return callTimeoutMs(given * 1000);
}
