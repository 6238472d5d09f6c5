/**
 * Every reason that a condition can have. Users' scripts and alerts match these names, so none is ever renamed.
 * `npm run generate` writes the list in `docs/reference/conditions.md` from this file.
 */

/** Each meaning is Markdown, with links relative to `docs/reference/`. */
export const EXPLAINED_REASONS = [
  {
    names: ['Serving'],
    meaning:
      'Every bucket has an owner that accepts writes, and every role runs. `Degraded` reports other problems.',
  },
  {
    names: ['Rechecking'],
    meaning:
      'An instance has missed a poll, or shows another symptom that is [not an alarm yet](#when-a-condition-turns-bad).',
  },
  {
    names: ['Flapping'],
    meaning: 'Short failures [keep coming back](#when-a-condition-turns-bad).',
  },
  { names: ['PodStarting'], meaning: 'A pod is new or is being replaced, and is not in sync yet.' },
  {
    names: ['BucketsWithoutOwner'],
    meaning:
      'No replica set has some of the buckets. At a first start this passes. After a [loss](../guides/restoring-a-replica-set.md#without-a-backup), the message says how to recreate them.',
  },
  {
    names: ['BucketsLocked'],
    meaning:
      'A stuck mutation with steps keeps [some buckets locked](../guides/troubleshooting.md#a-bucket-stays-locked), so writes to them fail. The other buckets are served, and backups go on.',
  },
  {
    names: ['NoLeader', 'ReplicaSetNotReady'],
    meaning:
      'A replica set is not accepting writes, or its leader has not applied its roles, has a hung disk or is cut off from most routers. A failover takes a second or two.',
  },
  {
    names: ['ReplicaSetStarting'],
    meaning:
      'A new replica set has not served yet. After 5 minutes this becomes `ReplicaSetNotReady`. The cluster stays `Ready` meanwhile if other sets have its roles.',
  },
  {
    names: [
      'WaitingForInstances',
      'WaitingForEtcd',
      'EtcdNotReady',
      'NotBootstrapped',
      'Bootstrapping',
      'RolesUnknown',
    ],
    meaning:
      'Pods are still starting, or cannot start. The pods of a new etcd [wait for each other](../guides/etcd.md). A change of failover mode or state provider waits for all instances.',
  },
  {
    names: ['PodNotStarted'],
    meaning:
      'A pod of a new, growing or waking cluster has not started within `spec.rollout.progressDeadlineSeconds`.',
  },
  { names: ['InstanceLeaving'], meaning: 'The pod of an expelled instance is being removed.' },
  {
    names: ['NoCoordinator'],
    meaning: 'No instance has the `failover-coordinator` role, so a lost leader is not replaced.',
  },
  {
    names: ['SingleRouter', 'SingleCoordinator', 'SingleStorageMember'],
    meaning:
      'A Service, the coordinators or a storage have no pod to spare. Raise `replicas` to 2.',
  },
  {
    names: ['NoRouter'],
    meaning:
      'The routers were removed or scaled to 0, so clients are not served. To do without them, remove their template and add `vshard-router` to the roles of a storage.',
  },
  {
    names: ['DirectoryNotShared'],
    meaning: 'The backup `directory` is private to a pod. Use `s3`, `claimName` or a shared mount.',
  },
  {
    names: ['UpdatingMetadata', 'MetadataRefused'],
    meaning:
      'Objects are getting their [labels and annotations](../guides/pods.md#labels-and-annotations), or Kubernetes rejects those of a PVC.',
  },
  {
    names: ['SingleEtcdMember', 'SingleStateboard'],
    meaning: 'Use [etcd with three members](../guides/etcd.md).',
  },
  {
    names: ['SingleNode'],
    meaning: 'Add nodes, and delete a pod, which moves unless its volume is local.',
  },
  {
    names: ['NoSpareVoter'],
    meaning: 'Bring the missing members of etcd or a Raft set back, or scale to 3.',
  },
  {
    names: ['FailoverDisabled'],
    meaning: 'Choose another [failover mode](../guides/failover.md#modes).',
  },
  { names: ['NoInstances'], meaning: '`spec.replicaSets` asks for no instances.' },
  { names: ['CookieLost'], meaning: 'The cookie Secret was deleted while instances still use it.' },
  {
    names: ['ClockSkew'],
    meaning:
      "The operator's [clock](../guides/self-repair.md#a-clock-is-wrong) differs from the API server's, or lies outside a certificate's validity. Synchronize the nodes' clocks.",
  },
  {
    names: ['InstanceMissing', 'InstanceSilent', 'InstanceBroken', 'CriticalIssue'],
    meaning: 'One instance has a problem. The others keep working.',
  },
  {
    names: ['WrongVolume'],
    meaning:
      "A pod has [another pod's volume](../guides/self-repair.md#a-volume-in-the-wrong-pod), or a copy of it.",
  },
  {
    names: ['InstanceLostData', 'DataLost'],
    meaning:
      'An instance came back with an empty disk. It rejoins if another instance has the data, or once you accept that the others may lack its last rows. If none has, [restore the replica set](../guides/restoring-a-replica-set.md). `DataLost` means that the whole cluster is blank.',
  },
  {
    names: ['RestoringReplicaSet', 'ReplicaSetRestoreFailed'],
    meaning: 'See [Restoring a replica set](../guides/restoring-a-replica-set.md).',
  },
  {
    names: ['ReplicaSetMissing'],
    meaning:
      'A ReplicaSet object was deleted before it was drained, so it has no pods. Apply it again.',
  },
  {
    names: ['ConfigRefused'],
    meaning:
      'An instance rejected the config; the message names the field. Instances still join and leave, unless they need that config.',
  },
  {
    names: ['ConfigLocked', 'ConfigChangeBlocked', 'ConfigUnknown'],
    meaning:
      'A config change is in progress, or a required instance is unreachable. If it is lost, see [Repairs](../guides/troubleshooting.md#repairs).',
  },
  {
    names: ['ConfigSourceUnusable', 'SectionReserved', 'SectionNameInvalid'],
    meaning: 'An entry of `spec.configFrom` or `spec.config` is invalid.',
  },
  {
    names: ['UserSecretUnusable', 'UsersUnusable'],
    meaning:
      'A user of `spec.users` has no usable password Secret, or the section `users_acl` has an unknown format. The user keeps the stored password.',
  },
  {
    names: ['SsoUnusable'],
    meaning: '`spec.sso` or its Secret is invalid.',
  },
  {
    names: ['PodReferenceMissing', 'NotFound'],
    meaning:
      'A Secret or ConfigMap that a pod or the spec refers to does not exist. The Cluster becomes `Stalled` [after 5 minutes](../guides/gitops.md#secrets-that-arrive-late).',
  },
  {
    names: ['ImageUnavailable'],
    meaning:
      'An image does not exist, or could not be pulled for 90 seconds. Correct `spec.image` or `imagePullSecrets`.',
  },
  {
    names: ['PodNotReady'],
    meaning:
      'The cluster serves, but a deployment waits for a pod, such as a new follower that is still copying data.',
  },
  {
    names: ['PodCrashing'],
    meaning:
      'An instance has crashed. See the log of its previous run. The Cluster is `Stalled` from the third restart, until the pod clearly outlives its previous run.',
  },
  {
    names: ['PodRejected'],
    meaning:
      'Kubernetes does not create a pod, usually because of a ResourceQuota or an admission policy. The message quotes it. The operator has Kubernetes retry every 15 s, so the pod appears soon after the cause is removed.',
  },
  {
    names: ['PodUnschedulable'],
    meaning: 'The scheduler has not placed a pod for 30 seconds. The message quotes it.',
  },
  {
    names: ['NodeNotReady', 'ReleasingStrandedPod'],
    meaning:
      'A [node is lost](../guides/production.md#losing-a-node), or a pod without data is being force-deleted from it.',
  },
  {
    names: ['NodeGone', 'ReplacingVolume', 'VolumeReplaced'],
    meaning:
      'A volume was local to a deleted Node, or [is being replaced](../guides/self-repair.md#a-node-is-gone).',
  },
  {
    names: ['VolumeNotMounted'],
    meaning: 'A kubelet [cannot mount](../guides/self-repair.md#a-node-is-gone) a data volume.',
  },
  {
    names: ['ProtectionRefused'],
    meaning:
      'Kubernetes rejects the pod annotation that [protects an only copy](../guides/self-repair.md#what-removes-local-volumes).',
  },
  {
    names: ['ReplacementBlocked'],
    meaning:
      'A requested replacement is not safe now. The message says why, and how to withdraw the request.',
  },
  {
    names: ['RepairStalled'],
    meaning: 'A [repair](../guides/self-repair.md) needs a person. The message has the command.',
  },
  {
    names: ['VolumeLimitReached', 'VolumeCannotGrow'],
    meaning: 'A volume with `maxSize` [does not grow](../guides/disks.md).',
  },
  {
    names: ['OOMKilled'],
    meaning:
      'A container ran out of memory. The reason stays for five minutes after the restart. Raise the [memory limit](../guides/production.md#memory).',
  },
  {
    names: ['CapacityLow'],
    meaning:
      'A bounded resource is [nearly full](../guides/alerts.md#tonearmcapacitylow). `Degraded` stays false.',
  },
  {
    names: ['SpecInvalid'],
    meaning:
      'The operator cannot read the Cluster, usually because the CRDs are of another version.',
  },
  {
    names: ['ClusterReconciling'],
    meaning: 'An edited ReplicaSet waits until its Cluster has applied everything.',
  },
  { names: ['ClusterMissing'], meaning: 'A ReplicaSet refers to a Cluster that does not exist.' },
  {
    names: ['ApplyRefused'],
    meaning:
      'Kubernetes rejected an object because of a policy, a quota or a spec field. The operator continues with the rest and retries every minute.',
  },
  {
    names: ['ResizingVolumes'],
    meaning: 'Volumes are being expanded to the new `volume.size`, or towards `volume.maxSize`.',
  },
  {
    names: ['StorageWithoutVolume'],
    meaning:
      'A replica set has buckets, rows or a declared unsharded space, but no `volume`, and is not `ephemeral`. A new set does not join (`SpecValid` is false); an existing one serves and is `Degraded`. Give the template a new name and a volume. Only buckets move there.',
  },
  { names: ['RoleUnknown'], meaning: 'The image does not contain a requested role.' },
  {
    names: ['VshardGroupUnknown', 'VshardGroupFixed'],
    meaning: 'A replica set names an undeclared vshard group, or a different one than it joined.',
  },
  {
    names: ['Rebalancing', 'Draining', 'MovingBuckets'],
    meaning: 'Buckets are moving to match the weights, or away from a set that is being removed.',
  },
  {
    names: ['RebalancingBlocked'],
    meaning:
      'No bucket [could move](../guides/scaling.md#when-rebalancing-stalls) for a minute. If nothing else is wrong, the Cluster is `Stalled` a minute later.',
  },
  {
    names: ['BucketsUnknown'],
    meaning:
      'A replica set without a leader [is not removed](../guides/restoring-a-replica-set.md#without-a-backup).',
  },
  {
    names: ['UnresolvedConflicts', 'MergingLostRows'],
    meaning:
      'A removal or a rollout would discard [writes that are not merged yet](../guides/merging.md#before-you-scale-in-or-roll-out).',
  },
  {
    names: ['UnshardedRows'],
    meaning:
      'A leaving replica set has [rows in unsharded spaces](../guides/scaling.md#unsharded-spaces) that no other storage has.',
  },
  {
    names: ['BucketsDoNotFit'],
    meaning:
      'A replica set has [too little memory or disk](../guides/scaling.md#when-rebalancing-stalls) for its share of the buckets.',
  },
  {
    names: ['LastStorage', 'CannotDrain'],
    meaning: 'A replica set cannot be drained: no other set can take its buckets, or it is locked.',
  },
  {
    names: [
      'RollingUpdate',
      'RestartingPod',
      'ReplacingPod',
      'SwitchingOver',
      'PodsRunOldTemplate',
    ],
    meaning: 'A [rolling update](../guides/rolling-updates.md) is in progress.',
  },
  {
    names: ['RolloutPaused', 'AwaitingCanaryApproval', 'AwaitingSwitchover'],
    meaning:
      'The rolling update [waits for you](../guides/rolling-updates.md#controlling-the-pace).',
  },
  {
    names: ['RolloutFailed', 'RolledBack'],
    meaning:
      'A pod or a [migration](../guides/rolling-updates.md#migrations) failed during a rolling update. Correct or revert the spec.',
  },
  {
    names: ['DataExceedsMemoryLimit'],
    meaning:
      'The data does not fit a [lower memory limit](../guides/rolling-updates.md#lowering-the-memory-limit).',
  },
  {
    names: ['CanaryUnknown'],
    meaning: '`spec.rollout.canary` does not name a ReplicaSet of this cluster.',
  },
  {
    names: ['WaitingForRollout', 'RolloutWouldLoseData'],
    meaning:
      'A new role, or rows without a volume, [wait in a rolling update](../guides/rolling-updates.md).',
  },
  {
    names: ['FollowerNotInSync', 'LeavingCordonedNode'],
    meaning: 'See [Draining a node](../guides/pods.md#draining-a-node).',
  },
  {
    names: ['BucketCountFixed'],
    meaning:
      'The edited field cannot change on a running cluster. The old value stays, and the rest of the spec is applied.',
  },
  {
    names: ['CorrectingStorageClass'],
    meaning: 'A StatefulSet and its unbound PVCs are being recreated for an edited `volume`.',
  },
  {
    names: ['MovingVolumes', 'VolumeMustMove', 'VolumeShrinkUnsupported'],
    meaning:
      'Volumes are [being replaced](../guides/disks.md#moving-volumes) to match the spec, that needs you, or the data does not fit the new size.',
  },
  {
    names: ['PodTemplateInvalid'],
    meaning: 'A [`podTemplate`](../guides/pods.md) is invalid.',
  },
  {
    names: ['MemoryLimitTooSmall'],
    meaning: '`resources.limits.memory` is below the [minimum](../guides/production.md#memory).',
  },
  {
    names: ['AddingReplicaSet', 'AutoscalingLimitReached'],
    meaning:
      'A storage is above its [autoscaling](../guides/scaling.md#autoscaling) threshold. At the limit, or if one bucket fills it, raise `maxCount`, the memory limit or `volume.size`.',
  },
  {
    names: ['AutoscalingUnsupported'],
    meaning:
      '`autoscaling` is set on a template that stores no buckets. Use a HorizontalPodAutoscaler.',
  },
  {
    names: [
      'GrowingEtcd',
      'ShrinkingEtcd',
      'UpdatingEtcd',
      'ReplacingEtcdMember',
      'MaintainingEtcd',
      'RebuildingEtcd',
      'RemovingEtcd',
      'StartingEtcd',
    ],
    meaning: 'The operator is working on the [managed etcd](../guides/etcd.md#managed-etcd).',
  },
  {
    names: ['EtcdMemberDown'],
    meaning:
      'An [etcd member](../guides/etcd.md#managed-etcd) is down, and the others still have a quorum.',
  },
  {
    names: ['EtcdUnreachable'],
    meaning:
      'The managed etcd runs, but accepts no TLS connection from the operator. See its log for certificate errors, and check your network policies.',
  },
  {
    names: ['EtcdNearQuota', 'EtcdNoSpace'],
    meaning:
      'etcd is above 80% of its quota, or full. If compaction does not shrink it, look for other writers.',
  },
  {
    names: ['StateProviderUnreachable'],
    meaning: 'Most instances cannot use the state provider, so no leader can be appointed.',
  },
  {
    names: ['RuntimeTooOld'],
    meaning:
      'An instance runs a release that this operator [no longer runs beside](../guides/upgrades.md#coming-from-a-release-before-060). Only `spec.hibernate` and the correction of a wrong `spec.image` take effect, and certificates are not renewed.',
  },
  {
    names: ['HandingOver', 'WaitingForLeader'],
    meaning:
      'A leader is switching over before it is removed, disabled or made unelectable, or a removal waits for the set to have a leader.',
  },
  {
    names: ['FailoverPaused'],
    meaning: 'A change of the failover mode waits for `tonearm failover resume`.',
  },
  {
    names: ['WaitingForSuccessor'],
    meaning: 'A leader cannot step down until another eligible member is in sync.',
  },
  {
    names: ['NoElectableInstance'],
    meaning: '`instances` would leave a replica set without an enabled, electable instance.',
  },
  {
    names: ['AutoMergeUnsupported'],
    meaning:
      '[`autoMerge`](../guides/merging.md#merge-automatically) is set outside mode `eventual`, or on a storage.',
  },
  {
    names: ['FencingModeUnsupported'],
    meaning: '`fencing.mode` is incompatible with `failover.mode`.',
  },
  {
    names: ['ProviderMissing', 'StateboardMissing', 'EtcdTlsUnsupported', 'CredentialsMissing'],
    meaning: 'The operator cannot use the state provider in the spec, or its Secret is missing.',
  },
  {
    names: ['TlsDisabled', 'EnablingTls', 'CreatingCa', 'UpdatingTls'],
    meaning:
      'Internal traffic is not encrypted, or the operator is changing the [TLS](../guides/tls.md) mode or certificates.',
  },
  {
    names: ['RequestingCertificate', 'WaitingForCertificate'],
    meaning:
      'cert-manager has not issued the certificate yet. If the issuer rejects the key or a name, [change the request](../guides/tls.md#your-own-certificates).',
  },
  {
    names: ['TlsSecretInvalid'],
    meaning: 'A [Secret with certificates](../guides/tls.md#your-own-certificates) cannot be used.',
  },
  {
    names: ['NameTaken'],
    meaning:
      'Another object has a name that the cluster needs. A running cluster continues without that object.',
  },
  {
    names: ['OldObjectsLeaving'],
    meaning: 'Objects of an earlier cluster with this name are still being deleted.',
  },
  {
    names: ['Paused'],
    meaning: 'The `tonearm.dev/paused` annotation has suspended reconciliation.',
  },
  {
    names: ['Restoring', 'RestoreFailed', 'RestoreMismatch'],
    meaning: 'See [Restoring](../guides/restoring.md).',
  },
  {
    names: ['BackupsExist', 'CheckingDestination', 'DestinationUnreadable', 'SourceStillArchiving'],
    meaning:
      'A new cluster [checks its backup destination](../guides/restoring.md#after-a-lost-namespace) before it starts.',
  },
  {
    names: ['AwaitingResume'],
    meaning: 'A restored cluster runs no jobs, expiry or streams until you resume them.',
  },
  {
    names: [
      'ReadOnly',
      'ChangingAccess',
      'Hibernated',
      'Waking',
      'HibernationLosesData',
      'Hibernating',
      'HibernationWaits',
    ],
    meaning: 'See [Read-only mode and hibernation](../guides/read-only-and-hibernation.md).',
  },
  {
    names: [
      'Standby',
      'Lagging',
      'CannotFollow',
      'Promoting',
      'Superseded',
      'Sealing',
      'SealNotBroken',
      'SealInDestination',
      'SealUsed',
      'Starting',
      'Waiting',
      'AwaitingTakeover',
      'TakenOver',
      'RemovalWaits',
      'NotAStandby',
      'StandbyNotStarted',
      'StandbyNotPromoted',
      'StandbyCannotSeal',
      'BreakingSeal',
      'SealNameUsed',
      'SealNeedsArchive',
    ],
    meaning: 'See [A second site](../guides/second-site.md).',
  },
  {
    names: [
      'ArchiveFailing',
      'ArchiveGap',
      'ArchiveBehind',
      'ArchiveStarting',
      'NoBaseBackup',
      'NotConfigured',
    ],
    meaning: 'See [WAL archiving](../guides/backup.md#wal-archiving).',
  },
  {
    names: ['AwaitingBackupKey', 'BackupKeyMissing', 'EncryptionRemoved'],
    meaning: 'See [Encrypting backups](../guides/backup.md#encryption).',
  },
  {
    names: ['ClaimsExist', 'ClaimsAmbiguous', 'ClaimsUnused', 'CookieMissing'],
    meaning:
      'The PVCs or the cookie left by an earlier cluster with this name do not match the spec.',
  },
] as const;

