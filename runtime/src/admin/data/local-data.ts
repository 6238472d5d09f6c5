/** What a leader reports about its own spaces and rows. */
import { explainPlan } from '../../crud/core/select/explain-plan.ts';
import { planSelect } from '../../crud/core/select/plan-select.ts';
import { RowScan } from '../../crud/core/select/scan-rows.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { PeerRequest } from '../../net/peer-method.ts';
import { serve } from '../../net/peer-method.ts';
import type { InternalHandlers } from '../../net/peers.ts';
import type { StorageService } from '../../replication/storage-service.ts';
import { DEFAULT_SHARDING_FUNCTION } from '../../sharding/core/sharding-functions.ts';
import { readSharding } from '../../sharding/core/space-sharding.ts';
import { parseConditions } from '../../storage/core/conditions.ts';
import type { Reader } from '../../storage/core/engine.ts';
import { isOwnSpace } from '../../storage/core/spaces/own-spaces.ts';
import type { SpaceDefinition } from '../../storage/core/spaces/space-definition.ts';
import { withTotals } from '../../storage/core/spaces/total-definition.ts';
import type { FoundRows, LocalSpace } from '../peer-methods.ts';
import { adminMethods } from '../peer-methods.ts';

type Storage = Pick<StorageService, 'read' | 'engineStats'>;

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
      })),
  );
}

async function scanRows(
  storage: Storage,
  clock: Clock,
  request: PeerRequest<typeof adminMethods.rows>,
): Promise<FoundRows> {
  const definition = await storage.read((reader) => spaceOf(reader, request.space));
  // The admin API takes its conditions as JSON.
  const conditions = parseConditions(request.conditions).map((one) => ({
    ...one,
    textType: 'any' as const,
  }));
  const query = { conditions, forceMapCall: true };
  // The sharding key and the bucket count are placeholders. The query planner ignores both, because `forceMapCall`
  // tells it not to route the query by bucket.
  const plan = planSelect(
    { definition, sharding: { key: [], func: DEFAULT_SHARDING_FUNCTION } },
    query,
    1,
  );
  const scan = new RowScan({
    ...plan,
    space: definition,
    after: request.after ?? undefined,
    rowsMax: request.limit,
    bytesMax: PAGE_BYTES_MAX,
  });
  const endMs = clock.monotonicMs() + SCAN_MS;
  do {
    await storage.read((reader) => scan.step(reader, STEP_ROWS));
    await clock.sleep(0);
  } while (!scan.isOver && clock.monotonicMs() < endMs);
  const reasons = [...plan.reasons.slice(0, 1), 'only the chosen replica set is read'];
  return {
    rows: scan.rows,
    next: scan.isLast ? null : (scan.place ?? null),
    plan: { ...explainPlan(definition, plan), reasons },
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
