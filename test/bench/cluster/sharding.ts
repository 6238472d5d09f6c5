/**
 * Compares requests through a Tonearm router with direct requests to Tarantool. The two are measured in turn on the
 * same machine. Tonearm runs a router and one storage, which share the CPU with the load generator.
 *
 * The binary port loads call `crud.get` and `crud.insert`. The HTTP loads use the employees example, and are reported
 * as a fraction of Tarantool's own gets and inserts with the same number of callers, each on its own connection. They
 * also report the CPU time of the router and the storage. It is measured in microseconds per request, and shown as
 * seconds per million requests, which is the same number.
 */
import { isOnPath } from '../../support/is-on-path.ts';
import { buildTarget } from '../build-target.ts';
import { buildComparison, type Comparison, type SuiteResult } from '../comparison.ts';
import { HTTP_CALLERS, type HttpSample } from '../http-load.ts';
import { renderFigure } from '../render.ts';
import { Router, type RouterLoad } from '../router.ts';
import { describe, type Session } from '../session.ts';
import type { Sample, Subject } from '../subject.ts';

interface Measurement extends RouterLoad {
  readonly name: string;
  readonly goal: number;
}

/** Each list has one entry per round. `http` is empty for a load on the binary port. */
interface Figures {
  readonly ours: number[];
  readonly http: HttpSample[];
  readonly theirs: Sample[];
}

const callers = { connections: 1, depth: 64 };
const many = { connections: 16, depth: 16 };
const alone = { connections: HTTP_CALLERS, depth: 1 };
const measurements: readonly Measurement[] = [
  { name: 'crud.get 1x64', kind: 'get', ...callers, goal: 0.55 },
  { name: 'crud.get 16x16', kind: 'get', ...many, goal: 0.5 },
  { name: 'crud.insert 1x64', kind: 'insert', ...callers, goal: 0.7 },
  { name: 'crud.insert 16x16', kind: 'insert', ...many, goal: 0.6 },
  { name: 'HTTP, add one', kind: 'insert', ...alone, http: 'post', goal: 0.28 },
  { name: 'HTTP, find one by id', kind: 'get', ...alone, http: 'get', goal: 0.24 },
  { name: 'HTTP, find ten by salary', kind: 'get', ...alone, http: 'range', goal: 0.11 },
];

export async function runSharding(session: Session): Promise<SuiteResult> {
  await using running = new AsyncDisposableStack();
  const router = await Router.start(session, running);
  const target = await buildTarget(session, 'tarantool-tree', 'write');
  const tarantool = target && (await session.open(target));
  await tarantool?.load(session.options.rows);
  const samples = new Map<string, Figures>();
  for (const measurement of chosen(session)) {
    const figures: Figures = { ours: [], http: [], theirs: [] };
    samples.set(measurement.name, figures);
    for (let round = 0; round < session.options.rounds; round++) {
      try {
        await measureBoth({ session, router, tarantool, measurement }, figures);
      } catch (error) {
        session.note(`${measurement.name} was not measured: ${describe(error)}`);
        break;
      }
    }
  }
  const comparisons = measurements.flatMap((measurement) => {
    const figures = samples.get(measurement.name);
    if (figures === undefined) return [];
    return [compareRates(measurement, figures), ...compareCpu(measurement, figures)];
  });
  return { comparisons, samples: Object.fromEntries(samples) };
}

function compareRates({ name, goal }: Measurement, { ours, theirs }: Figures): Comparison {
  return buildComparison({
    id: `sharding ${name}`,
    title: name,
    against: 'Tarantool, no router',
    unit: 'per-second',
    goal: { bound: 'at-least', value: goal, of: 'ratio' },
    ours,
    theirs: theirs.map(({ opsPerSecond }) => opsPerSecond),
  });
}

function compareCpu({ name, kind }: Measurement, { http, theirs }: Figures): readonly Comparison[] {
  if (http.length === 0) return [];
  const parts = {
    router: http.map(({ routerCpuMicros }) => routerCpuMicros),
    storage: http.map(({ storageCpuMicros }) => storageCpuMicros),
    both: http.map((sample) => sample.routerCpuMicros + sample.storageCpuMicros),
  };
  return Object.entries(parts).map(([part, ours]) =>
    buildComparison({
      id: `sharding ${name} CPU ${part}`,
      title: `  CPU of a million, ${part}`,
      against: `Tarantool's ${kind}`,
      unit: 'cpu-seconds',
      goal: null,
      ours,
      theirs: theirs.map(({ cpuSecondsPerMillion }) => cpuSecondsPerMillion),
    }),
  );
}

function chosen(session: Session): readonly Measurement[] {
  const asked = measurements.filter(({ name }) => isAsked(session, name));
  const binary = asked.filter(({ http }) => http === undefined);
  if (binary.length === asked.length || isOnPath('wrk')) return asked;
  session.note('wrk is not installed, and HTTP was left out; --install installs it');
  return binary;
}

function isAsked({ options }: Session, name: string): boolean {
  return options.only.length === 0 || options.only.some((text) => name.includes(text));
}

/** Measures both sides back to back, so that they see the same machine conditions. */
async function measureBoth(
  among: {
    readonly session: Session;
    readonly router: Router;
    readonly tarantool: Subject | undefined;
    readonly measurement: Measurement;
  },
  figures: Figures,
): Promise<void> {
  const { session, router, tarantool, measurement } = among;
  const { name, kind, connections, depth } = measurement;
  const { seconds } = session.options;
  const http = measurement.http && (await router.http.measure(measurement.http, seconds));
  const ours = http?.opsPerSecond ?? (await router.measure(measurement));
  const shape = { operation: kind, connections, depth };
  const theirs = await tarantool?.measure(shape, seconds);
  figures.ours.push(ours);
  if (http !== undefined) figures.http.push(http);
  if (theirs !== undefined) figures.theirs.push(theirs);
  const beside =
    theirs === undefined ? '' : `, Tarantool ${renderFigure(theirs.opsPerSecond, 'per-second')}`;
  session.say(`${name}: ${renderFigure(ours, 'per-second')}${beside}`);
}
