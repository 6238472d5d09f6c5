/** Decides whether a deployment has succeeded, has failed or is still in progress. These functions are pure. */
import { listAt, numberAt, textAt, valueAt } from '../embedded/api/json.ts';

export interface Verdict {
  /** `stalled` may still end by itself, and `failed` cannot. */
  readonly kind: 'done' | 'waiting' | 'stalled' | 'failed';
  readonly text: string;
}

const CANNOT_START = /^(ErrImage|ImagePullBackOff|InvalidImageName|CrashLoopBackOff)/;

/**
 * Returns how long a stall must last to fail a deployment. A status may be in transition for seconds. The kubelet repeats
 * a failed pull after 10 s, and then needs time for the download.
 */
export function stallLimitMs(text: string): number {
  return /ErrImagePull|ImagePullBackOff/.test(text) ? 60_000 : 5000;
}

/** `pods` are those of the cluster's instances, and `tag` is that of the deployed image. */
export function judgeCluster(cluster: unknown, pods: readonly unknown[], tag: string): Verdict {
  if (cluster === undefined || isDeleted(cluster))
    return { kind: 'failed', text: 'The Cluster was deleted.' };
  const image = textAt(cluster, 'spec', 'image');
  if (!hasTag(image, tag))
    return { kind: 'failed', text: `Someone else has changed spec.image to ${image}.` };
  if (valueAt(cluster, 'spec', 'hibernate') === true)
    return { kind: 'failed', text: 'The cluster does not serve while spec.hibernate is true.' };
  return judgeStatus(cluster) ?? judgePods(pods, tag);
}

/** Returns undefined if the operator reports that the current spec is applied and serves. */
function judgeStatus(cluster: unknown): Verdict | undefined {
  const generation = numberAt(cluster, 'metadata', 'generation');
  const unseen = { kind: 'waiting', text: 'The operator has not seen the new spec yet.' } as const;
  if (numberAt(cluster, 'status', 'observedGeneration') !== generation) return unseen;
  const conditions = listAt(cluster, 'status', 'conditions').filter(
    (one) => numberAt(one, 'observedGeneration') === generation,
  );
  const find = (type: string, status: string): unknown =>
    conditions.find((one) => textAt(one, 'type') === type && textAt(one, 'status') === status);
  const stalled = find('Stalled', 'True');
  if (stalled !== undefined) return { kind: 'stalled', text: textAt(stalled, 'message') };
  const open = find('Reconciling', 'True') ?? find('UpToDate', 'False') ?? find('Ready', 'False');
  if (open !== undefined) return { kind: 'waiting', text: textAt(open, 'message') };
  return ['Ready', 'UpToDate'].every((type) => find(type, 'True') !== undefined)
    ? undefined
    : unseen;
}

function judgePods(pods: readonly unknown[], tag: string): Verdict {
  const behind = pods.find((pod) => !runs(pod, tag) || !isReady(pod));
  if (pods.length > 0 && behind === undefined)
    return { kind: 'done', text: `All ${pods.length} instances run the new image.` };
  const name = textAt(behind, 'metadata', 'name');
  const subject = name === '' ? 'No pod is' : `Pod ${name} is not`;
  return { kind: 'waiting', text: `${subject} ready with the new image yet.` };
}

export function judgeOperator(pods: readonly unknown[], tag: string): Verdict {
  const own = pods.filter((pod) => runs(pod, tag));
  if (own.some(isReady)) return { kind: 'done', text: 'The operator runs.' };
  const waiting = own.flatMap(statusesOf).map((one) => valueAt(one, 'state', 'waiting'));
  const stuck = waiting.find((one) => CANNOT_START.test(textAt(one, 'reason')));
  if (stuck === undefined) return { kind: 'waiting', text: 'The operator is starting.' };
  const cause = `${textAt(stuck, 'reason')}: ${textAt(stuck, 'message')}`;
  return { kind: 'stalled', text: `The operator cannot start (${cause}).` };
}

/** Returns the name of a pod whose process has exited with an error on the new image. */
export function crashedPod(pods: readonly unknown[], tag: string): string | undefined {
  const hasCrashed = (status: unknown): boolean =>
    (numberAt(status, 'lastState', 'terminated', 'exitCode') ?? 0) !== 0;
  const pod = pods.find(
    (one) => runs(one, tag) && !isReady(one) && statusesOf(one).some(hasCrashed),
  );
  return pod === undefined ? undefined : textAt(pod, 'metadata', 'name');
}

export function isTrue(object: unknown, type: string): boolean {
  return listAt(object, 'status', 'conditions').some(
    (one) => textAt(one, 'type') === type && textAt(one, 'status') === 'True',
  );
}

function runs(pod: unknown, tag: string): boolean {
  return listAt(pod, 'spec', 'containers').some((one) => hasTag(textAt(one, 'image'), tag));
}

/** Only the tag is compared, because an admission webhook may replace the registry or append a digest. */
function hasTag(image: string, tag: string): boolean {
  return image.replace(/@.*/, '').endsWith(`:${tag}`);
}

function isReady(pod: unknown): boolean {
  return !isDeleted(pod) && isTrue(pod, 'Ready');
}

function isDeleted(object: unknown): boolean {
  return textAt(object, 'metadata', 'deletionTimestamp') !== '';
}

function statusesOf(pod: unknown): readonly unknown[] {
  return listAt(pod, 'status', 'containerStatuses');
}
