/** `GET /admin/spaces` and `POST /admin/spaces/rows`: the application's spaces, and pages of their rows. */
import { z } from 'zod';
import { uuidSchema } from '../cluster-config.ts';

const missingSchema = z.array(z.object({ name: z.string(), error: z.string() }));

export const spaceOverviewSchema = z.object({
  name: z.string(),
  engine: z.enum(['memory', 'disk']),
  /** For a total, the space whose rows it sums. Its rows are its groups. */
  totalOf: z.string().optional(),
  /** `group` and `shardingKey` are null unless the space is sharded. */
  group: z.string().nullable(),
  shardingKey: z.array(z.string()).nullable(),
  /** For a reference space, the vshard group whose storages each have a copy. */
  referenceGroup: z.string().optional(),
  /** Whether the crud API serves this space. */
  isRouted: z.boolean(),
  /** The rows of all replica sets that responded, or of one copy of a reference space. Version 0.6.0 omits it. */
  rows: z.number().optional(),
  /** Whether the caller's grants let them read the rows. Absent for a caller without grants. */
  isReadable: z.boolean().optional(),
  fields: z.array(z.object({ name: z.string(), type: z.string(), isNullable: z.boolean() })),
  indexes: z.array(
    z.object({
      name: z.string(),
      type: z.enum(['tree', 'hash']),
      unique: z.boolean(),
      parts: z.array(z.string()),
      bytes: z.number().nullable(),
    }),
  ),
  /** The names that the application's code gives to renamed fields, by their stored names. */
  declaredNames: z.record(z.string(), z.string()).optional(),
  /** The row count and size that each leader reports. The size of a disk space is on disk, and leaves out its indexes. */
  replicaSets: z.array(
    z.object({
      uuid: uuidSchema,
      name: z.string(),
      rows: z.number().nullable(),
      bytes: z.number().nullable(),
    }),
  ),
});
export type SpaceOverview = z.infer<typeof spaceOverviewSchema>;

export const spacesOverviewSchema = z.object({
  spaces: z.array(spaceOverviewSchema),
  /** Replica sets whose leader did not respond. */
  missing: missingSchema,
});
export type SpacesOverview = z.infer<typeof spacesOverviewSchema>;

export const rowsRequestSchema = z.strictObject({
  space: z.string().min(1),
  /** The replica set to read from. By default, the rows of all replica sets are read, and a reference space once. */
  replicaSet: uuidSchema.optional(),
  /** The vshard group of a sharded space or a reference space. */
  group: z.string().default('default'),
  /** Each condition is `[operator, field or index name, value]`. The value is text, parsed by the field's type. */
  conditions: z
    .array(z.tuple([z.string(), z.string(), z.union([z.string(), z.array(z.string()), z.null()])]))
    .max(20)
    .default([]),
  /** The pagination cursor, which is the `next` value of the previous page's response. */
  after: z.base64().optional(),
  limit: z.int().min(1).max(200).default(25),
  /** Lifts crud's limit on scanned rows. Without crud, a long scan returns short or empty pages instead. */
  fullscan: z.boolean().default(false),
  /** Returns the rows that can be read, with `missing` and `warning`, instead of failing if others cannot. */
  allowPartial: z.boolean().default(false),
});

export const rowsPageSchema = z.object({
  fields: z.array(z.string()),
  /**
   * The rows, with every value other than null converted to a string, so that no digit is lost. A stored string is
   * JSON-quoted if its field can also hold other types, to distinguish `"1"` from `1`.
   */
  rows: z.array(z.array(z.string().nullable())),
  /** The replica set of each row, if the space is neither sharded nor a reference space. */
  rowSets: z.array(z.string()).optional(),
  next: z.string().nullable(),
  /** The replica sets whose rows are left out. Version 0.6.0 omits it. */
  missing: missingSchema.optional(),
  /** Why rows may be missing although every replica set responded. */
  warning: z.string().optional(),
  plan: z.object({
    index: z.string(),
    iterator: z.string(),
    key: z.array(z.string()),
    filters: z.array(z.string()),
    order: z.array(z.string()),
    bucketId: z.int().nullable(),
    reasons: z.array(z.string()),
  }),
});
export type RowsPage = z.infer<typeof rowsPageSchema>;
