/** What the operator tells instances about their Cluster resource. Most of it is for the Web UI. */
import { z } from 'zod';
import { clusterEventSchema } from './events.ts';

export const operatorStatusSchema = z.object({
  namespace: z.string(),
  cluster: z.string(),
  instances: z.int(),
  /** Maps each ReplicaSet's name to the entry of the Cluster's `spec.replicaSets` from which it was created, if any. */
  templates: z.record(
    z.string(),
    z.object({
      name: z.string(),
      index: z.int(),
      /** How many replica sets the entry should have, including those that autoscaling has added. */
      count: z.int().optional(),
      maxCount: z.int().optional(),
      /** Present if the entry enforces the number of members, so that `kubectl scale` would be reverted. */
      replicas: z.int().optional(),
    }),
  ),
  /** Under `tonearm up`, the file that points kubectl at the embedded API. */
  kubeconfig: z.string().optional(),
  /** The ReplicaSets that declare a failover priority. */
  prioritized: z.array(z.string()).optional(),
  /** The names of the pods that run each image. */
  images: z.record(z.string(), z.array(z.string())).optional(),
  /** The IP address of each pod, by the host name that its instance advertises, and those of etcd. */
  addresses: z.record(z.string(), z.union([z.ipv4(), z.ipv6()])).optional(),
  /** Events about recent rolling updates. The instance that receives them adds them to the cluster's event timeline. */
  events: z.array(clusterEventSchema).optional(),
  rollout: z
    .object({
      revision: z.string(),
      outdatedInstances: z.int(),
      replicaSet: z.string().optional(),
      replicaSets: z.array(z.string()).optional(),
      waitingFor: z.object({ pod: z.string() }).optional(),
      rolledBack: z.object({ message: z.string() }).optional(),
    })
    .optional(),
  conditions: z.array(
    z.object({ type: z.string(), status: z.string(), reason: z.string(), message: z.string() }),
  ),
});
export type OperatorStatus = z.infer<typeof operatorStatusSchema>;
