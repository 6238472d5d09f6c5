/**
 * Types for the operator's reconciliation rules. A rule is a pure function that examines the observed state of a
 * cluster and returns verdicts, which are decisions such as "take these actions" or "wait". Every verdict carries a
 * reason and a message, which appear unchanged in the reconcile log, the status conditions and the tests.
 */
import type { RestoreRequest, Sections } from '@tonearm/runtime/internal/contract';
import type { ReasonName } from './alarms/reasons.ts';
import type { Edit } from './config-draft.ts';
import type { EtcdAction } from './etcd/facts.ts';
import type { ClusterSnapshot } from './snapshot.ts';

/**
 * Why a rule made a decision. `reason` is a CamelCase word for programs, as in a Kubernetes condition. `message` is a
 * sentence for users that names the affected object and, where one helps, a command to run.
 */
export interface Reason<Word extends ReasonName = ReasonName> {
  readonly reason: Word;
  readonly message: string;
  /** The Secret or ConfigMap whose absence is the cause, as in "Secret app". It may be about to be created. */
  readonly missing?: string;
  /** The pod or the issue that a complaint is about. `alarms/confirm-alarms.ts` follows a problem by its subject. */
  readonly subject?: string;
  /** The pods and replica sets that a complaint concerns, if its subject does not say so. */
  readonly concerns?: readonly string[];
  /** Whether no stall or lost request can be the cause. Default: the reason decides. */
  readonly isProven?: boolean;
}

/**
 * The reasons for an edit of the cluster config. `gather-change.ts` uses the reason to decide which edits are committed
 * together. They form a union type so that a misspelled reason is a compile error.
 */
export type EditReason =
  | 'AssigningBuckets'
  | 'ChangingAccess'
  | 'ChangingConfig'
  | 'ChangingFailover'
  | 'ChangingInstance'
  | 'ChangingReplicaSet'
  | 'ChangingUsers'
  | 'Draining'
  | 'ExpellingInstance'
  | 'ExpellingReplicaSet'
  | 'HandingOver'
  | 'JoiningInstance'
  | 'LeavingCordonedNode'
  | 'ReplacingInstance'
  | 'Restoring'
  | 'SwitchingOver';

export type Verdict =
  /** Take these actions now. */
  | ({
      readonly kind: 'act';
      readonly actions: readonly Action[];
      /** The problem to report if Kubernetes rejects an action. Without it, the spec counts as rejected. */
      readonly ifRefused?: Reason;
      /** Set if the actions follow the cluster's health and apply no edit, so that the conditions do not show them. */
      readonly isUpkeep?: boolean;
    } & Reason)
  /** Edit the cluster config. All edits of one reconcile are combined into one change. */
  | ({ readonly kind: 'edit'; readonly edit: Edit } & Reason<EditReason>)
  /** Nothing can be done until something outside the operator changes. */
  | ({ readonly kind: 'wait'; readonly requeueAfterMs: number } & Reason)
  /** The desired state is valid, but the next step waits for a user's action, such as an approval. */
  | ({ readonly kind: 'hold' } & Reason)
  /** The desired state is rejected. The other rules still run. */
  | ({ readonly kind: 'refuse' } & Reason)
  /** Something is wrong that the operator cannot repair. `alarms/confirm-alarms.ts` decides when it is reported. */
  | ({ readonly kind: 'complain' } & Reason)
  /** Skip the remaining rules of this reconcile. */
  | ({ readonly kind: 'stop'; readonly refused: boolean } & Reason);

/** The kinds of objects that plans write. `api/resources.ts` has their API paths. */
export type AppliedKind =
  'replicaSets' | 'statefulSets' | 'services' | 'disruptionBudgets' | 'networkPolicies';

export interface Intent {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: {
    readonly name: string;
    readonly namespace: string;
    readonly labels: Readonly<Record<string, string>>;
    readonly [field: string]: unknown;
  };
  readonly [field: string]: unknown;
}

/** An instance that takes part in a config change, and its address. */
export interface ChangeTarget {
  readonly uuid: string;
  readonly name: string;
  readonly address: string;
}

