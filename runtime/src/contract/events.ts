/** The event timeline and audit log, as `GET /admin/events` returns it. */
import { z } from 'zod';

export const clusterEventSchema = z.object({
  /** The same on every instance. */
  id: z.string().min(1).max(200),
  /** ISO 8601, UTC. */
  time: z.string().max(40),
  /** `category.what`, such as `leader.changed`. The category `admin` is the audit log. */
  kind: z.string().max(100),
  level: z.enum(['info', 'warning']),
  /** A user, a token, a role or `operator`; `system` if the cluster acted by itself. */
  actor: z.string().max(200),
  /** Name of the instance where it happened; empty for a change of the whole cluster. */
  instance: z.string().max(300),
  message: z.string().max(2000),
  details: z.record(z.string(), z.union([z.string(), z.number(), z.boolean()])),
});
export type ClusterEvent = z.infer<typeof clusterEventSchema>;

export const eventPageSchema = z.object({
  /** Newest first. */
  events: z.array(clusterEventSchema),
  /** Pass it as `before` for the next page; null on the last one. */
  next: z.string().nullable(),
});
export type EventPage = z.infer<typeof eventPageSchema>;
