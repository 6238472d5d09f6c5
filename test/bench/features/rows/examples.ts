/** The two rows that measure the examples instead of the suite's own application. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import {
  childrenOf,
  environmentOf,
  processesIn,
  unreclaimableBytes,
} from '../../../support/processes.ts';
import { runLoad } from '../../application/shop-load.ts';
import { atMost } from '../../comparison.ts';
import { HTTP_CALLERS } from '../../http-load.ts';
import { Session } from '../../session.ts';
import { type Shop, startRedisShop, startTonearmShop } from '../../targets/shops.ts';
import type { Measure, Row, Sample } from '../row.ts';

/** The first instance of a replica set leads it. */
const LEADER = 'employees-storage-1-0';
/** wrk takes whole seconds, and has no warm-up of its own. */
const WRK_SECONDS = 1;
const WRK_WARM_UP_SECONDS = 4;

const leaderMemory: Measure = async (systems) => {
  const up = await systems.example();
  await delay(1000 * systems.plan.restSeconds);
  const launcher = processesIn(up.folder).find(
    (pid) => environmentOf(pid)['TONEARM_INSTANCE_NAME'] === LEADER && childrenOf(pid).length > 0,
  );
  assert.ok(launcher !== undefined, `${LEADER} is not running.`);
  return [{ memoryBytes: unreclaimableBytes(launcher) }];
};

const nodeMemory: Measure = async (_systems, resources) => {
  const node = resources.use(
    spawn(process.execPath, ['-e', 'console.log(); process.stdin.resume()']),
  );
  await once(node.stdout, 'data');
  return [{ memoryBytes: unreclaimableBytes(node.pid ?? 0) }];
};

/** Each shop has a session of its own, so that it stops before the next row. */
function shopReads(start: (session: Session) => Promise<Shop>): Measure {
  return async ({ session, plan: { customers, rounds, warmUpRounds } }, resources) => {
    const shop = await start(
      resources.use(await Session.start({ ...session.options, rows: customers })),
    );
    const reads = { via: 'http', call: 'read', callers: HTTP_CALLERS, customers, seed: 1 } as const;
    if (warmUpRounds > 0) await runLoad(shop, '', { ...reads, seconds: WRK_WARM_UP_SECONDS });
    const samples: Sample[] = [];
    while (samples.length < rounds) {
      const { opsPerSecond, cpuMicros, cpuMicrosOf } = await runLoad(shop, '', {
        ...reads,
        seconds: WRK_SECONDS,
      });
      const router = cpuMicrosOf['HTTP/router'] ?? 0;
      samples.push({ perSecond: opsPerSecond, router, storage: cpuMicros - router });
    }
    return samples;
  };
}

export const exampleRows: readonly Row[] = [
  {
    name: 'idle-leader-memory',
    about: 'anonymous memory of an idle leader and its launcher under `npm start`',
    measure: leaderMemory,
    baseline: { name: 'an idle Node', measure: nodeMemory },
    compares: 'memoryBytes',
    goal: atMost(100 * 1024 ** 2, 'ours'),
  },
  {
    name: 'shop-http-read',
    about: "the rate of the shop's reads of ten orders over HTTP",
    measure: shopReads(startTonearmShop),
    baseline: { name: 'Redis', needs: 'redis', measure: shopReads(startRedisShop) },
    compares: 'perSecond',
    goal: { bound: 'at-least', value: 1, of: 'ratio' },
  },
];
