/** Operations on events, recent load and the operator's status. */
import { z } from 'zod';
import { activitySchema } from '../admin/activity.ts';
import { eventPageSchema } from '../admin/events.ts';
import { functionStatsSchema, jobRunsSchema } from '../admin/function-stats.ts';
import { keyRequestSchema } from '../admin/keys.ts';
import { operatorStatusSchema } from '../admin/operator-status.ts';
import { type Declarations, nothing } from './declaration.ts';

export const EVENTS_PER_PAGE_MAX = 1000;

const eventQuerySchema = z.object({
  kind: z.string().optional().describe('Kinds or categories, separated by commas.'),
  actor: z.string().optional().describe('Who acted.'),
  space: z.string().optional().describe('The space that an audit entry names.'),
  function: z
    .string()
    .optional()
    .describe('The function that was called, with or without its role.'),
  instance: z.string().optional().describe('A name or a UUID: events on or about this instance.'),
  search: z.string().max(200).optional().describe('Words that an event must all contain.'),
  since: z.string().optional().describe('ISO 8601 time.'),
  before: z.string().optional().describe('`next` of the previous page.'),
  limit: z.coerce
    .number()
    .int()
    .min(0)
    .max(EVENTS_PER_PAGE_MAX)
    .optional()
    .describe(`Number of past events, at most ${EVENTS_PER_PAGE_MAX}.`),
});

export const monitoringOperations = {
  listEvents: {
    summary: 'List events, newest first',
    route: 'GET /admin/events',
    right: 'read',
    grants: 'checked',
    input: eventQuerySchema,
    output: eventPageSchema,
  },
  streamEvents: {
    summary: 'Stream events',
    route: 'GET /admin/events/stream',
    right: 'read',
    grants: 'checked',
    input: eventQuerySchema.omit({ before: true }),
    output: 'text/event-stream',
    httpOnly: true,
  },
  findKeyEvents: {
    summary: 'List the audit entries of a sharding key, newest first',
    route: 'POST /admin/_tonearm/events/of-key',
    right: 'read',
    grants: 'denied',
    input: z.strictObject({ key: keyRequestSchema.shape.key, ...eventQuerySchema.shape }),
    output: eventPageSchema.extend({
      keyHash: z.string().nullable().describe('Null if the cluster has never hashed a key.'),
      unhashedCalls: z
        .int()
        .describe('The recorded calls without a hash, which may have touched the key.'),
      isQuotaFull: z.boolean().describe('Whether entries may have been dropped to make room.'),
    }),
    audit: false,
  },
  getActivity: {
    summary: 'Get the load of the last hour',
    route: 'GET /admin/activity',
    right: 'read',
    grants: 'ignored',
    input: z.object({
      since: z.coerce.number().min(0).default(0).describe('Milliseconds since 1970.'),
      instance: z.string().optional().describe('A UUID. Default: the whole cluster.'),
    }),
    output: activitySchema,
  },
  getFunctionStats: {
    summary: 'Get the totals of each function, and recent slow and failed calls',
    route: 'GET /admin/function-stats',
    right: 'read',
    grants: 'checked',
    output: functionStatsSchema,
    reads: [],
  },
  getJobRuns: {
    summary: 'Get the number of completed jobs, and the last and next cron run',
    route: 'GET /admin/job-runs',
    right: 'read',
    grants: 'ignored',
    output: jobRunsSchema,
  },
  getOperatorStatus: {
    summary: 'Get the status that the operator last reported',
    route: 'GET /admin/operator',
    right: 'read',
    grants: 'checked',
    output: z.object({ status: operatorStatusSchema.nullable() }),
  },
  reportOperatorStatus: {
    summary: "Report the operator's status",
    route: 'POST /admin/operator',
    right: 'cluster',
    grants: 'denied',
    input: operatorStatusSchema,
    output: nothing,
    audit: false,
  },
} as const satisfies Declarations;
