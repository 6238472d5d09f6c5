import { unhashedCallsIn } from '../../auth/audit/core/unhashed-calls.ts';
import type { monitoringOperations } from '../../contract/operations/monitoring.ts';
import { fillAnAuditQuota } from '../../events/core/timeline.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { eventQueryOf } from './event-query.ts';
import type { Implementations } from './implementation.ts';

export const monitoringImplementations: Implementations<typeof monitoringOperations> = {
  listEvents: (call, services) => services.admin.events.list(eventQueryOf(call, services)),
  findKeyEvents: ({ caller, input: { key, ...input } }, { admin, topology, audit }) => {
    const { events } = admin;
    const query = eventQueryOf({ caller, input }, { admin, topology });
    const keyHash = audit.hashOf(key) ?? null;
    if (keyHash === null && !audit.hashesKeys) {
      const message =
        'The audit log has no hashes of keys. To record them from now on, set the option audit_key_hashes on every instance.';
      throw new ClusterError('STATE_FORBIDS', { message });
    }
    const all = events.list({ ...query, before: undefined, limit: Infinity }).events;
    const page = events.list({ ...query, keyHash: keyHash ?? '' });
    const isQuotaFull = fillAnAuditQuota(events.list({ limit: Infinity }).events);
    return { ...page, keyHash, unhashedCalls: unhashedCallsIn(all), isQuotaFull };
  },
  getActivity: ({ input }, { activity }) => activity.read(input.since, input.instance),
  getFunctionStats: async ({ skipAudit }, { runs }) => {
    const stats = await runs.functions();
    if ([...stats.slow, ...stats.failed].every(({ key }) => key === undefined)) skipAudit();
    return stats;
  },
  getJobRuns: (_, { runs }) => runs.jobs(),
  getOperatorStatus: (_, { operator }) => ({ status: operator.status }),
  reportOperatorStatus: ({ input }, { operator, pods, adoptEvents }) => {
    const { events = [], addresses = {}, ...status } = input;
    pods.report(addresses);
    operator.status = status;
    adoptEvents(events);
    return {};
  },
};