/** These say that all is well, so the table leaves them out. */
type GoodReason =
  | 'Accepted'
  | 'Archiving'
  | 'Bootstrapped'
  | 'Elected'
  | 'Encrypting'
  | 'Following'
  | 'Healthy'
  | 'MutualTls'
  | 'Realised'
  | 'Redundant'
  | 'Sealed'
  | 'Settled';

/** These name routine steps that take a moment, and their messages need no further explanation. */
type StepReason =
  | 'ApplyingDisruptionBudgets'
  | 'ApplyingEtcd'
  | 'ApplyingNetworkPolicy'
  | 'ApplyingReplicaSets'
  | 'ApplyingServices'
  | 'ApplyingStatefulSet'
  | 'AssigningBuckets'
  | 'ChangingConfig'
  | 'ChangingFailover'
  | 'ChangingInstance'
  | 'ChangingReplicaSet'
  | 'ChangingUsers'
  | 'ConfigNotSettled'
  | 'CreatingCookie'
  | 'DataNotLost'
  | 'ExpelledInstance'
  | 'ExpellingInstance'
  | 'ExpellingReplicaSet'
  | 'FinishingChange'
  | 'InstanceEnding'
  | 'JoiningInstance'
  | 'Leaving'
  | 'LostRowsDiscarded'
  | 'ProtectingOnlyCopy'
  | 'PublishingKey'
  | 'RemovingReplicaSet'
  | 'RemovingService'
  | 'ReplacingInstance'
  | 'ReplicaSetRestored'
  | 'StatefulSetLeaving'
  | 'TellingExpelled';

export type ReasonName =
  (typeof EXPLAINED_REASONS)[number]['names'][number] | GoodReason | StepReason;
