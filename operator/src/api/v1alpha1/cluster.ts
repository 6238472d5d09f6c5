/**
 * The kind `Cluster`, which holds what all replica sets share and the templates for them. The types, the CRD, the
 * defaults and the validation are all derived from this schema.
 */

import { BALANCES, sealNameSchema } from '@tonearm/runtime/internal/contract';
import { z } from 'zod';
import { API_GROUP_VERSION, SECTION_NAME, SECTION_NAME_RULE, SYSTEM_SECTIONS } from '../names.ts';
import { withRules } from '../rules.ts';
import { backupSettingsSchema, bootstrapSchema } from './backup-settings.ts';
import { bucketProgressSchema } from './bucket-progress.ts';
import { conditionsSchema } from './conditions.ts';
import { inheritedMetadataSchema } from './inherited-metadata.ts';
import {
  DNS_LABEL,
  environmentSchema,
  INSTANCES_RULES,
  instancesShape,
  replicasSchema,
} from './instances.ts';
import { progressSchema, workStatusSchema } from './long-work.ts';
import { metadataSchema, referenceSchema } from './metadata.ts';
import { networkPolicySchema } from './network-policy.ts';
import { podTemplateSchema, serviceSchema } from './pod-settings.ts';
import { repairSpecSchema, repairsStatusSchema } from './repair.ts';
import { rolloutSpecSchema, rolloutStatusSchema } from './rollout.ts';
import { ssoSchema } from './sso.ts';
import { standbySchema, standbyStatusSchema } from './standby.ts';
import { failoverSchema } from './state-provider.ts';
import { tlsSpecSchema, tlsStatusSchema } from './tls.ts';
import { usersSchema } from './users.ts';
import { volumeMovesSchema } from './volume-moves.ts';

export const CLUSTER_NAME_LENGTH_MAX = 40;

/**
 * The maximum length of a cluster's name and a template's name together. A StatefulSet is named
 * `<cluster>-<template>-<number>`, and its pods carry a label made of that name, a dash and ten more characters. A
 * label may have 63 characters, so three digits for the number leave 47.
 */
const NAMES_LENGTH_MAX = 47;

/** Templates may not use these names, because the cluster's own objects are already called `<cluster>-<name>`. */
const RESERVED_TEMPLATE_NAMES = ['admin', 'etcd', 'stateboard', 'cookie'];

const autoscalingSchema = z
  .object({
    maxCount: z
      .int()
      .min(1)
      .max(500)
      .describe(
        'The maximum number of ReplicaSets. Lowering it drains and removes those above the limit.',
      ),
    memoryThresholdPercent: z
      .int()
      .min(1)
      .max(95)
      .default(70)
      .describe(
        'A ReplicaSet is added when the rows of any existing one use more than this percentage of memtx_memory.',
      ),
    diskThresholdPercent: z
      .int()
      .min(1)
      .max(95)
      .optional()
      .describe(
        'A ReplicaSet is also added when the rows of any existing one need more than this percentage of its volume, for disk spaces and snapshots. Default: the disk is not considered.',
      ),
  })
  .describe(
    'For storages: adds ReplicaSets beyond count as memory or disk fills up, and rebalances. ReplicaSets are never removed automatically.',
  );

const templateSchema = withRules(
  z.object({
    name: withRules(
      z
        .string()
        .min(1)
        .max(30)
        .regex(DNS_LABEL)
        .describe('The name of the template. Its ReplicaSets are named <cluster>-<name>-<number>.'),
      [
        {
          rule: `!(self in [${RESERVED_TEMPLATE_NAMES.map((name) => `'${name}'`).join(', ')}])`,
          message: `the names ${RESERVED_TEMPLATE_NAMES.join(', ')} are reserved for the cluster's own objects`,
          holds: (self) => !RESERVED_TEMPLATE_NAMES.includes(self),
        },
      ],
    ),
    count: z.int().min(0).max(500).default(1).describe('The number of ReplicaSets to create.'),
    initialReplicas: replicasSchema
      .optional()
      .describe(
        'The number of instances in a new ReplicaSet, unless it continues or replaces a larger one. Afterwards, `kubectl scale` or an HPA controls it. Default: 2 with a volume, otherwise 1.',
      ),
    replicas: replicasSchema
      .optional()
      .describe(
        'The enforced number of instances in each ReplicaSet. The operator reverts any other scaling. Use it for storages.',
      ),
    ...instancesShape,
    service: serviceSchema.optional(),
    autoscaling: autoscalingSchema.optional(),
  }),
  [
    {
      rule: '!(has(self.replicas) && has(self.initialReplicas))',
      message: 'set replicas (enforced) or initialReplicas (used only at creation), not both',
      holds: (self) => self.replicas === undefined || self.initialReplicas === undefined,
    },
    {
      rule: '!has(self.autoscaling) || (self.count >= 1 && self.count <= self.autoscaling.maxCount)',
      message: 'with autoscaling, count must be from 1 to autoscaling.maxCount',
      fieldPath: '.count',
      holds: ({ count, autoscaling }) =>
        autoscaling === undefined || (count >= 1 && count <= autoscaling.maxCount),
    },
    ...INSTANCES_RULES,
  ],
);

