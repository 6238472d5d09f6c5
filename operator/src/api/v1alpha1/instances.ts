/** The fields that a Cluster's templates share with ReplicaSets: the roles of the instances, and their resources. */
import { MEMORY_LIMIT_MIN_BYTES, namesOfRole } from '@tonearm/runtime/internal/contract';
import { z } from 'zod';
import { RESERVED_ENVIRONMENT } from '../names.ts';
import { BYTES_PATTERN, parseBytes, parseQuantity } from '../quantity.ts';
import { type Rule, withRules } from '../rules.ts';
import { podTemplateSchema } from './pod-settings.ts';

/**
 * The most instances in one replica set. Each additional replica makes every write wait for another acknowledgement.
 */
export const REPLICAS_MAX = 31;

/** A replica set with one of these roles stores rows, so it needs a volume. */
const STORAGE_ROLES = ['vshard-storage', 'crud-storage'].flatMap(namesOfRole);

export const DNS_LABEL = /^[a-z]([-a-z0-9]*[a-z0-9])?$/;

export const replicasSchema = z.int().min(0).max(REPLICAS_MAX);

/** Matches Kubernetes quantities such as `500m`, `1.5` and `2Gi`. It rejects `512MB`, which is invalid in a pod. */
const QUANTITY = /^[0-9]+(\.[0-9]+)?([KMGTPE]i|[numkMGTPE]|[eE][0-9]+)?$/;

export const quantitySchema = z
  .union([z.int(), z.string().max(32).regex(QUANTITY)])
  .meta({ 'x-kubernetes-int-or-string': true, pattern: QUANTITY.source });

const quantitiesSchema = z.record(z.string(), quantitySchema);

const resourcesObject = z.object({
  requests: quantitiesSchema.optional().describe('The resources that the scheduler reserves.'),
  limits: quantitiesSchema.optional().describe('The maximum resources that the container may use.'),
});

type ResourcesRule = Rule<z.output<typeof resourcesObject>>;

/**
 * Returns CEL that tests a quantity of `resources` as the variable `name`, and is true if that quantity is absent. The
 * API server estimates the cost of `quantity()` by the longest possible string, which for an int-or-string field is
 * the whole request. That exceeds its budget. A list variable has no such estimate.
 */
function everyQuantity(map: string, resource: string, name: string, test: string): string {
  const field = `self.${map}['${resource}']`;
  return `!has(self.${map}) || !('${resource}' in self.${map}) || [${field}].all(${name}, ${test})`;
}

function asQuantity(name: string): string {
  return `(type(${name}) == int ? quantity('0').add(int(${name})) : quantity(${name}))`;
}

const REQUEST_RULES = ['cpu', 'memory', 'ephemeral-storage'].map((resource): ResourcesRule => {
  const fits = `!${asQuantity('r')}.isGreaterThan(${asQuantity('l')})`;
  return {
    rule: everyQuantity('requests', resource, 'r', everyQuantity('limits', resource, 'l', fits)),
    message: `requests.${resource} must not be above limits.${resource}`,
    ratchets: true,
    holds: ({ requests, limits }) => {
      const [request = 0, limit = Infinity] = [requests, limits].map((one) => one?.[resource]);
      // The factor absorbs the rounding of fractions, such as 0.7 and 700m.
      return limit === Infinity || parseQuantity(request) <= parseQuantity(limit) * (1 + 1e-14);
    },
  };
});

const MEMORY_LIMIT_MIN = `${MEMORY_LIMIT_MIN_BYTES / 2 ** 20}Mi`;

/** Kubernetes takes a limit of 0 for none. */
const MEMORY_LIMIT_RULE: ResourcesRule = {
  rule: everyQuantity(
    'limits',
    'memory',
    'l',
    `!${asQuantity('l')}.isGreaterThan(quantity('0')) || !${asQuantity('l')}.isLessThan(quantity('${MEMORY_LIMIT_MIN}'))`,
  ),
  message: `limits.memory is too small to run an instance: set at least ${MEMORY_LIMIT_MIN}`,
  ratchets: true,
  holds: ({ limits }) => {
    const bytes = parseQuantity(limits?.['memory'] ?? 0);
    return bytes === 0 || bytes >= MEMORY_LIMIT_MIN_BYTES;
  },
};

