/**
 * Builds the Cluster that `tonearm deploy` applies. These functions are pure.
 *
 * `kubectl apply` replaces the list `spec.replicaSets` as a whole, which would undo any scaling since the last
 * deployment. So the sizes are merged three ways: a size in the manifest counts only if it has been edited since then.
 */
import { CommandError } from '../command-error.ts';
import {
  equalJson,
  isObject,
  type JsonObject,
  listAt,
  numberAt,
  textAt,
  valueAt,
  withValueAt,
} from '../embedded/api/json.ts';
import { isTrue } from './judge.ts';

/** This annotation has the sizes that the manifest had at the last deployment. */
const MANIFEST_SIZES = 'tonearm.dev/manifest-sizes';
const LAST_APPLIED = 'kubectl.kubernetes.io/last-applied-configuration';
/** The fields of one group are merged together, because the API rejects some of their combinations. */
const SIZES = [['count'], ['replicas', 'initialReplicas'], ['weight'], ['autoscaling']] as const;
const API_DEFAULTS: JsonObject = { count: 1, weight: 1 };
const AUTOSCALING_DEFAULTS: JsonObject = { memoryThresholdPercent: 70 };

export interface Merged {
  readonly object: JsonObject;
  /** A sentence for each difference from the manifest that is kept. */
  readonly kept: readonly string[];
}

/** `live` is the Cluster on Kubernetes, or undefined if there is none. */
export function mergeCluster(manifest: JsonObject, live: unknown, image: string): Merged {
  const release = textAt(live, 'metadata', 'annotations', 'meta.helm.sh/release-name');
  if (release !== '')
    throw new CommandError(`the Cluster belongs to the Helm release ${release}: upgrade that`);
  rejectLateBootstrap(manifest, live);
  const [wanted, running] = [templatesOf(manifest), templatesOf(live)];
  // Nothing is known about earlier manifests of a Cluster that was created in another way, so its sizes are all kept.
  const before = earlierTemplates(live) ?? wanted;
  const merged = wanted.map((one) => mergeTemplate(one, like(one, before), like(one, running)));
  const added = running.filter((one) => (like(one, wanted) ?? like(one, before)) === undefined);
  const sizes = wanted.map((one) => pick(one, ['name', ...SIZES.flat()]));
  const annotation = ['metadata', 'annotations', MANIFEST_SIZES];
  let object = withValueAt(manifest, annotation, JSON.stringify(sizes));
  object = withValueAt(object, ['spec', 'image'], image);
  const templates = [...merged.map(({ object: one }) => one), ...added];
  return {
    object: withValueAt(object, ['spec', 'replicaSets'], templates),
    kept: [
      ...merged.flatMap(({ kept }) => kept),
      ...added.map(
        (one) => `Keeping the template ${textAt(one, 'name')}, which the manifest lacks.`,
      ),
    ],
  };
}

/** The operator restores only into a new cluster, so this deployment would succeed without restoring anything. */
function rejectLateBootstrap(manifest: JsonObject, live: unknown): void {
  const [wanted, running] = [manifest, live].map((one) => valueAt(one, 'spec', 'bootstrap'));
  const isRestore = textAt(wanted, 'mode') === 'Restore';
  if (!isRestore || !isTrue(live, 'Bootstrapped')) return;
  // Removing one of these fields asks for another point, such as the latest.
  const [next, last] = [wanted, running].map((one) =>
    pick(valueAt(one, 'restore'), ['cluster', 'backup', 'time']),
  );
  if (isPartOf(wanted, running) && isPartOf(next, last)) return;
  throw new CommandError(
    'spec.bootstrap asks for a restore, but this cluster is already bootstrapped: restore into a new one with another --namespace, or remove spec.bootstrap to keep the data',
  );
}

/** `whole` may have more fields, because the API server adds defaults. */
function isPartOf(part: unknown, whole: unknown): boolean {
  return isObject(part)
    ? Object.entries(part).every(([field, value]) => isPartOf(value, valueAt(whole, field)))
    : equalJson(part ?? undefined, whole);
}

function mergeTemplate(wanted: JsonObject, before: unknown, running: unknown): Merged {
  let object = wanted;
  const kept: string[] = [];
  const name = textAt(wanted, 'name');
  for (const fields of running === undefined ? [] : SIZES) {
    const [next, now] = [pick(wanted, fields), pick(running, fields)];
    const last = before === undefined ? undefined : pick(before, fields);
    if (equalJson(now, next) || equalJson(now, last)) continue;
    if (equalJson(next, last)) {
      object = { ...object, ...now };
      kept.push(
        `Keeping ${describe(now)} for ${name}, although the manifest has ${describe(next)}.`,
      );
    } else if ((numberAt(next, fields[0]) ?? Infinity) < (numberAt(now, fields[0]) ?? 0)) {
      throw new CommandError(
        `spec.replicaSets: ${name} was scaled to ${describe(now)}, and the edited manifest would lower that to ${describe(next)}: make them equal, in the manifest or with "kubectl edit tcl"`,
      );
    }
  }
  return { object, kept };
}

function earlierTemplates(live: unknown): readonly JsonObject[] | undefined {
  const annotations = valueAt(live, 'metadata', 'annotations');
  const [sizes, applied] = [textAt(annotations, MANIFEST_SIZES), textAt(annotations, LAST_APPLIED)];
  if (sizes !== '') return listAt(JSON.parse(sizes)).filter(isObject);
  return applied === '' ? undefined : templatesOf(JSON.parse(applied));
}

function templatesOf(cluster: unknown): readonly JsonObject[] {
  return listAt(cluster, 'spec', 'replicaSets').map((one, index) => {
    if (isObject(one)) return one;
    throw new CommandError(`spec.replicaSets[${index}] must be a mapping with a name`, 2);
  });
}

function like(template: JsonObject, others: readonly JsonObject[]): JsonObject | undefined {
  return others.find((one) => one['name'] === template['name']);
}

function pick(template: unknown, fields: readonly string[]): JsonObject {
  const valueOf = (field: string): unknown => {
    const value = valueAt(template, field) ?? API_DEFAULTS[field];
    return field === 'autoscaling' && isObject(value)
      ? { ...AUTOSCALING_DEFAULTS, ...value }
      : value;
  };
  return Object.fromEntries(fields.map((field) => [field, valueOf(field)]));
}

function describe(sizes: JsonObject): string {
  const set = Object.entries(sizes).filter(([, value]) => value !== undefined);
  return (
    set.map(([field, value]) => `${field} ${JSON.stringify(value)}`).join(', ') || 'the default'
  );
}
