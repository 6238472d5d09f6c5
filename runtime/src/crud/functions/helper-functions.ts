/**
 * Functions `crud.*` that work on what clients have already, and those that clients of the ancestor may know but that are
 * not here.
 */
import { z } from 'zod';
import { ClusterError } from '../../foundation/errors.ts';
import { storable, type Tuple, type Value } from '../../net/core/values/values.ts';
import { cutObjects, cutRows } from '../core/fields.ts';
import { unflatten } from '../core/flatten.ts';
import { Batch } from '../router/batch.ts';
import { argument, type CrudFunction, crudFunction } from './crud-function.ts';

const objects = z.preprocess(
  (given): unknown => (given instanceof Batch ? given.toArray() : given),
  z.array(argument.object),
);
const fields = z.array(z.string()).describe('Names of the fields that are kept.');
const rows = z.array(z.array(z.unknown())).describe('Rows as select gives them.');
const metadata = z.array(z.looseObject({ name: z.string() })).describe('As select gives them.');
const gives = z.unknown();

export const helperFunctions: Readonly<Record<string, CrudFunction>> = {
  cut_rows: crudFunction({
    summary: 'Take away the fields that select had added for the next page',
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
    summary: 'The same for rows as objects',
    errorClass: 'FilterFieldsError',
    gives,
    args: { objects, fields },
    async run(_crud, args) {
      const given = storable(args.objects, 'objects') as Parameters<typeof cutObjects>[0];
      return { kind: 'value', value: cutObjects(given, args.fields) };
    },
  }),
  unflatten_rows: crudFunction({
    summary: 'Make objects of rows',
    errorClass: 'UnflattenError',
    gives,
    args: { rows, metadata },
    async run(_crud, args) {
      const given = storable(args.rows, 'rows') as readonly Tuple[];
      return { kind: 'value', value: given.map((row) => unflatten(args.metadata, row)) };
    },
  }),
  pairs: unsupported(
    'SelectError',
    'crud.pairs gives rows one after another, which only roles can take: use context.crud.pairs there, or pages of crud.select.',
  ),
  readview: unsupported(
    'ReadviewError',
    'Read views are not supported: the enterprise edition of the ancestor has them.',
  ),
  locate: unsupported(
    'LocateError',
    'crud.locate is not supported: a space has one engine here, which crud.schema tells.',
  ),
};

/** Clients of the ancestor may know it. */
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
