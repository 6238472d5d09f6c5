/** Operations on jobs and change streams. */

import { z } from 'zod';
import {
  changedJobsSchema,
  jobPageSchema,
  jobStates,
  jobsOverviewSchema,
  streamsOverviewSchema,
  workNameSchema,
} from '../admin/jobs.ts';
import { withLeftOut } from '../admin/left-out.ts';
import { type Declarations, nothing } from './declaration.ts';

const selection = {
  id: z.string().optional().describe('One job.'),
  name: workNameSchema.optional().describe('Up to 1000 jobs of this name.'),
  after: z.string().optional().describe('The value of `next` in the previous response.'),
  dryRun: z.boolean().optional().describe('With `name`: changes nothing, and returns `ids`.'),
  ids: z.array(z.string()).max(1000).optional().describe('With `name`: only these jobs.'),
};

const pausing = {
  right: 'write',
  grants: 'denied',
  input: z.strictObject({ name: workNameSchema.optional().describe('Default: all.') }).prefault({}),
  output: withLeftOut(nothing),
  audit: ['name'],
} as const;

export const jobOperations = {
  getJobs: {
    summary: 'Count the jobs of each name by state',
    route: 'GET /admin/jobs',
    right: 'read',
    grants: 'checked',
    output: jobsOverviewSchema,
  },
  listJobs: {
    summary: 'List the jobs of one name in one state',
    route: 'GET /admin/jobs/:name',
    right: 'read',
    grants: 'checked',
    input: z.strictObject({
      state: z.enum(jobStates).default('dead').describe('Default: dead.'),
      first: z.coerce.number().int().min(1).max(1000).default(100).describe('Default: 100.'),
      after: selection.after,
    }),
    output: jobPageSchema,
    reads: ['state'],
  },
  retryJobs: {
    summary: 'Run a dead or delayed job now, or the dead jobs of a name',
    route: 'POST /admin/jobs/retry',
    right: 'write',
    grants: 'checked',
    input: z.strictObject(selection),
    output: changedJobsSchema,
    audit: ['id', 'ids', 'name'],
  },
  cancelJobs: {
    summary: 'Delete a job, or the jobs of a name in one state',
    route: 'POST /admin/jobs/cancel',
    right: 'write',
    grants: 'checked',
    input: z.strictObject({
      ...selection,
      state: z.enum(jobStates).optional().describe('Required with `name`.'),
      force: z.boolean().default(false).describe('Also deletes a job that may yet take effect.'),
    }),
    output: changedJobsSchema,
    audit: ['id', 'ids', 'name', 'state', 'force'],
  },
  pauseJobs: { summary: 'Stop starting jobs', route: 'POST /admin/jobs/pause', ...pausing },
  resumeJobs: { summary: 'Start jobs again', route: 'POST /admin/jobs/resume', ...pausing },
  getStreams: {
    summary: 'Get the backlog of each change stream',
    route: 'GET /admin/streams',
    right: 'read',
    grants: 'checked',
    output: streamsOverviewSchema,
  },
  pauseStreams: {
    summary: 'Stop delivering events',
    route: 'POST /admin/streams/pause',
    ...pausing,
  },
  resumeStreams: {
    summary: 'Deliver events again',
    route: 'POST /admin/streams/resume',
    ...pausing,
  },
  dropStream: {
    summary: 'Delete a stream with its backlog; one that the code defines starts again',
    route: 'DELETE /admin/streams/:name',
    right: 'admin',
    grants: 'denied',
    output: nothing,
    audit: [],
  },
} as const satisfies Declarations;
