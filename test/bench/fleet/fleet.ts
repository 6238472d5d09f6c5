/** Measures the operator's resource use on a real API server, with many replica sets of three simulated pods each. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { RESOURCES } from '../../../operator/src/api/resources.ts';
import type { Cluster } from '../../../operator/src/api/v1alpha1/cluster.ts';
import type { Intent } from '../../../operator/src/ports/kube.ts';
import {
  atMost,
  buildComparison,
  type Comparison,
  type SuiteResult,
  type Unit,
} from '../comparison.ts';
import type { Session } from '../session.ts';
import { cpuSecondsOf, ServerProcess } from '../targets/server-process.ts';
import { type ApiServer, startApiServer } from './api-server.ts';
import { SimulatedPods } from './simulated-pods.ts';

interface Fleet {
  readonly clusters: number;
  readonly setsEach: number;
}

type Figures = Readonly<Record<keyof typeof MEASURES, number>>;

const OPERATOR = path.resolve(import.meta.dirname, '../../../operator/src/main.ts');
const REPLICAS = 3;
/** The idle measurement is long enough for the operator to poll the largest cluster twice. */
const IDLE_SECONDS = 60;
const CREATE_LIMIT_MS = 900_000;
const MEASURES = {
  created: ['from apply until ready', 'seconds', null],
  createCpu: ['CPU until ready', 'cpu-seconds', null],
  restarted: ['from a restart until steady', 'seconds', atMost(60, 'ours')],
  peak: ['peak memory', 'bytes', atMost(256 * 1024 ** 2, 'ours')],
  idleCpu: ['idle CPU, of one core', 'percent', null],
  idleWrites: ['idle writes, without its lease', 'per-second', atMost(0, 'ours')],
} as const satisfies Record<string, readonly [string, Unit, unknown]>;

/**
 * Runs one measurement for each count of replica sets in `sizes`, in two layouts: split into clusters of ten, and as
 * one cluster. Within a layout, the results for `sizes[0]` are the baseline for the other counts.
 */
export async function runFleet(session: Session): Promise<SuiteResult> {
  const { sizes, only } = session.options;
  const shapes = {
    'clusters of ten': (sets: number) => ({ clusters: Math.ceil(sets / 10), setsEach: 10 }),
    'one cluster': (sets: number) => ({ clusters: 1, setsEach: sets }),
  };
  const comparisons: Comparison[] = [];
  for (const [shape, fleetOf] of Object.entries(shapes)) {
    if (only.length > 0 && !only.some((part) => shape.includes(part))) continue;
    let first: Figures | undefined;
    for (const sets of sizes) {
      session.say(`${sets} replica sets in ${shape}`);
      const figures = await measure(session, fleetOf(sets));
      session.say(JSON.stringify(figures));
      comparisons.push(...compare(`${sets} sets, ${shape}`, figures, [`${sizes[0]} sets`, first]));
      first ??= figures;
    }
  }
  return { comparisons, samples: undefined };
}

function compare(
  name: string,
  figures: Figures,
  [against, peer]: readonly [string, Figures | undefined],
): readonly Comparison[] {
  return (Object.keys(MEASURES) as (keyof Figures)[]).map((key) => {
    const [title, unit, goal] = MEASURES[key];
    const rounds = { ours: [figures[key]], theirs: peer?.[key] ? [peer[key]] : [] };
    const described = { id: `${name}: ${key}`, title: `${name}: ${title}`, against };
    return buildComparison({ ...described, unit, goal, ...rounds });
  });
}

