/**
 * How grants apply to each operation that declares `grants: 'checked'`. A guard runs in place of the implementation, and
 * only for a caller who has grants. An operation without a guard is a compile error. One that is available only over HTTP
 * checks the grants in its handler.
 */

import type { Grants } from '../../auth/core/grants.ts';
import { type Identity, refuseGrants } from '../../auth/core/identity.ts';
import { requireGrants } from '../../auth/core/needed-grants.ts';
import type { ChangedJobs } from '../../contract/admin/jobs.ts';
import { TOP_KEYS_MAX } from '../../contract/admin/support.ts';
import { statusFor } from '../../contract/instance-status.ts';
import { toBaseIssue } from '../../contract/issues/issue-codes.ts';
import type { OutputOf } from '../../contract/operations/declaration.ts';
import type { AdminOperations, CallableName } from '../../contract/operations/table.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { AdminServices, Call, Result } from '../operations/implementation.ts';
import {
  jobGrant,
  readsAllSpaces,
  seesJobs,
  visibleBusyKeys,
  visibleIntents,
  visibleKeyOverview,
  visibleLargeKeys,
  visibleRuns,
} from './core/visible-keys.ts';
import {
  HIDDEN,
  hidden,
  issueWithoutQuotes,
  operatorWithoutQuotes,
  rebalancerWithoutQuotes,
  statusWithoutQuotes,
  withoutError,
} from './core/without-quotes.ts';

export interface GuardedCall<D> extends Call<D> {
  readonly grants: Grants;
  /** Runs the implementation, by default with the caller's input. */
  readonly run: (input?: Call<D>['input']) => Promise<OutputOf<D>>;
}

type Guards = {
  readonly [N in CallableName as AdminOperations[N]['grants'] extends 'checked' ? N : never]: (
    call: GuardedCall<AdminOperations[N]>,
    services: AdminServices,
  ) => Result<AdminOperations[N]>;
};