const configSourceSchema = withRules(
  z.object({
    configMapName: referenceSchema
      .optional()
      .describe('The name of a ConfigMap. Each key is a section name, and its value is YAML.'),
    secretName: referenceSchema
      .optional()
      .describe('The name of a Secret. Each key is a section name, and its value is YAML.'),
  }),
  [
    {
      rule: 'has(self.configMapName) != has(self.secretName)',
      message: 'set exactly one of configMapName and secretName',
      holds: (self) => (self.configMapName === undefined) !== (self.secretName === undefined),
    },
  ],
);

const configSchema = withRules(
  z
    .record(z.string(), z.unknown())
    .describe(
      'Sections of the cluster config. Changes reach all instances in one two-phase commit.',
    ),
  [
    ...SYSTEM_SECTIONS.map((section) => ({
      rule: `!has(self.${section})`,
      message: `the section ${section} is reserved for the system: use the fields of this object instead`,
      fieldPath: `.${section}`,
      holds: (self: Record<string, unknown>) =>
        !Object.hasOwn(self, section) && !Object.hasOwn(self, `${section}.yml`),
    })),
    {
      message: SECTION_NAME_RULE,
      holds: (self) => Object.keys(self).every((name) => SECTION_NAME.test(name)),
    },
  ],
).meta({
  // A CEL rule forbids the system sections here. CEL can refer only to declared properties, so the schema must declare
  // those sections.
  'x-tonearm-declared-properties': SYSTEM_SECTIONS,
});

const bucketCountSchema = withRules(
  z
    .int()
    .min(1)
    .max(1_000_000)
    .default(30_000)
    .describe('The number of buckets that the data is divided into. It cannot be changed.'),
  [
    {
      rule: 'self == oldSelf',
      message: 'bucketCount is fixed for the life of a cluster',
      transition: true,
      holds: (self, old) => self === old,
    },
  ],
);

const vshardGroupSchema = z.object({
  name: withRules(
    z
      .string()
      .min(1)
      .max(63)
      .regex(/^[A-Za-z][A-Za-z0-9_-]*$/)
      .describe('The name of the group, which replica sets refer to in vshardGroup.'),
    [
      {
        rule: "self != 'default'",
        message: 'the group default always exists, and uses the bucketCount of the cluster',
        holds: (self) => self !== 'default',
      },
    ],
  ),
  bucketCount: bucketCountSchema,
});

