/** The event timeline and audit log, as `GET /admin/events` returns it. */
import { z } from 'zod';

export const clusterEventSchema = z.object({
  /** The event's ID, which is the same on every instance. */
  id: z.string().min(1).max(200),
  /** ISO 8601, UTC. */
  time: z.string().max(40),
  /** The category and the event, such as `leader.changed`. The category `admin` is the audit log. */
  kind: z.string().max(100),
  level: z.enum(['info', 'warning']),
  /** Who caused the event: a user, an API token, a role, `operator`, or `system` if the cluster acted by itself. */
  actor: z.string().max(200),
  /** The name of the instance where the event happened. It is empty for cluster-wide changes. */
  instance: z.string().max(300),
  message: z.string().max(2000),
  details: z.record(z.string(), z.union([z.string(), z.number(), z.boolean()])),
});
export type ClusterEvent = z.infer<typeof clusterEventSchema>;

export const listedEventSchema = clusterEventSchema.extend({
  target: z
    .string()
    .optional()
    .describe('What an audit entry acted on, as text for people, unless the message says it all.'),
});
export type ListedEvent = z.infer<typeof listedEventSchema>;

export const eventPageSchema = z.object({
  /** The events, newest first. */
  events: z.array(listedEventSchema),
  /** The cursor to pass as `before` for the next page, or null on the last page. */
  next: z.string().nullable(),
});
export type EventPage = z.infer<typeof eventPageSchema>;
