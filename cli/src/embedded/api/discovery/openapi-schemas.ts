/**
 * OpenAPI schemas of the built-in Kubernetes kinds, for `kubectl explain`. They describe only the fields that matter in
 * the embedded Kubernetes of `tonearm up`.
 */
import type { JsonObject } from '../json.ts';

type Fields = Readonly<Record<string, JsonObject>>;

const text = (description: string): JsonObject => ({ type: 'string', description });
const whole = (description: string): JsonObject => ({ type: 'integer', description });
const flag = (description: string): JsonObject => ({ type: 'boolean', description });
const map = (description: string): JsonObject => ({
  type: 'object',
  description,
  additionalProperties: { type: 'string' },
});
const list = (description: string, items: JsonObject): JsonObject => ({
  type: 'array',
  description,
  items,
});
const fields = (description: string, properties: Fields): JsonObject => ({
  type: 'object',
  description,
  properties,
});
const anything = (description: string): JsonObject => ({
  type: 'object',
  description,
  'x-kubernetes-preserve-unknown-fields': true,
});
const shared = (description: string, name: string): JsonObject => ({
  description,
  allOf: [{ $ref: `#/components/schemas/${name}` }],
});
const reference = (name: string): JsonObject => ({ $ref: `#/components/schemas/${name}` });

const container = fields('One container of a pod.', {
  name: text('The name of the container within its pod.'),
  image: text('The image. Locally, it stands for the folder of an application.'),
  command: list('The command that replaces that of the image.', { type: 'string' }),
  args: list('Arguments of the command.', { type: 'string' }),
  env: list(
    'Environment variables.',
    fields('A variable.', {
      name: text('Its name.'),
      value: text('Its value; may refer to earlier ones as $(NAME).'),
      valueFrom: anything('Where its value comes from.'),
    }),
  ),
  ports: list(
    'Ports that the container listens on.',
    fields('A port.', {
      name: text('The name by which services refer to it.'),
      containerPort: whole('The number.'),
      protocol: text('TCP or UDP.'),
    }),
  ),
  resources: anything('CPU and memory requests and limits.'),
  volumeMounts: list(
    'Where volumes appear.',
    fields('A mount.', {
      name: text('The name of the volume.'),
      mountPath: text('The path within the container.'),
    }),
  ),
  livenessProbe: anything('Restarts the container when it fails.'),
  readinessProbe: anything('Takes the pod out of services when it fails.'),
  startupProbe: anything('Holds the other probes back until it succeeds.'),
});

const podSpec = fields('What a pod runs.', {
  containers: list('The containers.', reference('Container')),
  initContainers: list(
    'Containers that run to completion before the others start.',
    reference('Container'),
  ),
  nodeName: text('The node that runs the pod.'),
  restartPolicy: text('Always, OnFailure or Never.'),
  terminationGracePeriodSeconds: whole('How long a pod may take to stop.'),
  volumes: list('Volumes of the pod.', anything('A volume.')),
});

export const SHARED_SCHEMAS: Fields = {
  ObjectMeta: fields('The metadata that every object has.', {
    name: text('The name, unique among objects of its kind in its namespace.'),
    namespace: text('The namespace.'),
    labels: map('Labels, by which selectors find objects.'),
    annotations: map('Arbitrary metadata that selectors do not match.'),
    finalizers: list('Cleanup steps that must finish before the object is deleted.', {
      type: 'string',
    }),
    ownerReferences: list('Objects whose removal removes this one.', anything('An owner.')),
    uid: text('The identity of the object.'),
    resourceVersion: text('Changes with each write.'),
    generation: whole('Increases when the spec changes, but not when the status does.'),
    creationTimestamp: text('When the object was created.'),
    deletionTimestamp: text('When the deletion of the object began.'),
    generateName: text('A prefix for a name that the server completes.'),
    managedFields: list(
      'The managers that own each field.',
      anything('The fields that one manager owns.'),
    ),
  }),
  Container: container,
  PodSpec: podSpec,
  PodTemplate: fields('A template for pods.', {
    metadata: shared('Labels and annotations of the pods.', 'ObjectMeta'),
    spec: shared('What the pods run.', 'PodSpec'),
  }),
};

