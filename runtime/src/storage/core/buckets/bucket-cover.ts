/**
 * Which buckets an answer was made of, in two numbers: whoever asks all replica sets adds them up, and knows whether it
 * has seen each bucket once. While buckets move, one may be seen twice or not at all: then it asks again.
 */
import { z } from 'zod';

export const bucketCoverSchema = z.object({
  count: z.int().min(0),
  /** Of `bucketMark`, modulo 2^32. */
  sum: z.int().min(0),
});
export type BucketCover = z.infer<typeof bucketCoverSchema>;

/** The answer of a function that was called for all buckets of a replica set. */
export const wholeAnswerSchema = z.object({
  value: z.unknown(),
  /** Null when the buckets were others at its end than at its beginning. */
  cover: bucketCoverSchema.nullable(),
});
export type WholeAnswer = z.infer<typeof wholeAnswerSchema>;

/** 32 bits that are as good as random: two buckets cannot stand for two others but by rare chance. */
export function bucketMark(bucketId: number): number {
  let mark = Math.imul(bucketId ^ (bucketId >>> 16), 0x85ebca6b);
  mark = Math.imul(mark ^ (mark >>> 13), 0xc2b2ae35);
  return (mark ^ (mark >>> 16)) >>> 0;
}

/** Has each of the buckets from 1 to `bucketCount` been seen once? */
export function coversAll(covers: readonly BucketCover[], bucketCount: number): boolean {
  let count = 0;
  let sum = 0;
  for (const cover of covers) {
    count += cover.count;
    sum = (sum + cover.sum) >>> 0;
  }
  return count === bucketCount && sum === wholeSum(bucketCount);
}

const wholeSums = new Map<number, number>();

function wholeSum(bucketCount: number): number {
  const known = wholeSums.get(bucketCount);
  if (known !== undefined) return known;
  let sum = 0;
  for (let bucketId = 1; bucketId <= bucketCount; bucketId++) {
    sum = (sum + bucketMark(bucketId)) >>> 0;
  }
  wholeSums.set(bucketCount, sum);
  return sum;
}
