/** Builds the operator's CustomResourceDefinitions from the zod schemas in `v1alpha1/`. */

import type { z } from 'zod';
import type { CustomResourceDefinition } from './kube-object.ts';
import { API_GROUP, API_VERSION } from './names.ts';
import { RESOURCES, type Resource } from './resources.ts';
import { type JsonSchema, structuralSchema } from './structural-schema.ts';
import { backupSchema, scheduledBackupSchema } from './v1alpha1/backup.ts';
import { clusterSchema } from './v1alpha1/cluster.ts';
import { replicaSetSchema } from './v1alpha1/replica-set.ts';

export interface PrinterColumn {
  readonly name: string;
  readonly type: 'string' | 'integer' | 'date';
  readonly jsonPath: string;
  readonly description: string;
  /** A column with a priority above 0 is shown only with `-o wide`. */
  readonly priority?: number;
}

export interface CustomResource {
  readonly resource: Resource;
  readonly schema: z.ZodType;
  readonly shortName: string;
  readonly columns: readonly PrinterColumn[];
  readonly scale?: JsonSchema;
  /** Whether its status has `observedGeneration` and the kstatus conditions. */
  readonly followsKstatus?: true;
  readonly selectableFields?: readonly string[];
}

const AGE: PrinterColumn = {
  name: 'Age',
  type: 'date',
  jsonPath: '.metadata.creationTimestamp',
  description: 'When the object was created.',
};

/** It is the last column, because it is usually empty, and has spaces otherwise. */
const PROGRESS = textColumn(
  'Progress',
  '.status.progress',
  'The running recovery, join, restore or index build.',
);

function conditionColumn(name: string, type: string, field: string): PrinterColumn {
  return {
    name,
    type: 'string',
    jsonPath: `.status.conditions[?(@.type=="${type}")].${field}`,
    description: `The ${field} of the condition ${type}.`,
    ...(field === 'message' ? { priority: 1 } : {}),
  };
}

function column(name: string, jsonPath: string, description: string): PrinterColumn {
  return { name, type: 'integer', jsonPath, description };
}

function textColumn(name: string, jsonPath: string, description: string): PrinterColumn {
  return { name, type: 'string', jsonPath, description };
}

export const CUSTOM_RESOURCES: readonly CustomResource[] = [
  {
    resource: RESOURCES.clusters,
    schema: clusterSchema,
    shortName: 'tcl',
    followsKstatus: true,
    columns: [
      conditionColumn('Ready', 'Ready', 'status'),
      conditionColumn('Reason', 'Ready', 'reason'),
      conditionColumn('UpToDate', 'UpToDate', 'status'),
      conditionColumn('Degraded', 'Degraded', 'status'),
      column('Instances', '.status.instances', 'The number of instances.'),
      column('Serving', '.status.readyInstances', 'The number of ready instances.'),
      column('Config', '.status.configVersion', 'The version of the cluster config.'),
      { ...conditionColumn('SPOF', 'SinglePointOfFailure', 'status'), priority: 1 },
      conditionColumn('Message', 'Ready', 'message'),
      AGE,
      PROGRESS,
    ],
  },
  {
    resource: RESOURCES.replicaSets,
    schema: replicaSetSchema,
    shortName: 'trs',
    followsKstatus: true,
    columns: [
      { ...column('Cluster', '.spec.clusterName', 'The name of the Cluster.'), type: 'string' },
      column('Replicas', '.spec.replicas', 'The desired number of instances.'),
      column('Serving', '.status.readyReplicas', 'The number of ready instances.'),
      { ...column('Leader', '.status.leader', 'The name of the leader.'), type: 'string' },
      column('Buckets', '.status.bucketCount', 'The number of buckets that it owns.'),
      column('ToDrain', '.status.draining.left', 'The number of buckets that are left to drain.'),
      { ...column('Weight', '.spec.weight', 'Its relative share of the buckets.'), priority: 1 },
      conditionColumn('Ready', 'Ready', 'status'),
      conditionColumn('Reason', 'Ready', 'reason'),
      conditionColumn('Message', 'Ready', 'message'),
      AGE,
      PROGRESS,
    ],
    scale: {
      specReplicasPath: '.spec.replicas',
      statusReplicasPath: '.status.replicas',
      labelSelectorPath: '.status.selector',
    },
    selectableFields: ['.spec.clusterName'],
  },
  {
    resource: RESOURCES.backups,
    schema: backupSchema,
    shortName: 'tbk',
    columns: [
      textColumn('Cluster', '.spec.clusterName', 'The name of the Cluster.'),
      textColumn('Phase', '.status.phase', 'Pending, Running, Completed or Failed.'),
      column('Percent', '.status.percent', 'The percentage that has been copied.'),
      textColumn('ID', '.status.id', 'The ID of the backup in the destination.'),
      textColumn('Message', '.status.message', 'Why it is pending or has failed.'),
      AGE,
    ],
  },
  {
    resource: RESOURCES.scheduledBackups,
    schema: scheduledBackupSchema,
    shortName: 'tsb',
    columns: [
      textColumn('Cluster', '.spec.clusterName', 'The name of the Cluster.'),
      textColumn('Schedule', '.spec.schedule', 'The cron expression.'),
      textColumn(
        'LastSuccess',
        '.status.lastSuccessTime',
        'When the newest completed Backup finished.',
      ),
      textColumn('Next', '.status.nextScheduleTime', 'When the next Backup is due.'),
      textColumn('Message', '.status.message', 'Why no Backup is being created.'),
      AGE,
    ],
  },
];

export function crds(): readonly CustomResourceDefinition[] {
  return CUSTOM_RESOURCES.map(buildCrd);
}

function buildCrd(custom: CustomResource): CustomResourceDefinition {
  const { plural, kind } = custom.resource;
  return {
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: {
      name: `${plural}.${API_GROUP}`,
      labels: { 'app.kubernetes.io/name': 'tonearm' },
    },
    spec: {
      group: API_GROUP,
      scope: 'Namespaced',
      names: {
        kind,
        listKind: `${kind}List`,
        plural,
        singular: kind.toLowerCase(),
        shortNames: [custom.shortName],
        categories: ['tonearm'],
      },
      versions: [buildVersion(custom)],
    },
  };
}

function buildVersion(custom: CustomResource): JsonSchema {
  return {
    name: API_VERSION,
    served: true,
    storage: true,
    subresources: {
      status: {},
      ...(custom.scale === undefined ? {} : { scale: custom.scale }),
    },
    additionalPrinterColumns: custom.columns,
    ...(custom.selectableFields === undefined
      ? {}
      : { selectableFields: custom.selectableFields.map((jsonPath) => ({ jsonPath })) }),
    schema: { openAPIV3Schema: buildObjectSchema(custom) },
  };
}

/** The API server validates the type fields and the metadata itself, so a CRD only declares that they exist. */
function buildObjectSchema({ schema, followsKstatus }: CustomResource): JsonSchema {
  const { properties, ...rest } = structuralSchema(schema);
  const { status } = properties as Readonly<Record<string, JsonSchema>>;
  return {
    ...rest,
    required: ['spec'],
    properties: {
      ...(properties as JsonSchema),
      // kstatus takes an object without a status for finished. Generations start at 1, so this one is not.
      ...(followsKstatus && { status: { ...status, default: { observedGeneration: 0 } } }),
      apiVersion: { type: 'string', description: 'The group and version of this kind.' },
      kind: { type: 'string', description: 'The kind.' },
      metadata: { type: 'object' },
    },
  };
}
