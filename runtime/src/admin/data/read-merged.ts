/** Reads a page of a sharded space without crud, by merging a page from the leader of each replica set. */
import type { Leaders } from '../../failover/ask-leader.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { coversAll } from '../../storage/core/buckets/bucket-cover.ts';
import type { FoundRows } from '../peer-methods.ts';
import { requireAll } from './ask-sets.ts';
import { mergePages } from './core/merge-pages.ts';
import { explainScan, planScan } from './core/plan-scan.ts';
import { scansOf } from './scan-sets.ts';
import type { Page, PageRequest, SpaceHolders, SpaceReading } from './space-holders.ts';

export interface MergeOptions {
  readonly leaders: Leaders;
  readonly clock: Clock;
}

/** For how long a read is repeated while it meets moving buckets. */
const PATIENCE_MS = 3000;
const RETRY_MS = 50;
const NOT_WHOLE =
  'Some buckets were moving, or had no owner, so their rows may be missing or repeated.';

/** `bucketCount` is how many buckets the holders must have together, if that is known. */
export function readMerged(
  { leaders, clock }: MergeOptions,
  { holders, failures: silent, allowPartial }: SpaceHolders,
  bucketCount: number | undefined,
): SpaceReading {
  const { definition, scan } = scansOf(leaders, holders);

  async function attempt(request: PageRequest): Promise<Page> {
    const plan = planScan(definition, request.conditions);
    // One extra row shows whether there is another page.
    const asked = { ...request, limit: request.limit + 1 };
    const answers = await Promise.all(holders.map((holder) => scan(holder, plan, asked)));
    const pages = answers.filter((one) => 'rows' in one);
    const failures = [...answers.filter((one) => 'error' in one), ...silent];
    if (!allowPartial || pages.length === 0) requireAll(failures);
    return {
      ...mergePages(plan, pages, request.limit),
      plan: explainScan(definition, plan, 'all replica sets are queried'),
      failures,
      ...(failures.length === 0 && !isWhole(pages, bucketCount) && { warning: NOT_WHOLE }),
    };
  }

  async function read(request: PageRequest): Promise<Page> {
    const endMs = clock.monotonicMs() + PATIENCE_MS;
    let page = await attempt(request);
    while (page.warning !== undefined && clock.monotonicMs() < endMs) {
      await clock.sleep(RETRY_MS);
      page = await attempt(request);
    }
    if (page.warning === undefined || allowPartial) return page;
    const message = `${page.warning} Try again, or set "allowPartial".`;
    throw new ClusterError('BUCKET_MOVING', { message });
  }

  return { definition, read };
}

function isWhole(pages: readonly FoundRows[], bucketCount: number | undefined): boolean {
  if (pages.some(({ cover }) => cover === null)) return false;
  const covers = pages.flatMap(({ cover }) => cover ?? []);
  const isKnown = bucketCount !== undefined && covers.length === pages.length;
  return !isKnown || coversAll(covers, bucketCount);
}
