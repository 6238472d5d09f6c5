/** Counts the jobs that concern a key on every replica set, and names the sets whose counts cannot be relied on. */
import type { OtherJobs } from '../../contract/admin/keys.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { PeerReply } from '../../net/peer-method.ts';
import { PeerError } from '../../net/peers.ts';
import { coversAll } from '../../storage/core/buckets/bucket-cover.ts';
import { type JobCount, totalsOf } from './core/key-jobs.ts';
import type { keyMethods } from './peer-methods.ts';

type Reply = PeerReply<typeof keyMethods.jobs>;

interface Storage {
  readonly uuid: string;
  readonly group: string;
}

export interface JobSearch {
  readonly storages: readonly Storage[];
  readonly bucketCount: (group: string) => number;
  readonly nameOf: (uuid: string) => string;
  readonly ask: (storage: Storage) => Promise<Reply>;
  readonly pause: () => Promise<void>;
}

interface Found {
  readonly counts: readonly JobCount[];
  readonly unsearched: readonly Storage[];
}

/** A search is repeated if a bucket has moved meanwhile, because its jobs may have been counted twice or not at all. */
const TRIES = 3;

/** The outage of an unrelated replica set only leaves a gap, which the result names. */
export async function searchJobs(search: JobSearch): Promise<OtherJobs> {
  const groups = Map.groupBy(search.storages, ({ group }) => group);
  const found = await Promise.all([...groups].map((group) => searchGroup(...group, search)));
  const counts = found.flatMap((one) => one.counts);
  return {
    deadJobs: totalsOf(counts, { isIncoming: false, isDead: true }),
    incomingJobs: totalsOf(counts, { isIncoming: true, isDead: false }),
    deadIncomingJobs: totalsOf(counts, { isIncoming: true, isDead: true }),
    unsearched: found
      .flatMap((one) => one.unsearched.map(({ uuid }) => search.nameOf(uuid)))
      .sort(),
  };
}

async function searchGroup(
  group: string,
  sets: readonly Storage[],
  { ask, bucketCount, pause }: JobSearch,
): Promise<Found> {
  for (let tries = 1; ; tries++) {
    const asked = await Promise.all(sets.map((set) => ask(set).catch(ignoreOutage)));
    const replies = asked.filter((reply) => reply !== undefined);
    const counts = replies.flatMap((reply) => (Array.isArray(reply) ? reply : reply.counts));
    const unsearched = sets.filter((_, at) => asked[at] === undefined);
    if (unsearched.length > 0 || isComplete(replies, bucketCount(group)))
      return { counts, unsearched };
    if (tries === TRIES) return { counts, unsearched: sets };
    await pause();
  }
}

/** Version 0.6.0 does not say which buckets it has searched. */
function isComplete(replies: readonly Reply[], bucketCount: number): boolean {
  const covered = replies.flatMap((reply) => (Array.isArray(reply) ? [] : reply));
  if (covered.length < replies.length || !covered.some(({ hasJobs }) => hasJobs)) return true;
  return coversAll(
    covered.flatMap(({ cover }) => cover ?? []),
    bucketCount,
  );
}

function ignoreOutage(error: unknown): undefined {
  if (!(error instanceof PeerError || error instanceof ClusterError)) throw error;
}
