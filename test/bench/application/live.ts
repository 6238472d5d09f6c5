/** Measures what idle watches cost a router, and how soon a write reaches a watcher, on two replica sets of two instances. */
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { type ClientRole, connect } from '@tonearm/runtime/client';
import type { gauges } from '../../integration/fixtures/evolving/gauges.ts';
import { LocalCluster } from '../../support/clusters/local-cluster.ts';
import { COOKIE } from '../../support/clusters/local-instance.ts';
import { buildComparison, type SuiteResult, type Unit } from '../comparison.ts';
import type { Session } from '../session.ts';
import { median } from '../statistics.ts';
import { cpuSecondsOf, residentBytesOf } from '../targets/server-process.ts';

type Api = ClientRole<typeof gauges>;

const IDLE_SECONDS = 30;
const WRITES = 200;

export async function runLive(session: Session): Promise<SuiteResult> {
  const { resources, options } = session;
  const cluster = resources.use(
    await LocalCluster.start({
      provider: 'stateboard',
      storages: [2, 2],
      bucketCount: 30_000,
      application: path.join(import.meta.dirname, '../targets/live-application.ts'),
    }),
  );
  await Promise.all([cluster.settled(0), cluster.settled(1)]);
  const addresses = `127.0.0.1:${cluster.router.port}`;
  const client = resources.use(await connect({ addresses, password: COOKIE }));
  const api = client.role<typeof gauges>('gauges');
  const pid = cluster.router.dataPid;
  for (let id = 0; id < options.rows; id++) await api.raise({ id, fails: false });

  session.say('an idle router');
  const without = await idle(pid);
  session.say(`${options.rows} idle watches`);
  const watches = Array.from({ length: options.rows }, (_, id) =>
    api.read.watch(id)[Symbol.asyncIterator](),
  );
  await Promise.all(watches.map((watch) => watch.next()));
  const watched = await idle(pid);

  const delays: Record<'watched' | 'asked', number>[] = [];
  for (let round = 0; round < options.rounds; round++) delays.push(await timeWrites(api, watches));
  const row = (title: string, unit: Unit, against: string, figures: [number[], number[]]) => {
    const [ours, theirs] = figures;
    return buildComparison({ id: title, title, against, unit, goal: null, ours, theirs });
  };
  return {
    comparisons: [
      row('from a write to its watcher', 'ms', 'a write and a query', [
        delays.map((one) => one.watched),
        delays.map((one) => one.asked),
      ]),
      row('memory of the router', 'bytes', 'no watches', [[watched.bytes], [without.bytes]]),
      row('CPU of the router', 'percent', 'no watches', [[watched.percent], [without.percent]]),
    ],
    samples: { without, watched, delays },
  };
}

async function idle(pid: number): Promise<{ readonly bytes: number; readonly percent: number }> {
  await delay(5000);
  const before = cpuSecondsOf(pid);
  await delay(1000 * IDLE_SECONDS);
  const percent = (100 * (cpuSecondsOf(pid) - before)) / IDLE_SECONDS;
  return { bytes: residentBytesOf(pid), percent };
}

/** Both times begin when the write is sent. The writes follow each other without a pause, on different keys. */
async function timeWrites(
  api: Api,
  watches: readonly AsyncIterator<unknown>[],
): Promise<Record<'watched' | 'asked', number>> {
  const times = { watched: [] as number[], asked: [] as number[] };
  for (const [id, watch] of watches.slice(0, WRITES).entries()) {
    const sentMs = performance.now();
    const note = (list: number[]) => () => list.push(performance.now() - sentMs);
    const asked = api.raise({ id, fails: false }).then(() => api.read(id));
    await Promise.all([watch.next().then(note(times.watched)), asked.then(note(times.asked))]);
  }
  return { watched: median(times.watched), asked: median(times.asked) };
}
