/** Decides where an import starts: at the first row, or where an earlier one stopped. */
import { decode, EncodedValue, encode, type Tuple } from '@tonearm/runtime/internal/wire';
import { CommandError } from '../../command-error.ts';
import type { Notes } from '../notes.ts';
import { itemsOf } from '../pages.ts';
import { countRows } from '../progress.ts';
import type { RemoteSpace } from '../remote-space.ts';
import type { SpaceLayout } from '../space-layout.ts';
import { isSameRow, type OnConflict } from './batch-writer.ts';
import { type Entry, unsettled } from './batches.ts';
import type { Checkpoint, CheckpointState } from './checkpoint.ts';
import { keysIn } from './seen-keys.ts';

export interface ResumeOptions {
  /**
   * Whether to continue from the checkpoint. `if-started` continues if the space has a checkpoint, and otherwise starts
   * at the first row.
   */
  readonly resume?: boolean | 'if-started' | undefined;
}

/** Returns the state to continue from, or undefined to start at the first row. */
export async function chooseStart(
  space: RemoteSpace,
  checkpoint: Checkpoint,
  { resume = false }: ResumeOptions,
  notes: Notes,
): Promise<CheckpointState | undefined> {
  const state = checkpoint.read();
  const file = checkpoint.path;
  if (state === undefined) {
    explainAbsence(space, checkpoint, resume === true, notes);
    return undefined;
  }
  const isStored = await hasLastRows(space, state);
  const restart = state.hasGeneratedKeys
    ? 'Their keys come from a sequence, so delete the imported rows that remain and the checkpoint, and then import without --resume.'
    : 'Import without --resume and with --on-conflict skip to start from the first row.';
  if (resume !== false && !isStored)
    throw new CommandError(
      `${space.name} lacks rows that ${file} records as imported. The space or one of its replica sets was emptied or restored since, the rows were deleted, or this is another cluster. ${restart}`,
    );
  if (resume !== false) return state;
  if (!isStored && (await space.length()) === 0) return undefined;
  if (!state.hasGeneratedKeys) {
    notes.warn(
      'an earlier import of these rows stopped. This one starts again; --resume continues.',
    );
    return undefined;
  }
  throw new CommandError(
    `an earlier import of these rows stopped after ${countRows(state.imported)}. Their keys come from a sequence, so starting again would add them twice. Give --resume to continue, or delete ${file} to import all rows again.`,
  );
}

function explainAbsence(
  space: RemoteSpace,
  checkpoint: Checkpoint,
  isRequired: boolean,
  notes: Notes,
): void {
  const [other] = checkpoint.others();
  const hint = `${other} belongs to an unfinished import into ${space.name} with a different first row`;
  if (isRequired)
    throw new CommandError(
      `there is no import to resume: ${checkpoint.path} does not exist${other === undefined ? '' : `, and ${hint}`}. Resume in the same folder, with the same input and options.`,
    );
  if (other !== undefined && space.sequenceField !== undefined) notes.warn(hint);
}

type LastKeys = CheckpointState['lastKeys'];

/**
 * Before it resumes, an import checks that the cluster still has the rows imported so far. Any one replica set may have
 * lost its latest writes, so each of them should be checked. The import looks up the last imported row in each of this
 * many buckets, which almost certainly covers every replica set.
 */
const BUCKETS_CHECKED = 256;
const CONCURRENT_READS = 16;

/** Returns the key of the last imported row in each recently written bucket, to be stored in the checkpoint. */
export function lastKeysAfter(
  space: SpaceLayout,
  imported: readonly Entry[],
  earlier: LastKeys,
): LastKeys {
  const keys = new Map<number, string>();
  for (const { encoded } of imported.toReversed()) {
    if (keys.size === BUCKETS_CHECKED) break;
    if (encoded === undefined || space.needsKey(encoded.tuple)) continue;
    const bucket = space.storedBucketOf(encoded.tuple);
    if (bucket === undefined || keys.has(bucket)) continue;
    keys.set(bucket, Buffer.from(encode(space.locatorOf(encoded.tuple))).toString('base64'));
  }
  const newest = [...keys].map(([bucket, key]) => ({ bucket, key }));
  const others = earlier.filter(({ bucket }) => !keys.has(bucket));
  return [...newest, ...others].slice(0, BUCKETS_CHECKED);
}

async function hasLastRows(space: RemoteSpace, { lastKeys }: CheckpointState): Promise<boolean> {
  for (let at = 0; at < lastKeys.length; at += CONCURRENT_READS) {
    const some = lastKeys.slice(at, at + CONCURRENT_READS);
    const rows = await Promise.all(some.map(({ key }) => space.find(locatorIn(key))));
    if (rows.includes(undefined)) return false;
  }
  return true;
}

function locatorIn(key: string): Tuple {
  const items = itemsOf(Buffer.from(key, 'base64'), 0);
  return items.map((item) => (decode(item) === null ? null : new EncodedValue(item)));
}

/**
 * Throws if this input appears to have been imported before.
 *
 * Users expect that an import with `--on-conflict skip` or `replace` can safely be repeated. But a row whose key comes
 * from a sequence gets a new key each time, so it never conflicts and would be stored again. This function takes the
 * first such row in `entries`, and looks for a stored row with the same values.
 *
 * Returns true if the check is done. Returns false if `entries` has no such row, so the next batch must be checked.
 */
export async function requireNoRepeat(
  space: RemoteSpace,
  entries: readonly Entry[],
  onConflict: OnConflict,
): Promise<boolean> {
  const { sequenceField, bucketField, uniqueIndexes } = space;
  if (onConflict === 'reject' || sequenceField === undefined) return true;
  const first = unsettled(entries).find(({ encoded }) => space.needsKey(encoded.tuple));
  if (first === undefined) return false;
  const { tuple, bytes } = first.encoded;
  const canConflict = uniqueIndexes.some((index) =>
    keysIn(index, tuple).some((key) =>
      index.parts.every(({ field }, at) => field === bucketField || key[at] !== null),
    ),
  );
  const bucket = space.storedBucketOf(tuple);
  if (canConflict || bucket === undefined || bucket < 1 || bucket > space.bucketCount) return true;
  for await (const page of space.pages(bucket))
    if (page.some((stored) => isSameRow(stored, bytes, [sequenceField, bucketField])))
      throw new CommandError(
        `${first.row.place()} is already stored in ${space.name}, but --on-conflict ${onConflict} would add it again, because its key comes from a sequence. Give --resume to continue an import that stopped, or leave out --on-conflict to add all rows.`,
      );
  return true;
}
