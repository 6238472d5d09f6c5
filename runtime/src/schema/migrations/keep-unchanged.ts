import { exactItem } from '../../net/core/values/remembered.ts';
import type { SpaceRow } from '../../roles/api/role-context.ts';

/**
 * What a migration's function has made of a row, with the original encoding for each value it has only passed on: under
 * the same name, or from a field that it has dropped or set to nil.
 */
export function keepUnchanged(row: SpaceRow, changed: SpaceRow): SpaceRow {
  const dropped = Object.keys(row).filter((name) => (changed[name] ?? null) === null);
  return Object.fromEntries(
    Object.entries(changed).map(([name, value]) => {
      const isNew = (row[name] ?? null) === null;
      const source = isNew ? dropped.find((other) => Object.is(row[other], value)) : name;
      const own = exactItem(changed, name, value);
      return [name, source === undefined ? own : exactItem(row, source, own)];
    }),
  );
}