export const etcdResourcesSchema = withRules(
  resourcesObject.describe('CPU and memory of each etcd member.'),
  REQUEST_RULES,
);

const resourcesSchema = withRules(resourcesObject.describe('CPU and memory of each instance.'), [
  ...REQUEST_RULES,
  MEMORY_LIMIT_RULE,
]);

const keySelectorSchema = z.object({
  name: z.string().min(1).max(253).describe('The name of the object.'),
  key: z.string().min(1).max(253).describe('The key to read from the object.'),
});

const variableSchema = withRules(
  z.object({
    name: z
      .string()
      .min(1)
      .max(128)
      .regex(/^[A-Za-z_][A-Za-z0-9_]*$/)
      .describe('The name of the variable.'),
    value: z.string().max(4096).optional().describe('The value of the variable.'),
    valueFrom: z
      .object({
        secretKeyRef: keySelectorSchema.optional().describe('A key of a Secret.'),
        configMapKeyRef: keySelectorSchema.optional().describe('A key of a ConfigMap.'),
      })
      .optional()
      .describe('Where the value comes from.'),
  }),
  [
    {
      rule: `!(self.name in [${RESERVED_ENVIRONMENT.map((name) => `'${name}'`).join(', ')}])`,
      message: 'this variable is set by the operator',
      fieldPath: '.name',
      holds: (self) => !RESERVED_ENVIRONMENT.some((name) => name === self.name),
    },
    {
      rule: '!(has(self.value) && has(self.valueFrom))',
      message: 'set value or valueFrom, not both',
      holds: (self) => self.value === undefined || self.valueFrom === undefined,
    },
    {
      rule: '!has(self.valueFrom) || has(self.valueFrom.secretKeyRef) != has(self.valueFrom.configMapKeyRef)',
      message: 'valueFrom must have exactly one of secretKeyRef and configMapKeyRef',
      fieldPath: '.valueFrom',
      holds: ({ valueFrom }) =>
        valueFrom === undefined ||
        (valueFrom.secretKeyRef === undefined) !== (valueFrom.configMapKeyRef === undefined),
    },
  ],
);

export const environmentSchema = z
  .array(variableSchema)
  .max(64)
  .meta({
    description:
      'Environment variables of the instances, in addition to those that the operator sets.',
    'x-kubernetes-list-type': 'map',
    'x-kubernetes-list-map-keys': ['name'],
  });

export const volumeSchema = z.object({
  size: withRules(
    z
      .string()
      .min(1)
      .max(20)
      .regex(BYTES_PATTERN)
      .describe('The size of the volume of each instance, such as 10Gi.'),
    [
      {
        rule: 'quantity(self).isGreaterThan(quantity("0"))',
        message: 'a volume needs a size above zero',
        holds: (self) => parseBytes(self) > 0,
      },
    ],
  ),
  storageClassName: z
    .string()
    .min(1)
    .max(253)
    .optional()
    .describe(
      'The storage class. Defaults to that of the Kubernetes cluster. Once a PVC is bound, a change needs spec.rollout.replaceVolumes.',
    ),
});

const instanceVolumeSchema = withRules(
  volumeSchema
    .extend({
      maxSize: z
        .string()
        .min(1)
        .max(20)
        .regex(BYTES_PATTERN)
        .optional()
        .describe(
          'Lets the volumes grow up to this size, by half whenever one is 70 % full. The storage class needs allowVolumeExpansion.',
        ),
    })
    .describe('A volume for the data of each instance. It is kept when the instance is removed.'),
  [
    {
      rule: '!has(self.maxSize) || !quantity(self.size).isGreaterThan(quantity(self.maxSize))',
      message: 'maxSize must be at least size',
      fieldPath: '.maxSize',
      holds: ({ size, maxSize }) =>
        maxSize === undefined || parseBytes(size) <= parseBytes(maxSize),
    },
  ],
);

