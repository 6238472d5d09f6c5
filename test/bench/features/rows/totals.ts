/** Keeping a ranked sum for each owner: with a declared total, by hand, and in a sorted set of Redis. */
import { atMost } from '../../comparison.ts';
import type { Effect } from '../effect.ts';
import { aDraft, writing } from '../operations.ts';
import type { Row } from '../row.ts';
import { inClient, redis } from '../transports.ts';

const STORAGE = ['storage'] as const;
const addsTo = (space: string): Effect => ({ kind: 'adds', space, field: 'points' });
const anAward = (at: number) => ({ owner: aDraft(at).owner, n: at, points: 1 });

const withTotal = inClient(writing('award', anAward, { effect: addsTo('award.owners') }));

const inSortedSet = redis({
  run: async (connection, at) =>
    Number(await connection.zincrby('owners', 1, anAward(at).owner)) > 0,
});

export const totalRows: readonly Row[] = [
  {
    name: 'fn-insert-upsert',
    about: 'an insert, and an upsert that keeps an indexed sum by hand',
    measure: inClient(writing('awardByHand', anAward, { effect: addsTo('award_sum') })),
    baseline: 'fn-insert',
    compares: STORAGE,
  },
  {
    name: 'fn-insert-total',
    about: 'an insert into a space with such a sum as its total',
    measure: withTotal,
    baseline: 'fn-insert-upsert',
    compares: STORAGE,
    goal: atMost(1),
  },
  {
    name: 'fn-insert-total-redis',
    about: 'the same, beside a ZINCRBY, which stores no row',
    measure: withTotal,
    baseline: inSortedSet,
  },
];
