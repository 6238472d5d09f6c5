/** Retries or deletes the jobs of a name in one state. It finds them before it asks, and then changes only those. */
import type { ChangedJobs, JobState } from '@tonearm/runtime/internal/contract';
import { request } from '../../api/client.ts';
import { ask, inform } from '../../components/ask.tsx';
import { count, plural } from '../../format.ts';
import { notify } from '../../shell/toasts.tsx';

export interface Selection {
  readonly name: string;
  readonly state: JobState;
  /** The number of such jobs at the last refresh. */
  readonly total: number;
}

type Send = (more: object) => Promise<ChangedJobs>;

export async function askToChangeAll(
  action: 'retry' | 'cancel',
  { name, state, total }: Selection,
): Promise<void> {
  const isRetry = action === 'retry';
  const verb = isRetry ? 'Retry' : 'Delete';
  const send: Send = (more) =>
    request('POST', `jobs/${action}`, { name, ...(!isRetry && { state }), ...more });
  const { pages, found, compensated } = await findJobs(send, total);
  const left = compensated > 0 && ` ${plural(compensated, 'compensated job')} cannot run again.`;
  if (found === 0) {
    inform(`There is nothing to ${verb.toLowerCase()}`, <p>{left || `No job is ${state} now.`}</p>);
    return;
  }
  const sums = { changed: 0, skipped: 0 };
  ask({
    title: `${verb} all ${state} ${name} jobs?`,
    action: verb,
    isDangerous: !isRetry,
    onSubmit: async () => {
      // After a failure, the next submit goes on with the page that failed.
      for (; pages.length > 0; pages.shift()) {
        const { changed, skipped } = await send({ ids: pages[0] });
        sums.changed += changed;
        sums.skipped += skipped;
      }
      const done = `${isRetry ? 'Retried' : 'Deleted'} ${plural(sums.changed, 'job')}`;
      if (sums.skipped === 0) notify(done);
      else notify(`${done}, and left ${count(sums.skipped)} that had started or changed`, 'warn');
    },
    children: (
      <p>
        This applies to {plural(found, 'job')}, and to none that arrives later.{' '}
        {isRetry ? 'Each gets all its attempts again.' : 'A deleted job never runs.'}
        {left}
      </p>
    ),
  });
}

/** Collects pages of IDs. It stops after `total` jobs, because it would otherwise never end while new jobs arrive. */
async function findJobs(
  send: Send,
  total: number,
): Promise<{ pages: (readonly string[])[]; found: number; compensated: number }> {
  const pages: (readonly string[])[] = [];
  let [found, compensated] = [0, 0];
  let after: string | undefined;
  do {
    const { ids = [], skipped, next } = await send({ dryRun: true, after });
    if (ids.length > 0) pages.push(ids);
    found += ids.length;
    compensated += skipped;
    after = next ?? undefined;
  } while (after !== undefined && found + compensated < total);
  return { pages, found, compensated };
}
