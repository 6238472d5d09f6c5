/** Predicts whether the indexes that a release adds to a space, by its declaration or its migrations, can be built. */
import { ClusterError } from '../../foundation/errors.ts';
import { type MemoryFigures, roomForIndexes } from '../../schema/migrations/core/memory-fit.ts';
import type { SpaceShape } from '../../schema/spaces/core/space-shape.ts';
import { requireKeptOrder } from '../../storage/core/disk/index-keys.ts';
import { BLOCKING_BUILD_ROWS, explainRowLimit } from '../../storage/core/spaces/pending-index.ts';
import { completeDefinition } from '../../storage/core/spaces/space-definition.ts';
import type { Note } from './check-report.ts';
import type { Deployment } from './deployment.ts';

export interface IndexRoom {
  readonly replicaSet: string;
  readonly memory: MemoryFigures;
  readonly disk: Deployment['disk'];
}

const MIB = 2 ** 20;

/** `indexes` are built over the existing rows of `space`. */
export function buildNotes(
  room: IndexRoom,
  space: SpaceShape,
  indexes: SpaceShape['indexes'],
): readonly Note[] {
  if (indexes.length === 0) return [];
  const built = indexes.map(
    ({ name, unique }): Note => [
      'online',
      `Index "${name}" is built${unique ? ', unless rows violate it' : ''}.`,
    ],
  );
  if (space.engine !== 'disk') return [...built, ...memoryNotes(room, space.name, indexes)];
  const rows = room.disk && (room.disk.rows[space.name] ?? 0);
  const fits = rows !== undefined && rows <= BLOCKING_BUILD_ROWS;
  if (fits || room.disk?.hasRowLimit === false) return built;
  return [['unsafe', explainRowLimit(space.name, rows)]];
}

/** Reports an index whose parts the disk engine cannot order, whether or not the space has rows. */
export function diskTypeNotes(shape: SpaceShape): readonly Note[] {
  if (shape.engine !== 'disk') return [];
  try {
    const space = completeDefinition(shape);
    for (const index of space.indexes) requireKeptOrder(space, index);
    return [];
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    return [['unsafe', error.message]];
  }
}

function memoryNotes(
  { memory, replicaSet }: IndexRoom,
  space: string,
  indexes: SpaceShape['indexes'],
): readonly Note[] {
  const full = indexes.filter(
    ({ parts }) => !parts.some(({ excludeNull, path }) => excludeNull ?? path),
  );
  const room = roomForIndexes(memory, space, full.length);
  if (room === undefined || room.neededBytes <= room.availableBytes) return [];
  const [needed, free] = [Math.ceil(room.neededBytes / MIB), Math.floor(room.availableBytes / MIB)];
  const reason = `On ${replicaSet}, the new indexes need at least ${needed} MiB, and ${free} MiB are free. Raise the memory limit first.`;
  return [['needs-memory', reason]];
}
