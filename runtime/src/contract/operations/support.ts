/** Operations for support work. Those that return keys need the same right as `readRows`. */
import { z } from 'zod';
import {
  busiestKeysSchema,
  functionListSchema,
  functionRunSchema,
  largestKeysSchema,
  SUPPORT_SECONDS_MAX,
  TOP_KEYS_MAX,
} from '../admin/support.ts';
import type { Declarations } from './declaration.ts';

const limit = z.coerce.number().int().min(1).max(TOP_KEYS_MAX).default(10);

export const supportOperations = {
  listApplicationFunctions: {
    summary: "List the application's mutations and queries",
    route: 'GET /admin/call',
    yieldsToRoles: true,
    right: 'read',
    grants: 'checked',
    output: functionListSchema,
  },
  runFunction: {
    summary: 'Run the query ROLE.FUNCTION, or with the write right a mutation',
    route: 'POST /admin/call/:function',
    isAtomic: true,
    yieldsToRoles: true,
    right: 'read',
    grants: 'checked',
    input: functionRunSchema.prefault({}),
    output: z.object({ result: z.unknown() }),
    audit: ['group'],
  },
  getBusiestKeys: {
    summary: 'Get the sharding keys whose recent calls have run longest',
    route: 'GET /admin/top/busiest',
    yieldsToRoles: true,
    right: 'read',
    grants: 'checked',
    input: z.object({ limit }),
    output: busiestKeysSchema,
    reads: [],
  },
  getLargestKeys: {
    summary: 'Find the sharding keys with the most data',
    route: 'GET /admin/top/largest',
    yieldsToRoles: true,
    right: 'read',
    grants: 'checked',
    input: z.object({
      limit,
      seconds: z.coerce
        .number()
        .positive()
        .max(SUPPORT_SECONDS_MAX)
        .default(5)
        .describe('How long each leader may read rows.'),
    }),
    output: largestKeysSchema,
    reads: [],
  },
  profileInstance: {
    summary: 'Record a CPU profile of an instance',
    route: 'POST /admin/profile',
    yieldsToRoles: true,
    right: 'admin',
    grants: 'denied',
    input: z.strictObject({
      instance: z.string().describe('A name or a UUID.'),
      seconds: z.number().positive().max(SUPPORT_SECONDS_MAX).default(10),
    }),
    output: z.object({ profile: z.string().describe('The text of a .cpuprofile file.') }),
    audit: ['instance', 'seconds'],
  },
} as const satisfies Declarations;
