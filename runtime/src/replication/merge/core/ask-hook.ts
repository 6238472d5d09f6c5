/** Asks the roles to resolve the conflict of one row, and checks their answer. */
import type { MergeConflict, MergeResolution } from '../../../contract/admin/merge.ts';
import { decode } from '../../../net/core/msgpack/decode.ts';
import { MsgpackWriter } from '../../../net/core/msgpack/encode.ts';
import type { MemoryEngine } from '../../../storage/core/memory/memory-engine.ts';
import { storedTuple } from '../../../storage/core/spaces/space-definition.ts';
import { encodeTuple } from '../../../storage/core/spaces/tuple-bytes.ts';
import { currentRow, namedRow } from './changed-rows.ts';
import { KeyMarks } from './key-marks.ts';
import type { Change } from './merge-spaces.ts';
import { keyOf } from './wal-rows.ts';

export type ConflictHook = (conflict: MergeConflict) => MergeResolution;

/**
 * Returns the changes to make in place of `change`, or undefined if no role decides. It throws if a hook throws or its
 * answer is not valid.
 */
export function askHook(
  engine: MemoryEngine,
  change: Change,
  hook: ConflictHook,
): readonly Change[] | undefined {
  const { space, kind, bytes } = change;
  const { definition } = engine.catalog.byName(space);
  const parts = definition.indexes[0]?.parts ?? [];
  const answer: unknown = hook({
    space,
    key: decode(keyOf(change, parts)) as readonly unknown[],
    surviving: namedRow(engine, space, currentRow(engine, change)),
    lost: namedRow(engine, space, kind === 'replace' ? bytes : undefined),
  });
  if (answer === undefined) return undefined;
  if (answer === 'surviving') return [];
  if (answer === 'lost') return [change];
  if (answer instanceof Promise) {
    answer.catch(() => undefined);
    throw new Error('it must not be async');
  }
  if (typeof answer !== 'object' || answer === null)
    throw new Error('it must return "surviving", "lost", a row or undefined');
  const names = definition.format.map(({ name }) => name);
  const unknown = Object.keys(answer).find((name) => !names.includes(name));
  if (unknown !== undefined) throw new Error(`"${space}" has no field "${unknown}"`);
  const fields = new Map(Object.entries(answer));
  const values = names.map((name): unknown => fields.get(name) ?? null);
  const writer = new MsgpackWriter();
  encodeTuple(definition, storedTuple(definition, values), writer);
  const resolved = { space, kind: 'replace', bytes: writer.take() };
  if (new KeyMarks(parts, [change]).find(resolved) === undefined)
    throw new Error('the row that it returned has another primary key');
  return [resolved];
}
