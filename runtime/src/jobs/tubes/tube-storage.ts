/** A storage's side of the calls that concern a whole tube. Calls for one task are ordinary job actions. */
import { z } from 'zod';
import { serve } from '../../net/peer-method.ts';
import type { InternalHandlers } from '../../net/peers.ts';
import type { RoleFunction } from '../../roles/api/define-role.ts';
import type { JobStorage } from '../job-storage.ts';
import { requireLeading, type WorkHost } from '../work-host.ts';
import {
  oldTasksSchema,
  type StoredTube,
  TUBE_HAS_TASKS,
  TUBE_STATISTICS,
  tubeMethods,
} from './peer-methods.ts';

export function tubeEntries(host: WorkHost, storage: JobStorage): [string, RoleFunction][] {
  const statistics = async (_context: unknown, given: unknown): Promise<StoredTube> => {
    const name = z.string().parse(given);
    const counts = await storage.read((table) => table.countsOf(name), null);
    return { counts, calls: storage.tubeCalls.of(name), now: Math.floor(host.clock.wallMs()) };
  };
  const hasTasks = (_context: unknown, given: unknown): Promise<boolean> => {
    const { name, upTo } = oldTasksSchema.parse(given);
    return storage.read((table) => table.hasEnqueuedBy(name, upTo), false);
  };
  return [
    [TUBE_STATISTICS, statistics],
    [TUBE_HAS_TASKS, hasTasks],
  ];
}

export function tubeHandlers(host: WorkHost, storage: JobStorage): InternalHandlers {
  return new Map([
    serve(tubeMethods.clear, async ({ name, upTo }) => {
      requireLeading(host);
      return storage.write((table) => table.removeEnqueuedBy(name, upTo));
    }),
    serve(tubeMethods.cleared, async ({ name, isDropped }) => {
      if (isDropped) storage.tubeCalls.reset(name);
      else storage.tubeCalls.add(name, 'truncate');
      return null;
    }),
  ]);
}
