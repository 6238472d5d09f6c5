/** Serves the `log` and `eviction` subresources of pods in the embedded Kubernetes API. */
import { ApiError, badRequest, internalError, notFound } from '../api-error.ts';
import { isObject, type JsonObject, listAt, numberAt, objectAt, textAt } from '../json.ts';
import type { ServedResource } from '../resources/served-resource.ts';
import { parseDeleteOptions } from '../store/deletion.ts';
import type { ObjectStore } from '../store/object-store.ts';
import type { ObjectTarget } from '../store/store-operations.ts';
import { type ApiRequest, readObject } from './requests.ts';
import { sendJson } from './responses.ts';
import type { ResourceRoute } from './routes.ts';

export interface PodLogRequest {
  readonly namespace: string;
  readonly pod: string;
  readonly container: string;
  readonly isFollowed: boolean;
  readonly isPrevious: boolean;
  readonly tailLines: number | undefined;
  /** Aborts when the client disconnects. */
  readonly signal: AbortSignal;
}

/** Streams the log of a container. If `isFollowed` is set, it keeps streaming new output until `signal` aborts. */
export type PodLogs = (request: PodLogRequest) => AsyncIterable<string | Uint8Array>;

interface PodPlace {
  readonly store: ObjectStore;
  readonly resource: ServedResource;
  readonly target: ObjectTarget;
}

const CONTAINER_COMMANDS = ['exec', 'attach', 'portforward', 'ephemeralcontainers'];

/**
 * Rejects pod subresources that need a real container, such as `exec`, because pods here are plain processes. kubectl
 * shows the error message to the user.
 */
export function refuseContainerCommand({ address, subresource }: ResourceRoute): void {
  const isPod = address.plural === 'pods' && address.group === '';
  if (!isPod || !CONTAINER_COMMANDS.includes(subresource)) return;
  const message =
    `${subresource} is not supported, because a pod is a process on this machine: use kubectl logs, or ` +
    'curl the address in its annotation tonearm.dev/http-address';
  throw new ApiError({ code: 405, reason: 'MethodNotAllowed', message });
}

export async function sendPodLog(
  request: ApiRequest,
  place: PodPlace,
  podLogs: PodLogs | undefined,
): Promise<void> {
  const { query, response } = request;
  const { store, resource, target } = place;
  const pod = store.get(resource, target);
  if (podLogs === undefined) throw internalError('this server keeps no pod logs');
  const names = listAt(pod, 'spec', 'containers').map((item) => textAt(item, 'name'));
  const container = query.get('container') ?? names[0] ?? '';
  if (!names.includes(container)) {
    throw badRequest(`container ${container} is not valid for pod ${target.name}`);
  }
  refuseLineTimes(query);
  const abort = new AbortController();
  response.on('close', () => abort.abort());
  const log = podLogs({
    namespace: target.namespace,
    pod: target.name,
    container,
    isFollowed: query.get('follow') === 'true',
    isPrevious: query.get('previous') === 'true',
    tailLines: numberIn(query.get('tailLines')),
    signal: abort.signal,
  });
  response.writeHead(200, { 'content-type': 'text/plain' });
  response.flushHeaders();
  for await (const piece of log) {
    if (abort.signal.aborted) return;
    response.write(piece);
  }
  response.end();
}

/**
 * Rejects the log options that need a timestamp for each line. A pod's process writes directly to its log file, so this
 * server records no timestamps.
 */
function refuseLineTimes(query: URLSearchParams): void {
  const asked = ['timestamps', 'sinceSeconds', 'sinceTime'].find(
    (name) => !['', 'false'].includes(query.get(name) ?? ''),
  );
  if (asked === undefined) return;
  throw badRequest(
    `${asked} is not supported, because log lines are stored without timestamps: use --tail to get the last lines`,
  );
}

function numberIn(text: string | null): number | undefined {
  return text === null || text === '' ? undefined : Number(text);
}

/**
 * Evicts a pod, which means deleting it unless a PodDisruptionBudget forbids that. The decision uses only the numbers
 * in the budget's status; this function does not count the healthy pods itself.
 */
export async function evictPod(request: ApiRequest, place: PodPlace): Promise<void> {
  const { store, resource, target } = place;
  const eviction = await readObject(request);
  const options = objectAt(eviction, 'deleteOptions');
  const budget = blockingBudget(place);
  if (budget !== undefined) {
    sendJson(request.response, 429, tooManyDisruptions(budget));
    return;
  }
  store.delete(resource, target, parseDeleteOptions(options, request.query));
  sendJson(request.response, 201, {
    kind: 'Status',
    apiVersion: 'v1',
    metadata: {},
    status: 'Success',
    code: 201,
  });
}

/**
 * Returns the PodDisruptionBudget that covers this pod and, according to its status, allows no more disruptions. A pod
 * that is not ready may go while enough others are, and one that is pending or terminating may always go.
 */
export function blockingBudget({ store, resource, target }: PodPlace): string | undefined {
  const pod = store.find(resource, target);
  if (pod === undefined) throw notFound(resource, target.name);
  if (textAt(pod, 'status', 'phase') !== 'Running' || pod.metadata.deletionTimestamp !== undefined)
    return undefined;
  const address = { group: 'policy', version: 'v1', plural: 'poddisruptionbudgets' };
  const budgets = store.list(store.resource(address), { namespace: target.namespace }).items;
  const covering = budgets.find((budget) => {
    const wanted = Object.entries(objectAt(budget, 'spec', 'selector', 'matchLabels'));
    const labels = pod.metadata.labels ?? {};
    return wanted.length > 0 && wanted.every(([name, value]) => labels[name] === value);
  });
  if (covering === undefined || !hasObservedPods(objectAt(covering, 'status'))) return undefined;
  const count = (field: string): number => numberAt(covering, 'status', field) ?? 0;
  const isReady = listAt(pod, 'status', 'conditions').some(
    (one) => textAt(one, 'type') === 'Ready' && textAt(one, 'status') === 'True',
  );
  const isSpare =
    !isReady && count('desiredHealthy') > 0 && count('currentHealthy') >= count('desiredHealthy');
  return isSpare || count('disruptionsAllowed') > 0 ? undefined : covering.metadata.name;
}

/**
 * Whether a controller has written this PodDisruptionBudget status. A budget without such a status does not block
 * evictions on this server.
 */
function hasObservedPods(status: JsonObject): boolean {
  return isObject(status) && status['observedGeneration'] !== undefined;
}

function tooManyDisruptions(budget: string): JsonObject {
  return {
    kind: 'Status',
    apiVersion: 'v1',
    metadata: {},
    status: 'Failure',
    message: "Cannot evict pod as it would violate the pod's disruption budget.",
    reason: 'TooManyRequests',
    details: {
      causes: [
        {
          reason: 'DisruptionBudget',
          message: `The disruption budget ${budget} does not allow an eviction now`,
        },
      ],
    },
    code: 429,
  };
}
