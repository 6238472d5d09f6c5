/** Evaluates cron expressions. The library loads on first use, so that an application without them does not pay for it. */
import { createRequire } from 'node:module';
import type * as Croner from 'croner';

const require = createRequire(import.meta.url);

/** Returns the first matching time after `afterMs`, or undefined if there is none. Throws for an invalid expression or zone. */
export function nextCronTime(cron: string, timezone: string, afterMs: number): number | undefined {
  const { Cron } = require('croner') as typeof Croner;
  return new Cron(cron, { timezone }).nextRun(new Date(afterMs))?.getTime();
}