const data = map('The content, by key.');

export const BUILTIN_SCHEMAS: Fields = {
  ConfigMap: fields('Configuration as key-value pairs.', {
    data,
    binaryData: map('Binary content, in base64.'),
    immutable: flag('Whether the content may no longer change.'),
  }),
  CustomResourceDefinition: fields('Adds a kind to this server.', {
    spec: anything('Names, scope and versions of the kind.'),
    status: anything('Whether the kind is served.'),
  }),
  Endpoints: fields('Addresses behind a service.', {
    subsets: list('Addresses with their ports.', anything('Addresses that share ports.')),
  }),
  EndpointSlice: fields('A part of the addresses behind a service.', {
    addressType: text('IPv4, IPv6 or FQDN.'),
    endpoints: list('The addresses.', anything('An address and its conditions.')),
    ports: list('The ports.', anything('A port.')),
  }),
  Event: fields('Something that happened to an object.', {
    type: text('Normal or Warning.'),
    reason: text('A short, machine-readable reason.'),
    message: text('What happened.'),
    involvedObject: anything('The object.'),
  }),
  Lease: fields('A lock that one holder has for a limited time.', {
    spec: fields('The lease.', {
      holderIdentity: text('Who holds it.'),
      leaseDurationSeconds: whole('How long the lease is valid without renewal.'),
      renewTime: text('When it was last renewed.'),
      leaseTransitions: whole('How often the holder changed.'),
    }),
  }),
  Namespace: fields('A scope for the names of objects.', {
    spec: anything('Finalizers.'),
    status: anything('Phase.'),
  }),
  Node: fields('A machine that runs pods.', {
    spec: anything('The desired state.'),
    status: anything('The observed state.'),
  }),
  PersistentVolume: fields('A volume. This server stores it, but mounts only its own folders.', {
    spec: anything('Size, location and reclaim policy.'),
    status: anything('Whether a PVC is bound.'),
  }),
  PersistentVolumeClaim: fields('A request for a volume.', {
    spec: anything('Size, access modes and storage class.'),
    status: anything('Whether a volume is bound, and how large it is.'),
  }),
  Pod: fields('Containers that run together on one machine.', {
    spec: shared('What the pod runs.', 'PodSpec'),
    status: anything('Phase, addresses, state of the containers.'),
  }),
  PodDisruptionBudget: fields('Limits how many pods may be unavailable at a time.', {
    spec: anything('The selector and the bounds.'),
    status: anything('How many pods may be evicted now.'),
  }),
  ResourceQuota: fields('Limits what a namespace may use.', {
    spec: anything('The limits. This server enforces only pods and count/pods.'),
    status: anything('Not reported by this server.'),
  }),
  Secret: fields('Sensitive data, such as passwords.', {
    data: map('The content in base64, by key.'),
    stringData: map('The content as plain strings; write-only.'),
    type: text('What kind of secret it is.'),
  }),
  Service: fields('A stable network name for a set of pods.', {
    spec: fields('The pod selector and the ports.', {
      selector: map('Labels of the pods.'),
      ports: list('The ports.', anything('A port.')),
      type: text('ClusterIP, NodePort or LoadBalancer.'),
      clusterIP: text('None on this server.'),
      publishNotReadyAddresses: flag('Whether pods that are not ready count.'),
    }),
    status: anything('State of a load balancer.'),
  }),
  ServiceAccount: fields('An identity for pods.', {
    automountServiceAccountToken: flag('Whether pods get a token.'),
  }),
  StatefulSet: fields('Pods with stable names and volumes.', {
    spec: fields('The desired state.', {
      replicas: whole('The desired number of pods.'),
      serviceName: text('The headless service that names the pods.'),
      selector: anything('Labels of the pods.'),
      template: shared('The pods.', 'PodTemplate'),
      podManagementPolicy: text('OrderedReady or Parallel.'),
      updateStrategy: anything('RollingUpdate or OnDelete.'),
      persistentVolumeClaimRetentionPolicy: anything('When PVCs are deleted.'),
      volumeClaimTemplates: list('The PVCs that each pod gets.', anything('A PVC template.')),
    }),
    status: anything('How many pods exist and are ready.'),
  }),
};
