/** What a leader reports about its own spaces and rows. */
import { RowScan } from '../../crud/core/select/scan-rows.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { PeerRequest } from '../../net/peer-method.ts';
import { serve } from '../../net/peer-method.ts';
import type { InternalHandlers } from '../../net/peers.ts';
import type { StorageService } from '../../replication/storage-service.ts';
import { covered } from '../../sharding/buckets/covered-answer.ts';
import { readSharding } from '../../sharding/core/space-sharding.ts';
import type { Reader } from '../../storage/core/engine.ts';
import { isOwnSpace } from '../../storage/core/spaces/own-spaces.ts';
import { readVersion } from '../../storage/core/spaces/reference-spaces.ts';
import type { SpaceDefinition } from '../../storage/core/spaces/space-definition.ts';
import { withTotals } from '../../storage/core/spaces/total-definition.ts';
import type { FoundRows, LocalSpace } from '../peer-methods.ts';
import { adminMethods } from '../peer-methods.ts';
import { explainScan, planScan } from './core/plan-scan.ts';

type Storage = Pick<StorageService, 'read' | 'engineStats' | 'buckets'>;

const STEP_ROWS = 1000;
/**
 * The time limit for scanning rows for one page. The page is then returned even if it is not full, and the next page
 * continues the scan.
 */
const SCAN_MS = 1000;
const PAGE_BYTES_MAX = 4 * 1024 * 1024;

export function localDataHandlers(storage: Storage, clock: Clock): InternalHandlers {
  return new Map([
    serve(adminMethods.spaces, () => listSpaces(storage)),
    serve(adminMethods.rows, (scan) => scanRows(storage, clock, scan)),
  ]);
}

function listSpaces(storage: Storage): Promise<readonly LocalSpace[]> {
  const { spaces, diskSpaces } = storage.engineStats();
  const sizes = new Map([...spaces, ...diskSpaces].map((one) => [one.name, one]));
  return storage.read((reader) =>
    withTotals(reader.spaces())
      .filter(({ name }) => !isOwnSpace(name))
      .map((definition) => ({
        definition,
        shardingKey: readSharding(reader, definition)?.key ?? null,
        rows: definition.indexes.length === 0 ? null : reader.count(definition.name),
        stats: sizes.get(definition.name) ?? null,
        ...(definition.isReference && { referenceVersion: readVersion(reader) }),
      })),
  );
}

async function scanRows(
  storage: Storage,
  clock: Clock,
  request: PeerRequest<typeof adminMethods.rows>,
): Promise<FoundRows> {
  const definition = await storage.read((reader) => spaceOf(reader, request.space));
  const plan = planScan(definition, request.conditions, request.index);
  const scan = new RowScan({
    ...plan,
    space: definition,
    after: request.after ?? undefined,
    rowsMax: request.limit,
    bytesMax: PAGE_BYTES_MAX,
  });
  const endMs = clock.monotonicMs() + SCAN_MS;
  const { cover } = await covered(storage, async () => {
    do {
      await storage.read((reader) => scan.step(reader, STEP_ROWS));
      if (!scan.isOver) await clock.sleep(0);
    } while (!scan.isOver && clock.monotonicMs() < endMs);
  });
  return {
    rows: scan.rows,
    next: scan.isLast ? null : (scan.place ?? null),
    plan: explainScan(definition, plan, 'only the chosen replica set is read'),
    cover,
  };
}

function spaceOf(reader: Reader, name: string): SpaceDefinition {
  const definition = isOwnSpace(name) ? undefined : reader.space(name);
  if (definition !== undefined) return definition;
  throw noSuchSpace(name);
}

export function noSuchSpace(name: string): ClusterError {
  return new ClusterError('NOT_FOUND', { field: 'space', message: `There is no space "${name}".` });
}
