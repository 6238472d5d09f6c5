/** Keeping a ranked sum for each owner: with a declared total, by hand, and in a sorted set of Redis. */
import assert from 'node:assert/strict';
import { freePorts } from '../../../../runtime/src/testing/free-ports.ts';
import { atMost } from '../../comparison.ts';
import { Session } from '../../session.ts';
import { Redis } from '../../targets/redis.ts';
import { connectRedis } from '../../targets/shop-redis.ts';
import { type Effect, surveyOf } from '../effect.ts';
import { measureLoop } from '../measure.ts';
import { aDraft, writing } from '../operations.ts';
import type { Measure, Row } from '../row.ts';
import { inClient } from '../transports.ts';

const STORAGE = ['storage'] as const;
const addsTo = (space: string): Effect => ({ kind: 'adds', space, field: 'points' });
const aScore = (at: number) => ({ owner: aDraft(at).owner, n: at, points: 1 });

const withTotal = inClient(writing('score', aScore, { effect: addsTo('score.owners') }));

const inSortedSet: Measure = async (systems, resources) => {
  const session = resources.use(await Session.start(systems.session.options));
  const [port = 0] = await freePorts(1);
  const redis = new Redis({ name: 'Redis', port, folder: session.newFolder(), appendFile: 'no' });
  assert.ok(await session.open(redis), 'Redis has not started.');
  const connection = connectRedis(port);
  resources.defer(() => connection.disconnect());
  const survey = async () => {
    const pairs = await connection.eval(
      "return redis.call('zrange', KEYS[1], 0, -1, 'withscores')",
      1,
      'owners',
    );
    const rows = (pairs as string[]).flatMap((points, at) => (at % 2 === 1 ? { points } : []));
    return surveyOf(rows, 'points');
  };
  return measureLoop(systems, {
    server: { pids: { storage: [redis.pid] }, survey },
    via: connection,
    operation: {
      effect: addsTo('owners'),
      run: async (via, at) => Number(await via.zincrby('owners', 1, aScore(at).owner)) > 0,
    },
  });
};

export const totalRows: readonly Row[] = [
  {
    name: 'fn-insert-upsert',
    about: 'an insert, and an upsert that keeps an indexed sum by hand',
    measure: inClient(writing('scoreByHand', aScore, { effect: addsTo('score_sum') })),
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
    baseline: { name: 'Redis', needs: 'redis', measure: inSortedSet },
  },
];
