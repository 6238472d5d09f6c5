import type { Clock } from '../foundation/clock.ts';
import { ClusterError } from '../foundation/errors.ts';
import { within } from '../foundation/within.ts';

/** Clients give up at some time, and would not know that the change is committed. */
export const APPLIED_LIMIT_MS = 30_000;

export interface Applying {
  readonly clock: Clock;
  readonly config: { applied(): Promise<void> };
  /** `late`: which role everything waits for. */
  readonly roles: { readonly late: string | undefined };
}

/** Waits until this instance has applied the config that is committed; rejects with PARTLY_DONE when that takes long. */
export async function appliedHere({ clock, config, roles }: Applying): Promise<void> {
  if (await within(clock, APPLIED_LIMIT_MS, config.applied())) return;
  throw new ClusterError('PARTLY_DONE', {
    message:
      `The change is committed, but this instance has not applied it yet. ${roles.late ?? ''}`.trimEnd(),
  });
}
