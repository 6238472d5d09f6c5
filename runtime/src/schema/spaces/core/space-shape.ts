/**
 * A shape is a space's definition without its numeric IDs. IDs differ between replica sets, so shapes are what replica
 * sets compare and copy.
 */
import { z } from 'zod';
import { collations } from '../../../net/core/values/collations.ts';
import {
  DEFAULT_SHARDING_FUNCTION,
  shardingFunctionName,
} from '../../../sharding/core/sharding-functions.ts';
import {
  readSharding,
  type Sharding,
  storeSharding,
} from '../../../sharding/core/space-sharding.ts';
import { isSharded } from '../../../storage/core/buckets/sharding-metadata.ts';
import type { Reader, Transaction } from '../../../storage/core/engine.ts';
import {
  type FieldFormat,
  fieldTypes,
  hasCollation,
} from '../../../storage/core/spaces/field-types.ts';
import {
  completeDefinition,
  type IndexOptions,
  isUnique,
  type PartOptions,
  type Period,
  periods,
  type SpaceDefinition,
  type SpaceEngine,
  type TotalDefinition,
} from '../../../storage/core/spaces/space-definition.ts';
import {
  type TotalOptions,
  totalDefinition,
  totalOptions,
} from '../../../storage/core/spaces/total-definition.ts';

export interface IndexShape extends IndexOptions {
  readonly unique: boolean;
  readonly parts: readonly PartOptions[];
}

export interface TotalShape extends TotalOptions {
  readonly by: readonly (
    | string
    | { readonly field: string; readonly per: Period; readonly zone?: string }
  )[];
  readonly sum: readonly string[];
  readonly indexes: readonly IndexShape[];
}

export interface SpaceShape {
  readonly name: string;
  readonly engine: SpaceEngine;
  readonly ack?: 'local';
  readonly isSync: boolean;
  readonly isReference?: true;
  readonly format: readonly FieldFormat[];
  readonly indexes: readonly IndexShape[];
  /** It is absent if there are none, so that the records of other spaces stay as 0.6.0 stores them. */
  readonly totals?: readonly TotalShape[];
  readonly shardingKey?: readonly string[];
  readonly shardingFunction?: string;
  /** The constant defaults of a declaration, as missing values by field name. A stored space has none. */
  readonly defaults?: Readonly<Record<string, string>>;
  /** The stored and the declared name of each field with `storedAs`. Only advice uses them, so peers ignore them. */
  readonly renames?: readonly (readonly [stored: string, declared: string])[];
}

/** The definition that `createSpace` accepts. */
export type SpaceOptions = Parameters<typeof completeDefinition>[0] & {
  readonly shardingKey?: readonly string[];
};

const collation = z.enum(collations).exactOptional();

const indexSchema = z.object({
  name: z.string(),
  unique: z.boolean(),
  parts: z.array(
    z.object({
      field: z.string(),
      path: z.string().exactOptional(),
      type: z.enum(fieldTypes).exactOptional(),
      isNullable: z.boolean().exactOptional(),
      collation,
      excludeNull: z.boolean().exactOptional(),
    }),
  ),
  type: z.enum(['tree', 'hash']).exactOptional(),
  sequence: z.string().exactOptional(),
});

const periodSchema = z.object({
  field: z.string(),
  per: z.enum(periods),
  zone: z.string().exactOptional(),
});

const totalSchema = z.object({
  name: z.string(),
  by: z.array(z.union([z.string(), periodSchema])),
  sum: z.array(z.string()),
  indexes: z.array(indexSchema),
});

export const spaceShapeSchema: z.ZodType<SpaceShape, SpaceShape> = z.object({
  name: z.string(),
  engine: z.enum(['memory', 'disk']),
  ack: z.literal('local').exactOptional(),
  isSync: z.boolean(),
  isReference: z.literal(true).exactOptional(),
  format: z.array(
    z.object({
      name: z.string(),
      type: z.enum(fieldTypes),
      isNullable: z.boolean(),
      collation,
      missingValue: z.string().exactOptional(),
    }),
  ),
  indexes: z.array(indexSchema),
  totals: z.array(totalSchema).exactOptional(),
  shardingKey: z.array(z.string()).exactOptional(),
  shardingFunction: z.string().exactOptional(),
  defaults: z.record(z.string(), z.string()).exactOptional(),
});

export function storedShape(reader: Reader, space: SpaceDefinition): SpaceShape {
  return shapeOf(space, readSharding(reader, space));
}

/** The shape of a space that is created with these options. */
export function shapeOfOptions(
  options: SpaceOptions,
  totals: readonly TotalOptions[] = [],
): SpaceShape {
  const bare = completeDefinition(options);
  const space = { ...bare, totals: totals.map((total) => totalDefinition(bare, total)) };
  const primary = shapeOf(space, undefined).indexes[0]?.parts ?? [];
  const key = options.shardingKey ?? primary.map(({ field }) => field);
  return shapeOf(space, isSharded(space) ? { key, func: DEFAULT_SHARDING_FUNCTION } : undefined);
}

function shapeOf(space: SpaceDefinition, sharding: Sharding | undefined): SpaceShape {
  const { name, engine = 'memory', ack, isSync = false, format, totals = [] } = space;
  const indexes = space.indexes.map((index): IndexShape => {
    const parts = index.parts.map((part): PartOptions => {
      const field = format[part.field];
      if (part.path !== undefined) return { ...part, field: field?.name ?? '' };
      const isInherited = part.collation === field?.collation || !hasCollation(part.type);
      return {
        field: field?.name ?? '',
        ...(isInherited ? {} : { collation: part.collation ?? 'binary' }),
        ...(part.excludeNull && { excludeNull: true }),
      };
    });
    const { type, sequence } = index;
    return {
      name: index.name,
      unique: isUnique(index),
      parts,
      ...(type && { type }),
      ...(sequence && { sequence }),
    };
  });
  return {
    name,
    engine,
    ...(ack && { ack }),
    isSync,
    ...(space.isReference && { isReference: true }),
    format,
    indexes,
    ...(totals.length > 0 && { totals: totals.map((total) => totalShapeOf(space, total)) }),
    ...(sharding && { shardingKey: sharding.key, shardingFunction: sharding.func }),
  };
}

function totalShapeOf(space: SpaceDefinition, total: TotalDefinition): TotalShape {
  const { name, by, sum = [], indexes = [] } = totalOptions(space, total);
  return {
    name,
    by: by.map((part) => {
      if (typeof part === 'string') return part;
      const { zone, ...period } = part;
      return zone === undefined ? period : { ...period, zone };
    }),
    sum,
    indexes: indexes.map((index) => ({
      name: index.name,
      unique: false,
      parts: index.parts.map((part) => (typeof part === 'string' ? { field: part } : part)),
    })),
  };
}

/**
 * Creates a space from its shape (its definition without IDs). The stricter checks of a role's `createSpace` are not
 * applied, because the shape may have come from the config section `schema`, which allows more.
 */
export function createShape(transaction: Transaction, shape: SpaceShape): void {
  const { name, format, engine, ack, isSync, shardingKey: key, shardingFunction = '' } = shape;
  transaction.createSpace(name, { format, engine, ack, isSync, isReference: shape.isReference });
  for (const index of shape.indexes) transaction.createIndex(name, index);
  for (const total of shape.totals ?? []) transaction.createTotal(name, total);
  const func = shardingFunctionName(shardingFunction) ?? DEFAULT_SHARDING_FUNCTION;
  if (key !== undefined) storeSharding(transaction, name, { key, func });
}
