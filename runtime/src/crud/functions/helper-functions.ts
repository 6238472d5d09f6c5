/**
 * The `crud.*` functions that only transform data from the client, and stubs for the functions of Tarantool's crud that
 * are not supported.
 */
import { z } from 'zod';
import { ClusterError } from '../../foundation/errors.ts';
import { storable, type Tuple, type Value } from '../../net/core/values/values.ts';
import { cutObjects, cutRows, readMetadata } from '../core/fields.ts';
import { unflatten } from '../core/flatten.ts';
import { Batch } from '../router/batch.ts';
import { argument, type CrudFunction, crudFunction } from './crud-function.ts';

const objects = z.preprocess(
  (given): unknown => (given instanceof Batch ? given.toArray() : given),
  z.array(argument.object),
);
const fields = z.array(z.string()).describe('Names of the fields that are kept.');
const rows = z.array(z.array(z.unknown())).describe('Rows as select returns them.');
const metadata = z
  .array(z.looseObject({ name: z.string() }))
  .describe('Metadata as select returns it.');
const gives = z.unknown();

export const helperFunctions: Readonly<Record<string, CrudFunction>> = {
  cut_rows: crudFunction({
    summary: 'Remove the fields that select added for pagination from rows',
    errorClass: 'FilterFieldsError',
    gives,
    args: { rows, metadata: metadata.optional(), fields },
    async run(_crud, args) {
      const given = storable(args.rows, 'rows') as readonly Tuple[];
      const described = storable(args.metadata ?? null, 'metadata') as readonly Value[] | null;
      return { kind: 'value', value: { ...cutRows(given, described, args.fields) } };
    },
  }),
  cut_objects: crudFunction({
    summary: 'Remove the fields that select added for pagination from objects',
    errorClass: 'FilterFieldsError',
    gives,
    args: { objects, fields },
    async run(_crud, args) {
      const given = storable(args.objects, 'objects') as Parameters<typeof cutObjects>[0];
      return { kind: 'value', value: cutObjects(given, args.fields) };
    },
  }),
  unflatten_rows: crudFunction({
    summary: 'Convert rows to objects',
    errorClass: 'UnflattenError',
    gives,
    args: { rows, metadata },
    async run(_crud, args) {
      const given = storable(args.rows, 'rows') as readonly Tuple[];
      const format = readMetadata(args.metadata);
      return { kind: 'value', value: given.map((row) => unflatten(format, row)) };
    },
  }),
  pairs: unsupported(
    'SelectError',
    'crud.pairs returns an iterator, so it works only inside a role: use context.crud.pairs there, or pages of crud.select.',
  ),
  readview: unsupported(
    'ReadviewError',
    'Read views are not supported: they are a feature of Tarantool Enterprise Edition.',
  ),
  locate: unsupported(
    'LocateError',
    'crud.locate is not supported: a space has one engine here, which crud.schema reports.',
  ),
};

/** Defines a function of Tarantool's crud that always fails with an explanation. */
function unsupported(errorClass: string, message: string): CrudFunction {
  return crudFunction({
    summary: 'Not supported',
    errorClass,
    gives,
    args: {
      any: z.unknown().optional(),
      others: z.unknown().optional(),
      opts: z.unknown().optional(),
    },
    run: () => Promise.reject(new ClusterError('NOT_SUPPORTED', { message })),
  });
}
