import { hasRight } from '../../auth/core/identity.ts';
import type { monitoringOperations } from '../../contract/operations/monitoring.ts';
import type { EventQuery } from '../../events/events.ts';
import type { Call, Implementations } from './implementation.ts';

export const monitoringImplementations: Implementations<typeof monitoringOperations> = {
  listEvents: (call, { admin }) => admin.events.list(eventQueryOf(call)),
  getActivity: ({ input }, { activity }) => activity.read(input.since, input.instance),
  getFunctionStats: (_, { runs }) => runs.functions(),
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

export function eventQueryOf(call: Call<typeof monitoringOperations.listEvents>): EventQuery {
  const { kind, ...query } = call.input;
  const kinds = kind?.split(',').filter((one) => one !== '');
  return { ...query, kinds, withLogins: hasRight(call.caller, 'admin') };
}
