/** Evaluates cron expressions. The library loads on first use, so that an application without them does not pay for it. */
import { createRequire } from 'node:module';
import type * as Croner from 'croner';

const require = createRequire(import.meta.url);

/** The last result for each schedule, because every pass of the job runner asks again. */
const known = new Map<string, { readonly afterMs: number; readonly nextMs: number }>();

/** Returns the first matching time after `afterMs`, or undefined if there is none. Throws for an invalid expression or zone. */
export function nextCronTime(cron: string, timezone: string, afterMs: number): number | undefined {
  const key = `${cron} ${timezone}`;
  const last = known.get(key);
  if (last !== undefined && last.afterMs <= afterMs && afterMs < last.nextMs) return last.nextMs;
  const { Cron } = require('croner') as typeof Croner;
  const nextMs = new Cron(cron, { timezone }).nextRun(new Date(afterMs))?.getTime();
  if (nextMs !== undefined) known.set(key, { afterMs, nextMs });
  return nextMs;
}
