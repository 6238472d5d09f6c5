/**
 * Compares one instance with Tarantool on the YCSB core workloads A, B, C and E, which `ycsb.h` generates. Both servers
 * have a tree index on the key, and write their WAL without fsync.
 *
 * Each workload runs with 64 connections that wait for each response, as YCSB's threads do, and then with pipelining.
 */
import { freePorts } from '../../../runtime/src/testing/free-ports.ts';
import { titles } from '../build-target.ts';
import { buildComparison, type Comparison, type SuiteResult } from '../comparison.ts';
import { renderFigure } from '../render.ts';
import type { Session } from '../session.ts';
import { orderOfRound } from '../statistics.ts';
import type { Sample, Shape, Subject } from '../subject.ts';
import { Tarantool } from '../targets/tarantool.ts';
import type { Target } from '../targets/target.ts';
import { Tonearm } from '../targets/tonearm.ts';

type Side = 'ours' | 'theirs';
type Samples = Readonly<Record<Side, Sample[]>>;

interface Entrant {
  readonly side: Side;
  readonly subject: Subject;
}

/** Workload E comes last, because it is the only one that adds records. */
const workloads = [
  { title: 'A, 50 % updates', operation: 'ycsb-a' },
  { title: 'B, 5 % updates', operation: 'ycsb-b' },
  { title: 'C, reads only', operation: 'ycsb-c' },
  { title: 'E, short scans', operation: 'ycsb-e' },
] as const;

const callers = [
  { connections: 64, depth: 1 },
  { connections: 16, depth: 16 },
];

const measurements = workloads.flatMap(({ title, operation }) =>
  callers.map((size) => ({
    name: `YCSB ${title} ${size.connections}x${size.depth}`,
    shape: { operation, ...size },
  })),
);

/**
 * A server's memory limit is derived from the number of rows, and assumes that they are small. A YCSB record has 1 KB,
 * so it is counted as this many rows.
 */
const ROWS_PER_RECORD = 8;

export async function runYcsb(session: Session): Promise<SuiteResult> {
  const { only } = session.options;
  const entrants = await openBoth(session);
  const samples = new Map<string, Samples>();
  for (const measurement of measurements) {
    if (only.length > 0 && !only.some((text) => measurement.name.includes(text))) continue;
    samples.set(measurement.name, await measure(session, entrants, measurement));
  }
  const comparisons = [...samples].flatMap(([name, taken]) => compare(name, taken));
  return { comparisons, samples: Object.fromEntries(samples) };
}

async function openBoth(session: Session): Promise<readonly Entrant[]> {
  const entrants: Entrant[] = [];
  for (const side of ['ours', 'theirs'] as const) {
    const target = await targetOf(session, side);
    const subject = target && (await session.open(target, 'ycsb-load'));
    if (subject === undefined) continue;
    await subject.load(session.options.rows);
    entrants.push({ side, subject });
  }
  return entrants;
}

async function targetOf(session: Session, side: Side): Promise<Target | undefined> {
  if (!session.takesPart(side === 'ours' ? 'tonearm' : 'tarantool')) return undefined;
  const ports = await freePorts(2);
  const rowsMax = ROWS_PER_RECORD * session.options.rows;
  const common = { folder: session.newFolder(), logMode: 'write', rowsMax } as const;
  if (side === 'ours')
    return new Tonearm({ ...common, name: titles.ours, ports, application: 'ycsb-application.ts' });
  const [port = 0] = ports;
  const name = titles['tarantool-tree'];
  return new Tarantool({ ...common, name, port, primaryIndex: 'TREE', script: 'ycsb.lua' });
}

async function measure(
  session: Session,
  entrants: readonly Entrant[],
  { name, shape }: { readonly name: string; readonly shape: Shape },
): Promise<Samples> {
  const samples: Samples = { ours: [], theirs: [] };
  for (let round = 0; round < session.options.rounds; round++) {
    for (const { side, subject } of orderOfRound(entrants, round)) {
      const sample = await subject.measure(shape, session.options.seconds);
      samples[side].push(sample);
      const rate = renderFigure(sample.opsPerSecond, 'per-second');
      session.say(`${name} round ${round + 1}: ${subject.target.name} ${rate}`);
    }
  }
  return samples;
}

/** Compares the two servers by throughput and by CPU time, which is less affected by other work on the machine. */
function compare(name: string, { ours, theirs }: Samples): readonly Comparison[] {
  const figures = [
    { figure: 'opsPerSecond', unit: 'per-second', title: name },
    { figure: 'cpuSecondsPerMillion', unit: 'cpu-seconds', title: `${name}, CPU of a million` },
  ] as const;
  return figures.map(({ figure, unit, title }) =>
    buildComparison({
      id: `${name} ${figure}`,
      title,
      against: titles['tarantool-tree'],
      unit,
      goal: null,
      ours: ours.map((sample) => sample[figure]),
      theirs: theirs.map((sample) => sample[figure]),
    }),
  );
}
