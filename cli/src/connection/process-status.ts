/** Reads the part of an instance's status that `start`, `stop` and `status` need. */
import {
  instanceOperations,
  instanceStatusSchema,
  requestOf,
} from '@tonearm/runtime/internal/contract';
import { z } from 'zod';
import { callAdmin } from './admin-client.ts';
import type { AdminTarget } from './admin-credentials.ts';

/** Every release reports these, so a running instance is never taken for a stopped one. */
const processStatusSchema = instanceStatusSchema
  .pick({ name: true, state: true, error: true, uri: true, httpUri: true, work: true })
  .extend({
    replicaSet: z.object({ writable: z.boolean() }).nullable(),
    issues: z.array(z.object({ level: z.string(), message: z.string() })),
    capabilities: z.array(z.string()).optional(),
  });
export type ProcessStatus = z.infer<typeof processStatusSchema>;

export const STATUS_TIMEOUT_MS = 5000;

/** Resolves with undefined if the instance does not respond. */
export function statusOf(target: AdminTarget): Promise<ProcessStatus | undefined> {
  const call = requestOf(instanceOperations.getStatus, { extended: true });
  const signal = AbortSignal.timeout(STATUS_TIMEOUT_MS);
  return callAdmin(target, { ...call, answer: processStatusSchema, signal }).catch(() => undefined);
}
