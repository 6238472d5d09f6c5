/** Builds the status of a pod from the state of its container. These functions are pure. */
import type { Condition, ContainerState, Pod, PodStatus, TerminatedState } from '../objects.ts';

export interface ContainerView {
  readonly state: ContainerState;
  readonly lastState: TerminatedState | undefined;
  readonly restartCount: number;
  /** Whether the startup probe has passed. */
  readonly isStarted: boolean;
  readonly isReady: boolean;
}

export function buildPodStatus(pod: Pod, view: ContainerView, now: string, ip: string): PodStatus {
  const container = pod.spec.containers[0];
  const isRunning = 'running' in view.state;
  const hasRun = isRunning || 'terminated' in view.state || view.lastState !== undefined;
  const ready: Omit<Condition, 'type'> = view.isReady
    ? { status: 'True' }
    : {
        status: 'False',
        reason: 'ContainersNotReady',
        message: `containers with unready status: [${container?.name ?? ''}]`,
      };
  const conditions: Condition[] = [
    { type: 'PodScheduled', status: 'True' },
    { type: 'Initialized', status: 'True' },
    { type: 'ContainersReady', ...ready },
    { type: 'Ready', ...ready },
  ];
  return {
    phase: hasRun ? 'Running' : 'Pending',
    conditions: conditions.map((condition) => withTransition(condition, pod, now)),
    ...addresses(ip),
    startTime: pod.status?.startTime ?? now,
    containerStatuses: pod.spec.containers.slice(0, 1).map(({ name, image }) => ({
      name,
      image,
      imageID: image,
      containerID: hasRun ? `process://${pod.metadata.uid}/${view.restartCount}` : '',
      ready: view.isReady,
      started: view.isStarted,
      restartCount: view.restartCount,
      state: view.state,
      lastState: view.lastState === undefined ? {} : { terminated: view.lastState },
    })),
  };
}

function addresses(address: string): object {
  const ips = [{ ip: address }];
  return { hostIP: address, hostIPs: ips, podIP: address, podIPs: ips, qosClass: 'BestEffort' };
}

/**
 * Sets a condition's `lastTransitionTime`. The previous time is kept unless the condition's status has changed, so that
 * an unchanged pod status causes no write.
 */
function withTransition(condition: Condition, pod: Pod, now: string): Condition {
  const before = pod.status?.conditions?.find((known) => known.type === condition.type);
  const isSame = before?.status === condition.status && before.lastTransitionTime !== undefined;
  return { ...condition, lastTransitionTime: isSame ? before.lastTransitionTime : now };
}
