import type { jobOperations } from '../../contract/operations/jobs.ts';
import type { Work } from '../../jobs/core/paused.ts';
import type { AdminServices, Implementations } from './implementation.ts';

function pausing(work: Work, isPaused: boolean) {
  return async (
    { input: { name } }: { readonly input: { readonly name?: string | undefined } },
    { admin, jobs }: AdminServices,
  ): Promise<Record<string, never>> => {
    const message = `${isPaused ? 'pause' : 'resume'} ${work}${name === undefined ? '' : ` "${name}"`}`;
    await admin.patch(await jobs.pausing(work, isPaused, name), message);
    return {};
  };
}

export const jobImplementations: Implementations<typeof jobOperations> = {
  getJobs: (_, { jobs }) => jobs.jobs(),
  listJobs: ({ params, input }, { jobs }) => jobs.list(params.name, input),
  retryJobs: ({ input, noteAudit }, { jobs }) => {
    noteAudit({ isRead: input.dryRun === true });
    const noteName = (job: string): void => noteAudit({ job });
    return jobs.change({ ...input, state: 'dead', noteName }, { kind: 'retry' });
  },
  cancelJobs: ({ input, noteAudit }, { jobs }) => {
    noteAudit({ isRead: input.dryRun === true });
    const noteName = (job: string): void => noteAudit({ job });
    return jobs.change({ ...input, noteName }, { kind: 'cancel', force: input.force });
  },
  pauseJobs: pausing('jobs', true),
  resumeJobs: pausing('jobs', false),
  getStreams: (_, { jobs }) => jobs.streams(),
  pauseStreams: pausing('streams', true),
  resumeStreams: async (request, services) => {
    await pausing('streams', false)(request, services);
    if (request.input.name !== undefined) await services.jobs.resumeHeldStream(request.input.name);
    return {};
  },
  dropStream: async ({ params }, { jobs }) => {
    await jobs.dropStream(params.name);
    return {};
  },
};
