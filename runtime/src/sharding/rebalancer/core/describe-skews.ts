/** Says why a replica set stays far over its share, and what can be done about it. */
import type { Measure, Skew } from '../../../contract/sharding.ts';
import type { Excess } from './placement/choose-moves.ts';

const NOUNS: Record<Measure, string> = {
  memory: 'the rows in memory',
  disk: 'the rows on disk',
  load: 'the run time',
};

export function describeSkew({ uuid, measure, over, why, largest }: Excess, name: string): Skew {
  const [adjective, list] = measure === 'load' ? ['busy', 'busiest'] : ['large', 'largest'];
  const reasons: Record<Excess['why'], string> = {
    bucket: `Its bucket ${largest.id} has ${Math.round(100 * largest.part)}% of the total, which is too ${adjective} for any replica set. "tonearm top" lists the ${list} keys. Split the key, or raise the limits of its replica set.`,
    pinned: 'Its pinned buckets are more than its share. "tonearm rebalance unpin" lets them move.',
    brief: 'Buckets move if this lasts for three minutes.',
    stuck:
      'The other replica sets lack the room or the in-sync members for its buckets, or would end up as uneven.',
  };
  return {
    uuid,
    measure,
    bucketId: why === 'bucket' ? largest.id : null,
    message: `${name} is ${Math.round(100 * over)}% over its share of ${NOUNS[measure]}. ${reasons[why]}`,
  };
}
