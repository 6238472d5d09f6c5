/** Connects clients that see the cluster from different sides. */
import { type ConnectOptions, connect } from '@tonearm/runtime/client';
import { SHORT_TIMEOUT_MS } from '../../../lifecycle/patience.ts';
import { type Member, setsOf } from '../checks/truth.ts';
import type { Run } from '../run.ts';
import { type Caller, outcomeOf } from './calls.ts';

/** This outlasts a failover, so the client's own retries meet the new leader. */
const PATIENT_MS = 8000;

export interface View extends Pick<ConnectOptions, 'addresses' | 'direct' | 'directFunctions'> {
  readonly name: string;
  readonly timeoutMs: number;
}

/** Returns a view through each router, one through their Service, and one with direct connections to the leaders. */
export function viewsOf(run: Run): readonly View[] {
  const service = run.lifecycle.cluster.routerAddress;
  const routers = setsOf(run).flatMap(({ isStorage, members }) => (isStorage ? [] : members));
  return [
    { name: 'service', addresses: service, timeoutMs: PATIENT_MS },
    {
      name: 'direct',
      addresses: service,
      direct: true,
      directFunctions: true,
      timeoutMs: SHORT_TIMEOUT_MS,
    },
    ...routers.map((router) => ({ ...viewOf(router), timeoutMs: SHORT_TIMEOUT_MS / 2 })),
  ];
}

/** Returns the view of a client that knows only this pod. */
export function viewOf({ pod, container }: Member): View {
  return { name: pod, addresses: container.settings!.uri, timeoutMs: SHORT_TIMEOUT_MS };
}

/** Resolves with undefined if the cluster cannot be reached that way now. */
export async function open(run: Run, view: View): Promise<Caller | undefined> {
  const { name, ...options } = view;
  const outcome = await outcomeOf(connect({ ...options, password: run.lifecycle.cluster.cookie }));
  return outcome.kind === 'answered'
    ? { name, client: outcome.answer, timeoutMs: view.timeoutMs }
    : undefined;
}