export const clusterSpecSchema = z
  .object({
    image: z
      .string()
      .min(1)
      .max(512)
      .regex(/^\S+$/)
      .describe("The application's image. Its entry point must start the application."),
    imagePullPolicy: z
      .enum(['Always', 'IfNotPresent', 'Never'])
      .default('IfNotPresent')
      .describe('When to pull the image.'),
    imagePullSecrets: z
      .array(z.object({ name: z.string().min(1).max(253).describe('The name of a Secret.') }))
      .max(16)
      .optional()
      .meta({
        description: 'Secrets to pull the image with.',
        'x-kubernetes-list-type': 'map',
        'x-kubernetes-list-map-keys': ['name'],
      }),
    env: environmentSchema.optional(),
    podTemplate: podTemplateSchema(
      'Merged into the pod template of every instance, like a strategic merge patch. The main container is named instance.',
    ),
    inheritedMetadata: inheritedMetadataSchema.optional(),
    bucketCount: bucketCountSchema,
    vshardGroups: z
      .array(vshardGroupSchema)
      .max(32)
      .meta({
        description: 'Additional vshard groups besides `default`. Each has its own buckets.',
        'x-kubernetes-list-type': 'map',
        'x-kubernetes-list-map-keys': ['name'],
      })
      .optional(),
    balanceBy: z
      .enum(BALANCES)
      .optional()
      .describe(
        'What the rebalancer evens out in every vshard group: the bytes of rows (size, the default), the run time of calls (load), or the bucket counts.',
      ),
    failover: failoverSchema,
    tls: tlsSpecSchema.optional(),
    rollout: rolloutSpecSchema.optional(),
    repair: repairSpecSchema.optional(),
    evictOnlyCopies: z
      .boolean()
      .optional()
      .describe(
        'Lets a node drain evict the only member of a storage, whose data is unavailable until the pod is back. Default: false.',
      ),
    config: configSchema.optional(),
    configFrom: z
      .array(configSourceSchema)
      .max(16)
      .optional()
      .describe(
        'More config sections, from ConfigMaps and Secrets. A later source overrides an earlier one.',
      ),
    users: usersSchema.optional(),
    sso: ssoSchema.optional(),
    networkPolicy: networkPolicySchema.optional(),
    bootstrap: bootstrapSchema,
    backup: backupSettingsSchema.optional(),
    readOnly: z
      .boolean()
      .optional()
      .describe(
        'Rejects all writes with the error READ_ONLY, and runs no tasks, jobs or migrations.',
      ),
    seal: sealNameSchema
      .optional()
      .describe(
        'Makes the cluster read-only, archives its last write and records this name in the archive. Its standby takes over with standby.promote.seal.',
      ),
    standby: standbySchema.optional(),
    hibernate: z
      .boolean()
      .optional()
      .describe('Stops all pods and keeps the volumes. Clearing it starts the cluster again.'),
    replicaSets: z
      .array(templateSchema)
      .max(32)
      .meta({
        description: 'Replica set templates. Each creates `count` ReplicaSets.',
        'x-kubernetes-list-type': 'map',
        'x-kubernetes-list-map-keys': ['name'],
      })
      .default([]),
  })
  .describe('The desired state of the cluster.');

const replicaSetSummarySchema = z.object({
  name: z.string().max(63).describe('The name of the ReplicaSet.'),
  replicas: replicasSchema.describe('The number of instances.'),
  readyReplicas: replicasSchema.describe('The number of ready instances.'),
  leader: z.string().max(63).optional().describe('The name of the leader.'),
});

const etcdMemberSchema = z.object({
  name: z.string().max(63).describe('The name of the member and of its pod.'),
  id: z.string().max(20).describe('Its member ID, in decimal.'),
  volumeUid: z.string().max(36).describe('The UID of the PVC that holds its data.'),
});

export const clusterStatusSchema = z
  .object({
    observedGeneration: z
      .int()
      .min(0)
      .max(Number.MAX_SAFE_INTEGER)
      .optional()
      .describe('The generation of the spec that this status describes.'),
    uuid: z.string().max(36).optional().describe('The UUID of the cluster. It never changes.'),
    stateProvider: z
      .enum(['ManagedEtcd', 'Etcd', 'Stateboard'])
      .optional()
      .describe("The state provider in use. It does not change with the operator's default."),
    etcdMembers: z
      .array(etcdMemberSchema)
      .max(5)
      .optional()
      .meta({
        description: 'The voting members of the managed etcd, as last seen healthy.',
        'x-kubernetes-list-type': 'map',
        'x-kubernetes-list-map-keys': ['name'],
      }),
    configVersion: z
      .int()
      .min(0)
      .max(Number.MAX_SAFE_INTEGER)
      .optional()
      .describe('The version of the cluster config that all instances have applied.'),
    managedSections: z.array(z.string().max(128)).max(512).optional().meta({
      description: 'Sections of the cluster config that come from this object.',
      'x-kubernetes-list-type': 'set',
    }),
    needsRouters: z
      .boolean()
      .optional()
      .describe('Set once the cluster has had a router. It is then not Ready without one.'),
    instances: z.int().min(0).max(100_000).optional().describe('The number of instances.'),
    readyInstances: z
      .int()
      .min(0)
      .max(100_000)
      .optional()
      .describe('The number of ready instances.'),
    replicaSets: z
      .array(replicaSetSummarySchema)
      .max(1024)
      .optional()
      .meta({
        description: 'The replica sets of the cluster.',
        'x-kubernetes-list-type': 'map',
        'x-kubernetes-list-map-keys': ['name'],
      }),
    rebalancing: bucketProgressSchema
      .optional()
      .describe('The progress of rebalancing, while buckets are moving between replica sets.'),
    rollout: rolloutStatusSchema.optional(),
    progress: progressSchema.optional(),
    work: workStatusSchema.optional(),
    repairs: repairsStatusSchema.optional(),
    volumeMoves: volumeMovesSchema.optional(),
    tls: tlsStatusSchema.optional(),
    standby: standbyStatusSchema.optional(),
    conditions: conditionsSchema.optional(),
  })
  .describe('The observed state of the cluster.');

