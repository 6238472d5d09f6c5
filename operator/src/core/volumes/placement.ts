/** Decides, as the scheduler would, whether a pod with new placement settings can still reach its volume. */
import type {
  Node,
  NodeRequirement,
  NodeSelectorTerm,
  PodSpec,
  Toleration,
} from '../../api/kube-object.ts';

export type Placement = Pick<PodSpec, 'nodeSelector' | 'affinity' | 'tolerations'>;

export interface PlacementChange {
  readonly wanted: Placement;
  /** Only the taints that these tolerate count. Any other may be temporary, or be tolerated by an admission webhook. */
  readonly formerTolerations: readonly Toleration[];
}

/** Karpenter starts a node in whichever zone a pod's volume needs. */
const KARPENTER_POOL = 'karpenter.sh/nodepool';
/** Kubernetes sets these taints for a node's state, and adds tolerations for some of them to every pod. */
const STATE_TAINTS = 'node.kubernetes.io/';

export function restrictsNodes({ wanted, formerTolerations }: PlacementChange): boolean {
  return termsOf(wanted).some((term) => term.length > 0) || formerTolerations.length > 0;
}

export function admits(node: Node, { wanted, formerTolerations }: PlacementChange): boolean {
  const repels = (node.spec?.taints ?? [])
    .filter(({ key, effect }) => effect !== 'PreferNoSchedule' && !key.startsWith(STATE_TAINTS))
    .some((taint) => tolerates(formerTolerations, taint) && !tolerates(wanted.tolerations, taint));
  return !repels && selects(termsOf(wanted), node);
}

/** Whether the new settings require anything of a node that the former ones did not. */
export function narrows(former: Placement, wanted: Placement): boolean {
  const textsOf = (placement: Placement): readonly (readonly string[])[] =>
    termsOf(placement).map((term) =>
      term.map(({ key, operator, values = [] }) => JSON.stringify([key, operator, values])),
    );
  return !textsOf(former).every((own) =>
    textsOf(wanted).some((term) => term.every((one) => own.includes(one))),
  );
}

/** Whether the pod's settings and the volume's node affinity exclude each other, whichever nodes exist. */
export function contradicts(affinity: readonly NodeSelectorTerm[], wanted: Placement): boolean {
  return affinity
    .map(requirementsOf)
    .every((own) => termsOf(wanted).every((term) => !isSatisfiable([...own, ...term])));
}

/**
 * Whether the nodes that admit the pod are all outside the volume's node affinity. A pool without nodes proves nothing,
 * because an autoscaler may start one in the right zone.
 */
export function liesOutside(
  affinity: readonly NodeSelectorTerm[],
  change: PlacementChange,
  nodes: readonly Node[],
): boolean {
  const pool = nodes.filter((node) => admits(node, change));
  const reaches = (node: Node): boolean =>
    node.metadata.labels?.[KARPENTER_POOL] !== undefined ||
    selects(affinity.map(requirementsOf), node);
  return pool.length > 0 && !pool.some(reaches);
}

/** A node must meet all requirements of any one term. */
type Terms = readonly (readonly NodeRequirement[])[];

function termsOf({ nodeSelector = {}, affinity }: Placement): Terms {
  const selected = Object.entries(nodeSelector).map(([key, value]) => ({
    key,
    operator: 'In',
    values: [value],
  }));
  const required = affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution;
  return (required?.nodeSelectorTerms ?? [{}]).map((one) => [...selected, ...requirementsOf(one)]);
}

function requirementsOf(term: NodeSelectorTerm): readonly NodeRequirement[] {
  return [...(term.matchExpressions ?? []), ...(term.matchFields ?? [])];
}

function selects(terms: Terms, { metadata: { name, labels } }: Node): boolean {
  const valueOf = (key: string): string | undefined =>
    key === 'metadata.name' ? name : labels?.[key];
  return terms.some((term) => term.every((one) => meets(valueOf(one.key), one)));
}

function isSatisfiable(term: readonly NodeRequirement[]): boolean {
  return term.every(
    ({ key, operator, values = [] }) =>
      operator !== 'In' ||
      values.some((value) => term.every((other) => other.key !== key || meets(value, other))),
  );
}

function meets(value: string | undefined, { operator, values = [] }: NodeRequirement): boolean {
  switch (operator) {
    case 'In':
      return value !== undefined && values.includes(value);
    case 'NotIn':
      return value === undefined || !values.includes(value);
    case 'Exists':
      return value !== undefined;
    case 'DoesNotExist':
      return value === undefined;
    case 'Gt':
      return Number(value) > Number(values[0]);
    case 'Lt':
      return Number(value) < Number(values[0]);
    default:
      // Kubernetes rejects such a pod, and says why.
      return true;
  }
}

function tolerates(tolerations: readonly Toleration[] | undefined, taint: Toleration): boolean {
  return (tolerations ?? []).some(
    ({ key, operator, value = '', effect }) =>
      (!effect || effect === taint.effect) &&
      (!key || key === taint.key) &&
      (operator === 'Exists' || value === (taint.value ?? '')),
  );
}
