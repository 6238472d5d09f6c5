/** Lets the function of `remakeSpace` use the names, defaults and validators of a declared space. */
import { rememberAs } from '../../net/core/values/remembered.ts';
import type { RemakeRow } from '../../roles/api/define-migration.ts';
import type { SpaceDefinition, SpaceRow } from '../../roles/api/role-context.ts';
import { isDeclaredSpace } from '../../roles/api/spaces/define-space.ts';
import { RowView } from '../../roles/api/spaces/row-view.ts';
import { rowToWrite } from '../../roles/api/spaces/space-validator.ts';
import { BUCKET_ID } from '../../storage/core/buckets/sharding-metadata.ts';

/** Wraps `remake` for a declared space, so that rows get their defaults, are validated, and keep their `bucket_id`. */
export function withDeclaration(definition: SpaceDefinition, remake: RemakeRow): RemakeRow {
  if (!isDeclaredSpace(definition)) return remake;
  const view = RowView.of(definition);
  const aliased = [...view.fields, ...view.retired].filter(({ name, stored }) => name !== stored);
  // A migration may be older than a field's `storedAs`, and then uses the stored name.
  const former = aliased.filter(
    ({ stored }) => ![...view.fields, ...view.retired].some(({ name }) => name === stored),
  );
  const toDeclared = new Map(aliased.map(({ name, stored }) => [stored, name]));
  const fromFormer = new Map(former.map(({ name, stored }) => [stored, name]));
  const toStored = new Map(aliased.map(({ name, stored }) => [name, stored]));
  return (row) => {
    const given = renamed(row, toDeclared);
    for (const { stored } of former)
      if (Object.hasOwn(row, stored)) Object.defineProperty(given, stored, { value: row[stored] });
    const remade = remake(given);
    if (remade === null) return null;
    const written = renamed(rowToWrite(definition, renamed(remade, fromFormer)), toStored);
    for (const field of view.retired) {
      if (written[field.stored] !== undefined) continue;
      written[field.stored] = Object.hasOwn(row, field.stored)
        ? row[field.stored]
        : view.defaultOf(field);
    }
    if (definition.shardingKey !== undefined) written[BUCKET_ID] = row[BUCKET_ID];
    return written;
  };
}

/** Renames fields all at once, so that two can swap their names. A renamed field wins over one that had its new name. */
function renamed(row: SpaceRow, names: ReadonlyMap<string, string>): Record<string, unknown> {
  if (names.size === 0) return row;
  const copy: Record<string, unknown> = {};
  const keys = Object.keys(row);
  for (const name of [
    ...keys.filter((key) => !names.has(key)),
    ...keys.filter((key) => names.has(key)),
  ]) {
    const as = names.get(name) ?? name;
    copy[as] = row[name];
    rememberAs(row, name, copy, as);
  }
  return copy;
}
