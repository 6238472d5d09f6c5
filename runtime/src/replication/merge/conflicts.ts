/** Lists and resolves the conflicts of a replica set, on its leader. */
import type {
  ConflictPage,
  ListConflicts,
  MergeSide,
  ResolveConflicts,
  ResolvedConflicts,
} from '../../contract/merge.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { Reader } from '../../storage/core/engine.ts';
import type { MemoryEngine } from '../../storage/core/memory/memory-engine.ts';
import type { StorageService } from '../storage-service.ts';
import {
  applyChange,
  conflictId,
  isReceiptTaken,
  isRejection,
  mayHaveMoved,
  showConflict,
} from './core/changed-rows.ts';
import {
  type Conflict,
  type ConflictKey,
  conflictKeys,
  countConflicts,
  readConflict,
  removeConflict,
} from './core/merge-spaces.ts';

const PAGE_BYTES = 1024 * 1024;
const RESOLVE_PAGE = 200;

export function listConflicts(
  storage: StorageService,
  request: ListConflicts,
): Promise<ConflictPage> {
  return storage.read(
    (reader) => {
      const { engine } = storage.copies.store;
      const keys = chosenKeys(reader, request, request.limit + 1);
      const conflicts: ConflictPage['conflicts'] = [];
      let bytes = 0;
      for (const key of keys.slice(0, request.limit)) {
        if (bytes > PAGE_BYTES) break;
        const conflict = requireConflict(reader, key);
        bytes += conflict.changes.reduce((sum, change) => sum + change.bytes.length, 0);
        conflicts.push(showConflict(engine, conflict, request.offset));
      }
      const next = keys.length > conflicts.length ? (conflicts.at(-1)?.id ?? null) : null;
      return { total: countConflicts(reader), conflicts, next };
    },
    { consistency: 'acknowledged' },
  );
}

export async function resolveConflicts(
  storage: StorageService,
  request: ResolveConflicts,
): Promise<ResolvedConflicts> {
  const leading = { consistency: 'acknowledged' } as const;
  const keys = await storage.read((reader) => chosenKeys(reader, request, RESOLVE_PAGE), leading);
  const failures = await Promise.all(keys.map((key) => resolve(storage, key, request.side)));
  const failed = failures.filter((failure) => failure !== undefined);
  const last = keys.length === RESOLVE_PAGE ? keys.at(-1) : undefined;
  return {
    resolved: keys.length - failed.length,
    failed,
    unresolved: await storage.read(countConflicts, leading),
    next: last === undefined ? null : conflictId(last),
  };
}

async function resolve(
  storage: StorageService,
  key: ConflictKey,
  side: MergeSide,
): Promise<ResolvedConflicts['failed'][number] | undefined> {
  try {
    await storage.write((transaction) => {
      const { engine } = storage.copies.store;
      const conflict = requireConflict(transaction, key);
      removeConflict(transaction, key);
      if (side === 'surviving') return;
      requireApplicable(engine, conflict);
      for (const change of conflict.changes) applyChange(engine, transaction, change);
    });
    return undefined;
  } catch (error) {
    if (isRejection(error)) return { id: conflictId(key), message: error.message };
    throw error;
  }
}

function requireApplicable(engine: MemoryEngine, { mayApply, message, changes }: Conflict): void {
  let why = mayApply ? undefined : message;
  if (changes.some((change) => isReceiptTaken(engine, change)))
    why ??= 'The surviving side has handled the same call.';
  if (changes.some((change) => mayHaveMoved(engine, change)))
    why ??= 'A row that it deletes may have moved to another replica set.';
  if (why === undefined) return;
  throw new ClusterError('REQUEST_INVALID', {
    field: 'side',
    message: `${why} Only the side "surviving" can be chosen.`,
  });
}

function chosenKeys(
  reader: Reader,
  { id, after }: Pick<ListConflicts, 'id' | 'after'>,
  limit: number,
): readonly ConflictKey[] {
  if (id !== undefined) return [parseId(id)];
  return conflictKeys(reader, after === undefined ? undefined : parseId(after), limit);
}

function requireConflict(reader: Reader, key: ConflictKey): Conflict {
  const conflict = readConflict(reader, key);
  if (conflict !== undefined) return conflict;
  const message = `There is no conflict ${conflictId(key)}. It may have been resolved already.`;
  throw new ClusterError('NOT_FOUND', { field: 'id', message });
}

function parseId(id: string): ConflictKey {
  const [term = 0, sequence = 0] = id.split('-').map(Number);
  return [term, sequence];
}
