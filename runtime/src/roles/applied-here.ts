import { within } from '../foundation/async/within.ts';
import type { Clock } from '../foundation/clock.ts';
import { ClusterError } from '../foundation/errors.ts';

/**
 * How long a request waits for this instance to apply a committed config. After that, the request responds that the
 * change is committed but not applied yet. Without a limit, the client could time out and never learn of the commit.
 */
export const APPLIED_LIMIT_MS = 30_000;

export interface Applying {
  readonly clock: Clock;
  readonly config: { applied(): Promise<void> };
  /** The running roles. `late` is a message that names a role whose slow callback is blocking the instance, if any. */
  readonly roles: { readonly late: string | undefined };
}

/** Waits until this instance has applied the committed config. Rejects with PARTLY_DONE if that takes too long. */
export async function appliedHere({ clock, config, roles }: Applying): Promise<void> {
  if (await within(clock, APPLIED_LIMIT_MS, config.applied())) return;
  throw new ClusterError('PARTLY_DONE', {
    message:
      `The change is committed, but this instance has not applied it yet. ${roles.late ?? ''}`.trimEnd(),
  });
}
