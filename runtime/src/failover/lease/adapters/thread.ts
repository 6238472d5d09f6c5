/** The entry point of the thread that renews one lease. The main thread starts it for that lease, and terminates it. */
import { workerData } from 'node:worker_threads';
import { type Clock, systemClock } from '../../../foundation/clock.ts';
import { isRunStarved } from '../../../foundation/guards/watch-words.ts';
import { garbageLimit, shrinkHeap } from '../../../foundation/node/shrink-heap.ts';
import { systemRandom } from '../../../foundation/random.ts';
import { createStateProvider } from '../../../state-provider/adapters/create-state-provider.ts';
import { STARVED_TTLS } from '../../core/lease/renewal-permission.ts';
import type { RenewalTask } from '../lease-renewals.ts';
import { runRenewals } from '../renewal-loop.ts';
import { type ThreadData, ThreadMemory } from './thread-data.ts';

const IDLE_MS_MIN = 300;

const {
  target,
  provider,
  tlsDir,
  addresses = {},
  memory,
  words,
  port,
  clockStartMs,
} = workerData as ThreadData;
const shared = new ThreadMemory(memory);
/** Renewals leave about 1 MiB of garbage a minute, which V8 would keep until the heap has more than doubled. */
const limitGarbage = garbageLimit(4 * 1024 ** 2);
const clock: Clock = {
  monotonicMs: () => clockStartMs + Number(process.hrtime.bigint()) / 1e6,
  wallMs: () => Date.now(),
  sleep: (delayMs, signal) => {
    const slept = systemClock.sleep(delayMs, signal);
    // The collection uses time in which the thread has nothing to do. After a slow renewal, there is too little of that.
    if (delayMs >= IDLE_MS_MIN) limitGarbage();
    return slept;
  },
};

await runRenewals(
  {
    provider: createStateProvider(provider, tlsDir, () => addresses),
    clock,
    random: systemRandom,
    target,
    given: new Promise<RenewalTask>((resolve) => port.once('message', resolve)),
    permittedUntilMs: () =>
      shared.permittedUntilMs + (isRunStarved(words) ? STARVED_TTLS * target.ttlMs : 0),
    acknowledged: () => shared.acknowledged,
    publish: (news) => {
      // The heap is shrunk before the thread reports that it is ready. The main loop renews the lease until that
      // report, so the garbage collection pause delays no renewal.
      if (news.kind === 'ready') shrinkHeap();
      port.postMessage(news);
      shared.countNews();
    },
  },
  new AbortController().signal,
);
