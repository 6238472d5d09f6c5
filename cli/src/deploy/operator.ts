/** Decides whether `tonearm deploy` installs the operator. These functions are pure. */
import { CommandError } from '../command-error.ts';
import { listAt, numberAt, textAt, valueAt } from '../embedded/api/json.ts';

export const OPERATOR_NAMESPACE = 'tonearm-system';
export const OPERATOR_SELECTOR =
  'app.kubernetes.io/part-of=tonearm,app.kubernetes.io/component=operator';
/** This annotation of the operator's pods has the image that `tonearm deploy` installed. */
export const INSTALLED_IMAGE = 'tonearm.dev/installed-image';

export type OperatorAction = 'install' | 'repair' | 'keep';

export interface OperatorPlan {
  readonly action: OperatorAction;
  readonly note?: string;
}

/**
 * An operator may serve other people's clusters, so one that runs is never changed. Only an installation of this
 * command that does not run is repeated, which lets the user correct a wrong registry.
 */
export function planOperator(
  deployments: readonly unknown[],
  namespace: string,
  version: string,
): OperatorPlan {
  if (deployments.length === 0) return { action: 'install' };
  const found = deployments.find((one) => watches(one, namespace));
  if (found === undefined) {
    throw new CommandError(
      `no operator watches the namespace ${namespace}: add it to watchNamespaces of ${deployments.map(nameOf).join(' or ')}, or pass another --namespace`,
    );
  }
  const itsVersion = textAt(found, 'metadata', 'labels', 'app.kubernetes.io/version');
  if ((numberAt(found, 'status', 'availableReplicas') ?? 0) > 0) {
    const difference = `It has version ${itsVersion}, and this command has ${version}. Upgrade it with Helm if it is older.`;
    const note = `Using the operator ${nameOf(found)}.`;
    return { action: 'keep', note: itsVersion === version ? note : `${note} ${difference}` };
  }
  const annotations = valueAt(found, 'spec', 'template', 'metadata', 'annotations');
  const isOwn = textAt(annotations, INSTALLED_IMAGE) === textAt(containerOf(found), 'image');
  if (isOwn && itsVersion === version && numberAt(found, 'spec', 'replicas') !== 0)
    return { action: 'repair', note: 'The operator does not run, so it is installed again.' };
  throw new CommandError(
    `the operator's Deployment ${nameOf(found)} has no available pod: start or repair it, and deploy again`,
  );
}

function watches(deployment: unknown, namespace: string): boolean {
  const variable = listAt(containerOf(deployment), 'env').find(
    (one) => textAt(one, 'name') === 'TONEARM_WATCH_NAMESPACES',
  );
  const watched = textAt(variable, 'value');
  return watched === '' || watched.split(',').includes(namespace);
}

function containerOf(deployment: unknown): unknown {
  return listAt(deployment, 'spec', 'template', 'spec', 'containers')[0];
}

function nameOf(deployment: unknown): string {
  return `${textAt(deployment, 'metadata', 'namespace')}/${textAt(deployment, 'metadata', 'name')}`;
}
