/**
 * Decides which spaces a key is meant for. Customer 7 and order 7 share a bucket, and no schema says which spaces belong
 * together. So the names decide: `customers.id` and `orders.customer_id` both identify a customer, and `orders.id` does not.
 */
import type { KeyRequest } from '../../contract/admin/keys.ts';
import { valueToJson } from '../../crud/json/crud-json-values.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { BUCKET_ID } from '../../storage/core/buckets/sharding-metadata.ts';
import type { KeyedSpace } from './core/keyed-space.ts';

export interface Candidate extends KeyedSpace {
  readonly group: string;
}

export type Some<T> = readonly [T, ...T[]];

/** These field names identify something only together with the name of their space. */
const GENERIC = /^(.?|id|[gu]?uid|pk|key|name|code|slug|number|no)$/;

export function groupedBy<T>(
  items: readonly T[],
  keyOf: (item: T) => readonly unknown[],
): Some<T>[] {
  return [...Map.groupBy(items, (item) => JSON.stringify(keyOf(item))).values()] as [T, ...T[]][];
}

export function byBucket<T extends Candidate>(spaces: readonly T[]): Some<T>[] {
  return groupedBy(spaces, ({ group, bucketId }) => [group, bucketId]);
}

export function byMeaning<T extends Candidate>(spaces: readonly T[]): Some<T>[] {
  return groupedBy(spaces, (space) => [
    space.group,
    space.bucketId,
    keyInJson(space),
    keyFieldsOf(space).map((field) => subjectOf(space.name, field)),
  ]);
}

/** Returns the spaces that the request names, or else those of the only meaning that has rows. */
export function chooseSpaces<T extends Candidate>(
  spaces: readonly T[],
  { key, spaces: named }: KeyRequest,
  hasRows: (space: T) => boolean,
): Some<T> | undefined {
  const choices = (named ? byBucket(spaces) : byMeaning(spaces)).filter((one) => one.some(hasRows));
  if (choices.length <= 1) return choices[0];
  const hasGroups = new Set(choices.map(([{ group }]) => group)).size > 1;
  const lines = choices.map((one) => {
    const flags = one.map(({ name }) => `--space ${name}`).join(' ');
    return `  ${hasGroups ? `--group ${one[0].group} ` : ''}${flags}`;
  });
  throw new ClusterError('REQUEST_INVALID', {
    field: hasGroups ? 'group' : 'spaces',
    message: `The key ${key} can mean different things:\n${lines.join('\n')}\nName the spaces that you mean. They must be in one group and bucket.`,
  });
}

export function keyFieldsOf({ sharding }: KeyedSpace): string[] {
  return sharding.key.filter((name) => name !== BUCKET_ID);
}

export function keyInJson({ values }: KeyedSpace): string {
  const parts = values.map((value) => valueToJson(value, 'number'));
  return JSON.stringify(parts.length === 1 ? parts[0] : parts);
}

function subjectOf(space: string, field: string): string {
  const plain = (name: string): string => name.toLowerCase().replaceAll(/[_-]/g, '');
  const name = GENERIC.test(plain(field)) ? space : field.replace(/(_id|Id|ID)$/, '');
  return plain(name).replace(/(ies|y|s)$/, '');
}
