import { assert } from '../../../../foundation/assert.ts';
import type { IndexPart } from '../../spaces/space-definition.ts';
import { type Kind, kinds } from './raw-values.ts';

const kindOfType: Readonly<Record<string, Kind>> = {
  unsigned: kinds.integer,
  integer: kinds.integer,
  number: kinds.number,
  double: kinds.number,
  decimal: kinds.number,
  string: kinds.bytes,
  varbinary: kinds.bytes,
  boolean: kinds.boolean,
  uuid: kinds.uuid,
  datetime: kinds.datetime,
  scalar: kinds.scalar,
};

/** Returns the comparison method for the values of an index part. */
export function kindOf(part: Pick<IndexPart, 'type' | 'collation'>): Kind {
  if (part.collation !== undefined) return kinds.collated;
  const kind = kindOfType[part.type];
  assert(kind !== undefined, `a part of type ${part.type} has an order`);
  return kind;
}
