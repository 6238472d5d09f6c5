/**
 * The kind `ReplicaSet`: instances that hold the same data. It is created from a Cluster's template or by a user. The
 * types, the CRD, the defaults and the validation are all derived from this schema.
 */
import { z } from 'zod';
import { API_GROUP_VERSION } from '../names.ts';
import { withRules } from '../rules.ts';
import { NO_DEFAULT_KEY } from '../structural-schema.ts';
import { bucketProgressSchema } from './bucket-progress.ts';
import { CLUSTER_NAME_LENGTH_MAX } from './cluster.ts';
import { conditionsSchema } from './conditions.ts';
import { DNS_LABEL, INSTANCES_RULES, instancesShape, replicasSchema } from './instances.ts';
import { progressSchema } from './long-work.ts';
import { metadataSchema } from './metadata.ts';
import { declaredSizesSchema } from './volume-moves.ts';

/**
 * The longest name of a ReplicaSet. Kubernetes labels each pod with this name plus 11 characters, and a label value may
 * have at most 63.
 */
const NAME_LENGTH_MAX = 52;

export const replicaSetSpecSchema = withRules(
  z
    .object({
      clusterName: withRules(
        z
          .string()
          .min(1)
          .max(CLUSTER_NAME_LENGTH_MAX)
          .describe('The Cluster, in the same namespace, that this replica set belongs to.'),
        [
          {
            rule: 'self == oldSelf',
            message: 'a replica set cannot move to another cluster',
            transition: true,
            holds: (self, old) => self === old,
          },
        ],
      ),
      // The default depends on other fields, which a CRD cannot express. So the operator writes it, and the 1 here is
      // only a placeholder until then.
      replicas: replicasSchema.default(1).meta({
        description: 'The desired number of instances. Default: 2 with a volume, otherwise 1.',
        [NO_DEFAULT_KEY]: true,
      }),
      ...instancesShape,
      // Only a ReplicaSet has `locked`. If a Cluster's template had it too, the operator would copy the template's
      // value to each of its replica sets, and so undo a lock that a user has set on one of them.
      locked: z
        .boolean()
        .default(false)
        .describe(
          'Excludes the replica set from rebalancing, so that it neither sends nor receives buckets.',
        ),
    })
    .describe('The desired state of the replica set.'),
  INSTANCES_RULES,
);

const memberSchema = z.object({
  name: z.string().max(63).describe('The name of the instance and of its pod.'),
  uuid: z
    .string()
    .max(36)
    .optional()
    .describe('The UUID of the instance, which belongs to its data.'),
  state: z.string().max(64).describe('The state that the instance reports.'),
  configVersion: z
    .int()
    .min(0)
    .max(Number.MAX_SAFE_INTEGER)
    .optional()
    .describe('The version of its config. Present only while that is not the latest version.'),
});

export const replicaSetStatusSchema = z
  .object({
    observedGeneration: z
      .int()
      .min(0)
      .max(Number.MAX_SAFE_INTEGER)
      .optional()
      .describe('The generation of the spec that this status describes.'),
    uuid: z.string().max(36).optional().describe('The UUID of the replica set.'),
    // The count has no default, because an autoscaler must be able to distinguish 0 instances from an unknown number.
    replicas: replicasSchema.optional().describe('The number of instances.'),
    readyReplicas: replicasSchema.optional().describe('The number of ready instances.'),
    selector: z
      .string()
      .max(1024)
      .optional()
      .describe('The label selector of the pods, for autoscalers.'),
    leader: z.string().max(63).optional().describe('The name of the leader.'),
    members: z
      .array(memberSchema)
      .max(64)
      .optional()
      .meta({
        description: 'The instances of the replica set.',
        'x-kubernetes-list-type': 'map',
        'x-kubernetes-list-map-keys': ['name'],
      }),
    bucketCount: z
      .int()
      .min(0)
      .max(1_000_000)
      .optional()
      .describe(
        'The number of buckets that the replica set owns. It is approximate while buckets are moving.',
      ),
    spacesWithRows: z
      .array(z.string())
      .optional()
      .describe('Without a volume, the spaces last seen with rows.'),
    declaredSizes: declaredSizesSchema.optional(),
    stableSettings: z
      .string()
      .max(65_536)
      .optional()
      .describe('The last pod settings that worked, while the StatefulSet is being recreated.'),
    draining: bucketProgressSchema
      .optional()
      .describe(
        'The progress of the drain, while the buckets are being moved off the replica set.',
      ),
    progress: progressSchema.optional(),
    conditions: conditionsSchema.optional(),
  })
  .describe('The observed state of the replica set.');

export const replicaSetSchema = withRules(
  z
    .object({
      apiVersion: z.literal(API_GROUP_VERSION),
      kind: z.literal('ReplicaSet'),
      metadata: metadataSchema,
      spec: replicaSetSpecSchema,
      status: replicaSetStatusSchema.optional(),
    })
    .describe('Instances that hold the same data, with one leader.'),
  [
    {
      rule: `size(self.metadata.name) <= ${NAME_LENGTH_MAX} && self.metadata.name.matches('${DNS_LABEL.source}')`,
      message: `the name of a ReplicaSet must have at most ${NAME_LENGTH_MAX} lower-case letters, digits and dashes, and begin with a letter`,
      holds: ({ metadata: { name } }) => name.length <= NAME_LENGTH_MAX && DNS_LABEL.test(name),
    },
    {
      rule: "self.metadata.name != self.spec.clusterName + '-etcd'",
      message: "this name belongs to the cluster's etcd",
      holds: ({ metadata, spec }) => metadata.name !== `${spec.clusterName}-etcd`,
    },
  ],
);

export type ReplicaSet = z.output<typeof replicaSetSchema>;
export type ReplicaSetStatus = z.output<typeof replicaSetStatusSchema>;
export type Member = z.output<typeof memberSchema>;