const ordinalSchema = z
  .int()
  .min(0)
  .max(REPLICAS_MAX - 1);

const instanceSettingsSchema = z.object({
  ordinal: ordinalSchema.describe(
    'The ordinal of the pod, which is the number at the end of its name.',
  ),
  electable: z.boolean().optional().describe('Whether the instance may become leader.'),
  disabled: z
    .boolean()
    .optional()
    .describe(
      'A disabled instance keeps running, but does not lead or take part in config changes.',
    ),
  zone: z
    .string()
    .min(1)
    .max(63)
    .optional()
    .describe('Overrides the zone of the node and of the replica set.'),
});

export const instancesShape = {
  roles: z
    .array(
      z
        .string()
        .min(1)
        .max(128)
        .regex(/^[A-Za-z0-9][A-Za-z0-9_.-]*$/),
    )
    .max(32)
    .meta({
      description:
        'Roles of the application, or built-in roles. Cartridge module names such as cartridge.roles.vshard-router are aliases of the built-in roles.',
      'x-kubernetes-list-type': 'set',
    })
    .default([]),
  weight: z
    .int()
    .min(0)
    .max(1000)
    .default(1)
    .describe('The share of the buckets relative to other replica sets. Ignored for routers.'),
  vshardGroup: z
    .string()
    .min(1)
    .max(63)
    .default('default')
    .describe(
      'The vshard group, whose replica sets share one range of buckets. It cannot be changed once an instance has joined.',
    ),
  zone: z
    .string()
    .min(1)
    .max(63)
    .optional()
    .describe('The zone of the instances, unless their node reports one.'),
  allRw: z
    .boolean()
    .optional()
    .describe(
      'Whether followers also accept writes and forward them to the leader. Default: false.',
    ),
  autoMerge: z
    .boolean()
    .optional()
    .describe(
      'Whether the writes of both sides of a network partition are merged when it ends. Needs failover mode eventual, and a replica set without buckets. Default: false.',
    ),
  failoverPriority: z
    .array(ordinalSchema)
    .max(REPLICAS_MAX)
    .optional()
    .describe(
      'Pod ordinals in order of preference as leader. Instances that are not listed come last.',
    ),
  instances: z
    .array(instanceSettingsSchema)
    .max(REPLICAS_MAX)
    .optional()
    .meta({
      description: 'Settings for individual instances. Changing them needs no restart.',
      'x-kubernetes-list-type': 'map',
      'x-kubernetes-list-map-keys': ['ordinal'],
    }),
  resources: resourcesSchema.optional(),
  env: environmentSchema.optional(),
  podTemplate: podTemplateSchema(
    'Merged into the pod template after spec.podTemplate of the Cluster, like a strategic merge patch. The main container is named instance.',
  ),
  volume: instanceVolumeSchema.optional(),
  ephemeral: z
    .boolean()
    .default(false)
    .describe('Allows rows without a volume. They are lost when the pods are.'),
} as const;

type Instances = z.output<z.ZodObject<typeof instancesShape>>;

export const INSTANCES_RULES: readonly Rule<Instances>[] = [
  {
    rule: 'has(self.volume) == has(oldSelf.volume)',
    message: 'a volume cannot be added to or removed from existing instances',
    fieldPath: '.volume',
    transition: true,
    holds: (self, old) => (self.volume === undefined) === (old.volume === undefined),
  },
  {
    rule: '!(self.ephemeral && has(self.volume))',
    message: 'set a volume or ephemeral: true, not both',
    fieldPath: '.ephemeral',
    holds: (self) => !self.ephemeral || self.volume === undefined,
  },
  {
    rule: `self.ephemeral || has(self.volume) || !self.roles.exists(r, r in [${STORAGE_ROLES.map((role) => `'${role}'`).join(', ')}])`,
    message: 'a storage needs a volume, or ephemeral: true',
    holds: (self) =>
      self.ephemeral ||
      self.volume !== undefined ||
      !self.roles.some((role) => STORAGE_ROLES.includes(role)),
  },
];