export const clusterSchema = withRules(
  z
    .object({
      apiVersion: z.literal(API_GROUP_VERSION),
      kind: z.literal('Cluster'),
      metadata: metadataSchema,
      spec: clusterSpecSchema,
      status: clusterStatusSchema.optional(),
    })
    .describe('A cluster of instances of one application.'),
  [
    {
      rule: `size(self.metadata.name) <= ${CLUSTER_NAME_LENGTH_MAX} && self.metadata.name.matches('${DNS_LABEL.source}')`,
      message: `the name of a Cluster must have at most ${CLUSTER_NAME_LENGTH_MAX} lower-case letters, digits and dashes, and begin with a letter`,
      holds: ({ metadata: { name } }) =>
        name.length <= CLUSTER_NAME_LENGTH_MAX && DNS_LABEL.test(name),
    },
    {
      rule: `self.spec.replicaSets.all(t, size(self.metadata.name) + size(t.name) <= ${NAMES_LENGTH_MAX})`,
      message: `the names of the cluster and of a template must have at most ${NAMES_LENGTH_MAX} characters together`,
      fieldPath: '.spec.replicaSets',
      holds: ({ metadata, spec }) =>
        spec.replicaSets.every((t) => metadata.name.length + t.name.length <= NAMES_LENGTH_MAX),
    },
    {
      // Until the cluster is up to date, the stored group may itself be the mistake that an edit corrects.
      rule: "!has(oldSelf.status) || !has(oldSelf.status.conditions) || !oldSelf.status.conditions.exists(c, c.type == 'UpToDate' && c.status == 'True') || oldSelf.spec.replicaSets.all(o, o.count == 0 || self.spec.replicaSets.all(t, t.name != o.name || t.vshardGroup == o.vshardGroup))",
      message:
        'the vshardGroup of a running template cannot change: add a template with another name instead',
      fieldPath: '.spec.replicaSets',
      transition: true,
      holds: ({ spec }, old) =>
        !old.status?.conditions?.some((one) => one.type === 'UpToDate' && one.status === 'True') ||
        old.spec.replicaSets.every(
          ({ name, count, vshardGroup }) =>
            count === 0 ||
            spec.replicaSets.every((one) => one.name !== name || one.vshardGroup === vshardGroup),
        ),
    },
    {
      rule: '!has(self.spec.standby) || has(self.spec.backup)',
      message: 'a standby needs spec.backup, whose destination it follows',
      fieldPath: '.spec.standby',
      holds: ({ spec }) => spec.standby === undefined || spec.backup !== undefined,
    },
    {
      rule: "!has(self.spec.bootstrap) || !has(self.spec.bootstrap.mode) || self.spec.bootstrap.mode != 'RestoreOrNew' || has(self.spec.backup)",
      message: 'mode RestoreOrNew needs spec.backup, from whose destination it restores',
      fieldPath: '.spec.bootstrap.mode',
      holds: ({ spec }) => spec.bootstrap.mode !== 'RestoreOrNew' || spec.backup !== undefined,
    },
  ],
);

export type Cluster = z.output<typeof clusterSchema>;
export type ClusterSpec = z.output<typeof clusterSpecSchema>;
export type ClusterStatus = z.output<typeof clusterStatusSchema>;
export type ReplicaSetTemplate = z.output<typeof templateSchema>;
