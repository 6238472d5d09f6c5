/** `GET /admin/activity`: the recent load of the cluster, or of one instance. */
import { z } from 'zod';

export const ACTIVITY_STEP_MS = 5000;
/** The number of load measurements (points) that an instance keeps, which covers one hour. */
export const ACTIVITY_POINTS_MAX = 720;

/** The load during one interval. A value is null if nothing was measured. Rates are per second. */
export const activityPointSchema = z.object({
  /** The end of the interval, in milliseconds since 1970. */
  time: z.number(),
  /** Binary protocol requests, including those between instances. */
  binaryRequests: z.number(),
  /** HTTP requests to the application's routes and to crud. */
  httpRequests: z.number(),
  /** Binary protocol errors and HTTP 5xx responses. */
  errors: z.number(),
  httpMeanMs: z.number().nullable(),
  /** The 99th percentile of HTTP latency on the slowest instance, rounded up to the bound of a histogram bucket. */
  httpP99Ms: z.number().nullable(),
  /** The CPU usage of the busiest instance, in percent of one core. */
  cpuPercent: z.number(),
  rowBytes: z.number(),
  residentBytes: z.number(),
  /** The replication lag of the follower that is furthest behind. */
  lagMs: z.number().nullable(),
});
export type ActivityPoint = z.infer<typeof activityPointSchema>;

export const activitySchema = z.object({
  /** The points, oldest first. */
  points: z.array(activityPointSchema),
  /** Names of the instances that did not respond. */
  missing: z.array(z.string()),
});
export type Activity = z.infer<typeof activitySchema>;
