/**
 * Records the schema under which lost rows were written. A row is stored by field position and no migration sees it, so
 * under another schema its values would land in the wrong fields or have another meaning.
 */
import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex } from '@noble/hashes/utils.js';
import { encode } from '../../../net/core/msgpack/encode.ts';
import type { Reader } from '../../../storage/core/engine.ts';
import type { MemoryEngine } from '../../../storage/core/memory/memory-engine.ts';
import { fieldCount } from '../../../storage/core/memory/tuples/raw-values.ts';
import type { SpaceDefinition } from '../../../storage/core/spaces/space-definition.ts';
import type { LostOrigin } from '../../../storage/wal/core/lost-file.ts';
import type { Conflict } from './merge-spaces.ts';

export const NO_MIGRATIONS = '';

const MIGRATION_SPACE = '_migrations';
const DIGEST_BYTES = 8;
const ADVICE =
  'To keep this write, repeat it through the application, and then choose the side "surviving".';

/** Returns a digest of the migrations that have begun. Their start times tell apart the runs on two sides of a fork. */
export function migrationsDigest(reader: Reader): string {
  const records = reader.space(MIGRATION_SPACE) && reader.select(MIGRATION_SPACE, []);
  const begun = (records ?? [])
    .filter(([, state]) => state !== 'pending')
    .map(([name = null, state = null, , began = null]) => [name, state, began]);
  if (begun.length === 0) return NO_MIGRATIONS;
  return bytesToHex(sha256(encode(begun)).subarray(0, DIGEST_BYTES));
}

export function fieldNames(space: SpaceDefinition | undefined): readonly string[] {
  return space?.format.map(({ name }) => name) ?? [];
}

export function describeSpaces({ catalog }: MemoryEngine): Pick<LostOrigin, 'spaces' | 'fields'> {
  const all = catalog.inOrder();
  return {
    spaces: Object.fromEntries(all.map(({ id, name }) => [id, name])),
    fields: Object.fromEntries(all.map(({ id, definition }) => [id, fieldNames(definition)])),
  };
}

/** Returns why the rows of a conflict cannot be applied under the current schema, and what to do about it. */
export function whyOutdated(reader: Reader, { schema, changes }: Conflict): string | undefined {
  if (schema.migrations !== migrationsDigest(reader))
    return `Its rows were not written under the migrations that have run here. ${ADVICE}`;
  for (const { space, bytes } of changes.filter(({ kind }) => kind === 'replace')) {
    const current = fieldNames(reader.space(space));
    const written = schema.fields.get(space);
    if (written === null)
      return `The fields that "${space}" had on the lost side are not known. ${ADVICE}`;
    const moved = written?.slice(0, fieldCount(bytes, 0)).find((name, at) => current[at] !== name);
    if (moved !== undefined)
      return `The field "${moved}" of "${space}" is missing here, or has another position. ${ADVICE}`;
  }
  return undefined;
}
