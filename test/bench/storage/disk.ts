/**
 * Compares a disk space with Tarantool's `vinyl`, on YCSB records of 1 KB with three indexes. Both get the same memory
 * for rows, a tenth of the data, and both may use the kernel's page cache. CPU time includes snapshots and compaction.
 */
import { freePorts } from '../../../runtime/src/testing/free-ports.ts';
import { titles } from '../build-target.ts';
import { buildComparison, type SuiteResult } from '../comparison.ts';
import type { Session } from '../session.ts';
import type { Shape } from '../subject.ts';
import { Tarantool } from '../targets/tarantool.ts';
import type { Target } from '../targets/target.ts';
import { Tonearm } from '../targets/tonearm.ts';

const VINYL = 'Tarantool vinyl';
const MEMORY_PER_ROW_BYTES = 100;
const MEMORY_BYTES_MIN = 32 * 2 ** 20;

const shapes: Readonly<Record<string, Shape>> = {
  'get (YCSB C)': { operation: 'ycsb-c', connections: 16, depth: 16 },
  // Vinyl aborts concurrent updates of one row, so these requests are sent one at a time.
  'get or update (YCSB A)': { operation: 'ycsb-a', connections: 1, depth: 1 },
  'short scan (YCSB E)': { operation: 'ycsb-e', connections: 1, depth: 1 },
};

export async function runDisk(session: Session): Promise<SuiteResult> {
  const samples = {
    ours: await measure(session, 'tonearm'),
    theirs: await measure(session, 'tarantool'),
  };
  const comparisons = ['insert', ...Object.keys(shapes)].map((id) =>
    buildComparison({
      id,
      title: `${id}, CPU per call`,
      against: VINYL,
      unit: 'microseconds',
      goal: null,
      ours: samples.ours[id] ?? [],
      theirs: samples.theirs[id] ?? [],
    }),
  );
  return { comparisons, samples };
}

async function measure(
  session: Session,
  who: 'tonearm' | 'tarantool',
): Promise<Record<string, number[]>> {
  if (!session.takesPart(who)) return {};
  const { rows, rounds, seconds } = session.options;
  const target = await targetOf(session, who);
  const subject = await session.open(target, 'ycsb-load');
  if (subject === undefined) return {};
  session.say(`insert: ${target.name}`);
  const before = target.cpuSeconds();
  await subject.load(rows);
  // Until a checkpoint, either engine may still have rows only in memory and in its WAL.
  await target.snapshot();
  const samples: Record<string, number[]> = {
    insert: [(1e6 * (target.cpuSeconds() - before)) / rows],
  };
  for (const [name, shape] of Object.entries(shapes)) {
    session.say(`${name}: ${target.name}`);
    for (let round = 0; round < rounds; round++)
      (samples[name] ??= []).push((await subject.measure(shape, seconds)).cpuSecondsPerMillion);
  }
  await session.close(subject);
  return samples;
}

async function targetOf(session: Session, who: 'tonearm' | 'tarantool'): Promise<Target> {
  const ports = await freePorts(2);
  const { rows: rowsMax } = session.options;
  const memoryBytes = Math.max(MEMORY_BYTES_MIN, rowsMax * MEMORY_PER_ROW_BYTES);
  const common = { folder: session.newFolder(), logMode: 'write', rowsMax } as const;
  if (who === 'tonearm') {
    const environment = { ENGINE: 'disk', TONEARM_MEMTX_MEMORY: String(memoryBytes) };
    return new Tonearm({
      ...common,
      name: titles.ours,
      ports,
      environment,
      application: 'ycsb-application.ts',
    });
  }
  const [port = 0] = ports;
  return new Tarantool({
    ...common,
    name: VINYL,
    port,
    memoryBytes,
    primaryIndex: 'TREE',
    script: 'vinyl.lua',
  });
}