export type Action =
  | { readonly kind: 'apply'; readonly resource: AppliedKind; readonly intent: Intent }
  /**
   * Creates the Secret with the cluster cookie, the instances' shared secret. The Secret includes the operator's public
   * keys from the start, because keys added later would take a minute to reach the pods.
   */
  | { readonly kind: 'create-cookie'; readonly name: string; readonly keys: string }
  | { readonly kind: 'publish-operator-key'; readonly name: string; readonly keys: string }
  | { readonly kind: 'scale'; readonly replicaSet: string; readonly replicas: number }
  /** Sets a ReplicaSet's `replicas` together with annotations, but only if it is unchanged since it was read. */
  | {
      readonly kind: 'size-replica-set';
      readonly name: string;
      readonly resourceVersion: string | undefined;
      readonly replicas: number;
      readonly annotations: Readonly<Record<string, string | null>>;
    }
  /** Sets labels and annotations, or removes those that are null. */
  | {
      readonly kind: 'patch-metadata';
      readonly resource: 'claims' | 'pods' | 'secrets';
      readonly name: string;
      readonly labels: Readonly<Record<string, string | null>>;
      readonly annotations: Readonly<Record<string, string | null>>;
    }
  /**
   * Deletes an object whose immutable fields must change, so that it can be recreated. The deletion fails if the object
   * has changed since it was read. A StatefulSet's pods are kept.
   */
  | {
      readonly kind: 'discard';
      readonly resource: 'statefulSets' | 'claims';
      readonly name: string;
      readonly uid: string;
      readonly resourceVersion: string;
    }
  | {
      readonly kind: 'delete';
      readonly resource: AppliedKind;
      readonly name: string;
      readonly uid: string;
    }
  | {
      readonly kind: 'evict-pod';
      readonly name: string;
      readonly uid: string;
      /** Set for an only copy, whose PodDisruptionBudget would forbid the eviction forever. */
      readonly ignoresBudget?: true;
    }
  /** Deletes a pod regardless of its PodDisruptionBudget, but only if it is unchanged since it was seen to be down. */
  | {
      readonly kind: 'delete-pod';
      readonly name: string;
      readonly uid: string;
      readonly resourceVersion: string | undefined;
      /** Deletes the pod without waiting for its kubelet. */
      readonly isForced?: boolean;
    }
  /** Sets annotations, or removes those that are null, but only if the pod is unchanged since it was read. */
  | {
      readonly kind: 'annotate-pod';
      readonly name: string;
      readonly resourceVersion: string | undefined;
      readonly annotations: Readonly<Record<string, string | null>>;
    }
  /** Annotates a StatefulSet, which makes its controller retry the creation of missing pods. */
  | { readonly kind: 'retry-pods'; readonly name: string; readonly at: string }
  /** Lets the kubelet start a member of a new etcd. */
  | { readonly kind: 'open-start-gate'; readonly name: string }
  | { readonly kind: 'add-finalizer'; readonly name: string }
  | { readonly kind: 'drop-finalizer'; readonly name: string }
  | { readonly kind: 'withdraw-accepted-loss' | 'withdraw-restore'; readonly name: string }
  | {
      readonly kind: 'event';
      readonly regarding: { readonly kind: 'Cluster' | 'ReplicaSet'; readonly name: string };
      readonly type: 'Normal' | 'Warning';
      readonly reason: string;
      readonly action: string;
      readonly note: string;
    }
  | {
      readonly kind: 'promote';
      readonly address: string;
      readonly replicaSetUuid: string;
      readonly to: string;
    }
  | { readonly kind: 'restore'; readonly address: string; readonly request: RestoreRequest }
  | {
      readonly kind: 'restore-sets';
      readonly address: string;
      /**
       * The UUIDs of the lost instances, joined into one string. It is stored with the response, so that the response
       * about an earlier data loss is not mistaken for one about this loss.
       */
      readonly wish: string;
      readonly replicaSets: readonly string[];
    }
  | { readonly kind: 'tell-expelled'; readonly address: string; readonly instance: string }
  /**
   * Sends the commit of a config change, which some instance has already committed, to the instances that missed it.
   */
  | {
      readonly kind: 'finish-change';
      readonly changeId: string;
      readonly addresses: readonly string[];
    }
  | EtcdAction
  | VolumeAction
  | TlsAction
  | ChangeAction;

export type VolumeAction =
  /** `note` is recorded as an event once Kubernetes has accepted the size. */
  | {
      readonly kind: 'resize-claim';
      readonly name: string;
      readonly size: string;
      readonly note?: string;
    }
  | { readonly kind: 'retain-volume'; readonly name: string }
  /** The deletion fails if the PVC has changed since it was read, as when its request was withdrawn. */
  | {
      readonly kind: 'delete-claim';
      readonly name: string;
      readonly uid: string;
      readonly resourceVersion: string | undefined;
    };

export type TlsAction =
  | {
      readonly kind: 'write-secret';
      readonly name: string;
      readonly files: Readonly<Record<string, string>>;
    }
  | { readonly kind: 'request-certificate'; readonly intent: Intent };

export interface ChangeAction {
  readonly kind: 'change';
  /**
   * The change's fingerprint, by which later reconciles recognize it and do not retry it once it has been rejected. It
   * is a hash of the change's base config, its sections, the Cluster's generation, and the current pods and roles.
   */
  readonly wish: string;
  readonly sections: Sections;
  /**
   * The current addresses of all instances that respond. This list does not decide which instances take part in the
   * change. It is only used to look up their addresses.
   */
  readonly targets: readonly ChangeTarget[];
  /** The UUIDs of instances that are known to be down. The change may commit without them. */
  readonly missing: readonly string[];
  /** The IDs of the prepared changes that lock an instance's config now. */
  readonly locks: readonly string[];
  readonly message: string;
}

/** One reconciliation rule. It returns its decisions, or an empty list if the cluster needs nothing from it. */
export type Rule = (snapshot: ClusterSnapshot) => readonly Verdict[];

/** The poll interval while something is in progress. It gives pods time to change, and still feels prompt to a user. */
export const POLL_MS = 1000;

export function act(actions: readonly Action[], reason: ReasonName, message: string): Verdict {
  return { kind: 'act', actions, reason, message };
}

export function wait(reason: ReasonName, message: string, requeueAfterMs = POLL_MS): Verdict {
  return { kind: 'wait', requeueAfterMs, reason, message };
}
