/**
 * The shape of a pod template, as far as the operator checks it: field names and types of the pod and its containers
 * (Kubernetes 1.36). The API server checks the deeper levels.
 */
import { z } from 'zod';
import { quantitySchema } from '../../api/v1alpha1/instances.ts';

const object = z.record(z.string(), z.unknown());
const objects = z.array(object);
const strings = z.array(z.string());
const stringMap = z.record(z.string(), z.string());
const quantities = z.record(z.string(), z.union([z.number().min(0), quantitySchema]));

function all<T extends z.ZodType>(names: string, schema: T): Record<string, T> {
  return Object.fromEntries(names.split(/\s+/).map((name) => [name, schema]));
}

const name = z
  .string()
  .max(63)
  .regex(/^[a-z0-9]([-a-z0-9]*[a-z0-9])?$/, 'must be lower-case letters, digits and dashes');

const labels = z.record(
  z.string(),
  z
    .string()
    .max(63)
    .regex(
      /^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$/,
      'must be letters, digits, dashes, underscores and dots',
    ),
);

const resources = z.strictObject({ requests: quantities, limits: quantities, claims: objects });

const container = z
  .strictObject({
    ...all('image workingDir terminationMessagePath terminationMessagePolicy', z.string()),
    ...all('command args', strings),
    ...all('ports envFrom resizePolicy restartPolicyRules volumeDevices', objects),
    ...all('livenessProbe readinessProbe startupProbe lifecycle securityContext', object),
    ...all('stdin stdinOnce tty', z.boolean()),
    imagePullPolicy: z.enum(['Always', 'IfNotPresent', 'Never']),
    restartPolicy: z.string(),
    resources: resources.partial(),
    env: z.array(
      z.strictObject({
        name: z.string().min(1),
        value: z.string().optional(),
        valueFrom: object.optional(),
      }),
    ),
    volumeMounts: z.array(z.looseObject({ name: z.string(), mountPath: z.string().min(1) })),
  })
  .partial()
  .extend({ name });

const toleration = z.strictObject({
  ...all('key value', z.string()),
  operator: z.enum(['', 'Equal', 'Exists', 'Lt', 'Gt']),
  effect: z.enum(['', 'NoSchedule', 'PreferNoSchedule', 'NoExecute']),
  tolerationSeconds: z.int(),
});

const podSpec = z.strictObject({
  ...all(
    `restartPolicy dnsPolicy serviceAccountName serviceAccount nodeName hostname hostnameOverride subdomain
     schedulerName priorityClassName runtimeClassName preemptionPolicy`,
    z.string(),
  ),
  ...all(
    `automountServiceAccountToken hostNetwork hostPID hostIPC hostUsers shareProcessNamespace enableServiceLinks
     setHostnameAsFQDN`,
    z.boolean(),
  ),
  ...all('terminationGracePeriodSeconds activeDeadlineSeconds priority', z.int()),
  ...all('securityContext dnsConfig overhead os workloadRef schedulingGroup', object),
  ...all('ephemeralContainers hostAliases readinessGates schedulingGates resourceClaims', objects),
  containers: z.array(container),
  initContainers: z.array(container),
  volumes: z.array(z.looseObject({ name })),
  imagePullSecrets: z.array(z.strictObject({ name: z.string().min(1) })),
  nodeSelector: stringMap,
  tolerations: z.array(toleration.partial()),
  affinity: z.strictObject(all('nodeAffinity podAffinity podAntiAffinity', object)).partial(),
  topologySpreadConstraints: z.array(
    z.looseObject({
      topologyKey: z.string().min(1),
      maxSkew: z.int().min(1),
      whenUnsatisfiable: z.enum(['DoNotSchedule', 'ScheduleAnyway']),
    }),
  ),
  resources: resources.partial(),
});

export const podTemplateShape = z.strictObject({
  metadata: z.strictObject({ labels, annotations: stringMap }).partial(),
  spec: podSpec.partial(),
});