export const guards: Guards = {
  // Issues are told apart by their codes, which only the extended forms have.
  getStatus: async ({ run, input }) =>
    statusFor(statusWithoutQuotes(await run({ ...input, extended: true })), input.extended),
  getFailoverStatus: async ({ run, input }) => {
    const overview = await run({ extended: true });
    const issues = overview.issues.map(issueWithoutQuotes);
    return {
      ...overview,
      replicaSets: overview.replicaSets.map((set) => ({
        ...set,
        members: set.members.map(withoutError),
      })),
      issues: input.extended
        ? issues
        : issues.map((one) => ({ ...toBaseIssue(one), instance: one.instance })),
    };
  },
  getTopology: async ({ run }) => {
    const topology = await run();
    const servers = topology.servers.map((one) =>
      one.status === 'error' ? { ...one, message: HIDDEN } : one,
    );
    return { ...topology, servers };
  },
  getRebalancer: async ({ run }) => ({
    groups: (await run()).groups.map((group) => ({
      ...group,
      view: group.view && rebalancerWithoutQuotes(group.view),
      replicaSets: group.replicaSets.map((one) => ({ ...one, moves: one.moves.map(withoutError) })),
    })),
  }),
  getMigrations: async ({ run }) => ({
    replicaSets: (await run()).replicaSets.map((set) => ({
      ...set,
      migrations: set.migrations.map(withoutError),
    })),
  }),
  getOperatorStatus: async ({ run }) => {
    const { status } = await run();
    return { status: status && operatorWithoutQuotes(status) };
  },
  listAside: async ({ run }) => {
    const list = await run();
    return {
      ...list,
      folders: list.folders.map((one) => ({ ...one, reason: hidden(one.reason) })),
    };
  },
  // A change of the schema is aborted with the error of the row that does not fit.
  getChange: async ({ run }) => {
    const change = await run();
    return { ...change, reason: hidden(change.reason) };
  },
  getRestore: async ({ run }) => withoutError(await run()),
  // `eventQueryOf` hides the texts, because that must happen before the events are filtered.
  listEvents: ({ run }) => run(),
  promote: ({ run, caller, input }) => {
    // A forced promotion can discard acknowledged writes, in any space.
    if ((input as { readonly force?: unknown } | null | undefined)?.force === true)
      refuseGrants(caller, 'A forced promotion');
    return run();
  },

  listSpaces: async ({ run, grants }) => {
    const overview = await run();
    const spaces = overview.spaces.map((one) => ({ ...one, isReadable: grants.mayRead(one.name) }));
    return { ...overview, spaces };
  },
  readRows: ({ run, caller, input }) => {
    requireGrants(caller, { read: [input.space] });
    return run();
  },
  listApplicationFunctions: async ({ run, grants }) => {
    const all = (await run()).functions;
    const functions = all.filter(({ name }) =>
      grants.mayExecute(name.replace(/\/(?=[^/]*$)/, '.')),
    );
    const withheld = 'Only the functions that your grants let you call are listed.';
    return { functions, ...(functions.length < all.length && { withheld }) };
  },
  runFunction: ({ run, caller, params, noteAudit }, { calls }) => {
    noteAudit({ isRead: calls.isQuery(params.function) });
    requireGrants(caller, { execute: [params.function] });
    return run();
  },
  showKey: async ({ caller, grants, input }, { keys }) => {
    requireGrants(caller, { read: input.spaces ?? [] });
    const mayRead = (space: string): boolean => grants.mayRead(space);
    return visibleKeyOverview(await keys.show({ ...input, mayRead }), grants);
  },
  exportKey: async ({ run, caller, grants, input }, { keys }) => {
    requireGrants(caller, { read: input.spaces ?? [] });
    if (input.spaces !== undefined || readsAllSpaces(grants)) return run();
    const exported = await keys.export({ ...input, mayRead: (space) => grants.mayRead(space) });
    const withheld = 'Only the spaces that your grants let you read were searched and exported.';
    return { ...exported, warnings: [...exported.warnings, withheld] };
  },

  getFunctionStats: async ({ run, grants }) => visibleRuns(await run(), grants),
  getBusiestKeys: async ({ run, grants, input }) =>
    readsAllSpaces(grants)
      ? run()
      : visibleBusyKeys(await run({ limit: TOP_KEYS_MAX }), grants, input.limit),
  getLargestKeys: async ({ run, grants, input, signal }, { largestKeys }) => {
    if (readsAllSpaces(grants)) return run();
    return visibleLargeKeys(
      await largestKeys.find({ ...input, spaces: grants.lists.read }, signal),
      grants,
    );
  },
  listIntents: async ({ run, grants }) => visibleIntents(await run(), grants),

  getJobs: async ({ run, grants }) => {
    const overview = await run();
    const granted = (name: string) => ({
      list: seesJobs(grants, name),
      retry: grants.mayExecute(jobGrant(name, 'enqueue')),
      cancel: grants.mayExecute(jobGrant(name, 'cancel')),
    });
    return {
      ...overview,
      jobs: overview.jobs.map((one) => ({ ...one, granted: granted(one.name) })),
    };
  },
  listJobs: ({ run, caller, grants, params }, { jobs }) => {
    const name = jobs.currentName(params.name);
    if (!seesJobs(grants, name)) requireGrants(caller, { execute: [jobGrant(name, 'work')] });
    return run();
  },
  retryJobs: (call, services) => changeJobs('enqueue', call, services),
  cancelJobs: (call, services) => changeJobs('cancel', call, services),
  getStreams: async ({ run, grants }) => {
    const overview = await run();
    const streams = overview.streams.map((one) =>
      grants.mayConsume(one.name) ? one : withoutError(one),
    );
    return { ...overview, streams };
  },
};

interface JobChange {
  readonly caller: Identity;
  readonly input: { readonly id?: string | undefined; readonly name?: string | undefined };
  readonly run: () => Promise<ChangedJobs>;
}

async function changeJobs(
  verb: 'enqueue' | 'cancel',
  { run, caller, input }: JobChange,
  { jobs }: AdminServices,
): Promise<ChangedJobs> {
  const name = input.name ?? (input.id === undefined ? undefined : await jobs.nameOf(input.id));
  if (name === undefined)
    throw new ClusterError('REQUEST_INVALID', { field: 'id', message: 'Give either id or name.' });
  requireGrants(caller, { execute: [jobGrant(jobs.currentName(name), verb)] });
  return run();
}
