/**
 * A Kubernetes client for an operator without cluster-wide access to Secrets. When reading a Secret or ConfigMap is
 * forbidden, the client binds the Helm chart's ClusterRole to the operator in that namespace and retries. The chart's
 * admission policy allows such a binding only in a namespace that has a Cluster.
 */
import type { Clock } from '@tonearm/runtime/internal/foundation';
import type { KubeObject } from '../api/kube-object.ts';
import { LABELS } from '../api/names.ts';
import { groupVersion, RESOURCES, type Resource } from '../api/resources.ts';
import type { Cluster } from '../api/v1alpha1/cluster.ts';
import { withTrackedMetadata } from '../core/resources/inherited-metadata.ts';
import { MANAGED_BY } from '../core/resources/labels.ts';
import { KubeError, type ObjectName } from '../ports/kube.ts';
import { KubeClient, type KubeClientOptions } from './kube-client.ts';

export interface SelfBinding {
  readonly role: string;
  readonly serviceAccount: { readonly namespace: string; readonly name: string };
  readonly clock: Clock;
  /** Lists all Clusters. A new RoleBinding gets the `spec.inheritedMetadata` of those in its namespace. */
  readonly clusters?: () => readonly Cluster[];
}

/**
 * The labels of the RoleBindings that this client creates. The Helm chart's admission policy checks the bindings that
 * have `tonearm.dev/secret-access`.
 */
const BINDING_LABELS = { [LABELS.managedBy]: MANAGED_BY, 'tonearm.dev/secret-access': 'operator' };

/** The delays before a forbidden read is retried. RBAC applies a new RoleBinding a moment after it is stored. */
const RETRY_DELAYS_MS = [20, 100, 500];

export class SelfBindingClient extends KubeClient {
  readonly #binding: SelfBinding;

  constructor(options: KubeClientOptions, binding: SelfBinding) {
    super(options);
    this.#binding = binding;
  }

  override async get<T extends KubeObject>(
    resource: Resource<T>,
    name: ObjectName,
  ): Promise<T | undefined> {
    const isCovered = resource === RESOURCES.secrets || resource === RESOURCES.configMaps;
    for (const delayMs of isCovered ? RETRY_DELAYS_MS : []) {
      try {
        return await super.get(resource, name);
      } catch (error) {
        if (!hasStatus(error, 403)) throw error;
      }
      await this.#bind(name.namespace);
      await this.#binding.clock.sleep(delayMs);
    }
    return super.get(resource, name);
  }

  /**
   * Creates the RoleBinding that lets the operator read Secrets and ConfigMaps in the namespace. It has no owner
   * reference, so that Kubernetes does not delete it together with one Cluster. The operator still needs it for the
   * namespace's other Clusters, and for the objects that outlive a Cluster.
   */
  async #bind(namespace: string | undefined): Promise<void> {
    const { role, serviceAccount, clusters } = this.#binding;
    const own = { name: `${role}-${serviceAccount.name}`, namespace, labels: BINDING_LABELS };
    const metadata = (clusters?.() ?? [])
      .filter((cluster) => cluster.metadata.namespace === namespace)
      .reduce((merged, cluster) => withTrackedMetadata(cluster, merged), own);
    const { roleBindings } = RESOURCES;
    try {
      await this.create(roleBindings, {
        apiVersion: groupVersion(roleBindings),
        kind: roleBindings.kind,
        metadata,
        roleRef: { apiGroup: roleBindings.group, kind: 'ClusterRole', name: role },
        subjects: [{ kind: 'ServiceAccount', ...serviceAccount }],
      });
    } catch (error) {
      if (!hasStatus(error, 409)) throw error;
    }
  }
}

function hasStatus(error: unknown, status: number): boolean {
  return error instanceof KubeError && error.status === status;
}
