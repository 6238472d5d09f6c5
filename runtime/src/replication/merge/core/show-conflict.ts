/** Describes a conflict for its user: each lost row as it was written, beside the current row with its key. */
import type { ListedConflict } from '../../../contract/admin/merge.ts';
import { decode } from '../../../net/core/msgpack/decode.ts';
import type { Reader } from '../../../storage/core/engine.ts';
import type { MemoryEngine } from '../../../storage/core/memory/memory-engine.ts';
import type { SpaceDefinition } from '../../../storage/core/spaces/space-definition.ts';
import { conflictId, currentRow, namedRow, withNames, writesRow } from './changed-rows.ts';
import type { Change, Conflict } from './merge-spaces.ts';
import { fieldNames, whyOutdated } from './row-schema.ts';
import { keyOf } from './wal-rows.ts';

const SHOWN_CHANGES = 100;
const SHOWN_BYTES = 256 * 1024;

export function showConflict(
  engine: MemoryEngine,
  reader: Reader,
  conflict: Conflict,
  offset = 0,
): ListedConflict {
  const changes: ListedConflict['changes'] = [];
  let bytes = 0;
  for (const change of conflict.changes.slice(offset, offset + SHOWN_CHANGES)) {
    if (bytes > SHOWN_BYTES) break;
    const [shown, size] = showChange(engine, change, conflict.schema.fields.get(change.space));
    bytes += size;
    changes.push(shown);
  }
  const outdated = conflict.mayApply ? whyOutdated(reader, conflict) : undefined;
  return {
    id: conflictId(conflict.key),
    reason: conflict.reason,
    message: outdated === undefined ? conflict.message : `${conflict.message} ${outdated}`,
    mayApply: conflict.mayApply && outdated === undefined,
    changeCount: conflict.changes.length,
    changes,
  };
}

function showChange(
  engine: MemoryEngine,
  change: Change,
  writtenNames: readonly string[] | null | undefined,
): readonly [shown: ListedConflict['changes'][number], bytes: number] {
  const { space, kind, bytes } = change;
  const definition = engine.catalog.find(space)?.definition;
  const names = writtenNames === undefined ? fieldNames(definition) : (writtenNames ?? []);
  const key = writesRow(change) ? currentKey(change, names, definition) : undefined;
  const current = key && currentRow(engine, { space, kind: 'delete', bytes: key });
  const shown = {
    space,
    operation: kind,
    key: key === undefined ? null : decode(key),
    lost: kind === 'replace' ? withNames(names, bytes) : null,
    surviving: namedRow(engine, space, current) ?? null,
  };
  return [shown, bytes.length + (current?.length ?? 0)];
}

/** Finds the key's fields by name, because a migration may have moved them. It leaves out those that the row lacks. */
function currentKey(
  change: Change,
  names: readonly string[],
  space: SpaceDefinition | undefined,
): Uint8Array {
  const parts = (space?.indexes[0]?.parts ?? []).map((part) => {
    const name = space?.format[part.field]?.name;
    return name === undefined ? part : { ...part, field: names.indexOf(name) };
  });
  return keyOf(
    change,
    parts.filter(({ field }) => field >= 0),
  );
}