async function measure(session: Session, fleet: Fleet): Promise<Figures> {
  await using running = new AsyncDisposableStack();
  const api = await startApiServer(session, running);
  const pods = running.use(new SimulatedPods(api.kube));
  const startOperator = (): ServerProcess =>
    running.adopt(spawnOperator(session, api), (started) => started.end('SIGKILL'));
  const names = Array.from({ length: fleet.clusters }, (_, index) => `c${index}`);
  const untilReady = (operator: ServerProcess): Promise<number> =>
    secondsUntilReady(session, api, () => {
      for (const each of [operator, pods]) each.assertRunning();
    });
  const first = startOperator();
  for (const name of names) await api.kube.create(RESOURCES.clusters, clusterOf(name, fleet));
  const created = await untilReady(first);
  const createCpu = cpuSecondsOf(first.pid);
  const firstPeak = peakBytesOf(first.pid);
  await first.end('SIGTERM');
  // The Clusters are already ready, so their status would not show when the restarted operator has reconciled them.
  // A harmless edit raises each one's generation, and the wait below lasts until `observedGeneration` has caught up.
  const patch = { kind: 'merge', body: { spec: { rollout: { paused: true } } } } as const;
  for (const name of names) {
    const change = { patch, options: { fieldManager: 'bench' } };
    await api.kube.patch(RESOURCES.clusters, { namespace: 'default', name }, change);
  }
  const second = startOperator();
  const restarted = await untilReady(second);
  await delay(5000);
  const before = { cpu: cpuSecondsOf(second.pid), writes: writesIn(api.auditLog) };
  await delay(IDLE_SECONDS * 1000);
  return {
    ...{ created, createCpu, restarted },
    peak: Math.max(firstPeak, peakBytesOf(second.pid)),
    idleCpu: (100 * (cpuSecondsOf(second.pid) - before.cpu)) / IDLE_SECONDS,
    idleWrites: (writesIn(api.auditLog) - before.writes) / IDLE_SECONDS,
  };
}

function spawnOperator(session: Session, { environment }: ApiServer): ServerProcess {
  const folder = session.newFolder();
  return ServerProcess.start({
    file: process.execPath,
    arguments: [
      ...['--conditions=source', OPERATOR, '--http-host=127.0.0.1', '--http-port=0'],
      // The URL is passed only to the simulated instances, which never connect to it.
      ...['--default-state-provider=stateboard', '--stateboard-url=http://127.0.0.1:1'],
    ],
    environment: { ...process.env, ...environment },
    folder,
    logFile: path.join(folder, 'operator.log'),
  });
}

function clusterOf(name: string, { setsEach }: Fleet): Intent {
  const router = { name: 'router', count: 1, roles: ['failover-coordinator', 'app.roles.api'] };
  const storage = { name: 'storage', count: setsEach - 1, roles: ['app.roles.storage'] };
  return {
    apiVersion: 'tonearm.dev/v1alpha1',
    kind: 'Cluster',
    metadata: { name, namespace: 'default' },
    spec: {
      image: 'localhost/simulated',
      replicaSets: [router, { ...storage, volume: { size: '1Gi' } }].map((template) => ({
        ...template,
        initialReplicas: REPLICAS,
      })),
    },
  };
}

async function secondsUntilReady(
  session: Session,
  { kube }: ApiServer,
  assertRunning: () => void,
): Promise<number> {
  const startMs = performance.now();
  for (let look = 1; performance.now() - startMs < CREATE_LIMIT_MS; look++) {
    await delay(1000);
    assertRunning();
    const waiting = (await kube.list(RESOURCES.clusters, {})).items.flatMap(explainWait);
    if (waiting.length === 0) return (performance.now() - startMs) / 1000;
    if (look % 15 === 0) session.say(`waiting for ${waiting.length} clusters: ${waiting[0]}`);
  }
  throw new Error(`the clusters were not ready within ${CREATE_LIMIT_MS / 1000} s`);
}

function explainWait({ metadata, status }: Cluster): readonly string[] {
  if (status === undefined || status.observedGeneration !== metadata.generation) return ['unseen'];
  for (const wanted of ['Ready', 'UpToDate']) {
    const condition = status.conditions?.find(({ type }) => type === wanted);
    if (condition?.status !== 'True') return [condition?.message.slice(0, 200) ?? wanted];
  }
  return status.readyInstances === status.instances ? [] : ['some pods are not ready'];
}

function peakBytesOf(pid: number): number {
  return Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) * 1024;
}

function writesIn(auditLog: string): number {
  return readFileSync(auditLog, 'utf8')
    .split('\n')
    .filter((line) => /"verb":"(create|update|patch|delete)"/.test(line))
    .filter((line) => !line.includes('"resource":"leases"')).length;
}
