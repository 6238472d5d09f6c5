/**
 * Compares inserts, range selects and recovery with Tarantool for each kind of primary key that `keys.h` generates.
 *
 * Each kind gets new server processes. A round fills an empty space, which also has an index on a timestamp, and then
 * selects pages of ten rows by primary key. Rates are per second of server CPU time, in all threads. An extra round
 * runs first and is reported separately, because in a new process it includes the work of the JIT compiler.
 */
import { freePorts } from '../../../runtime/src/testing/free-ports.ts';
import { titles } from '../build-target.ts';
import type { KeyKind, Load } from '../client.ts';
import { buildComparison, type Comparison, type Goal, type SuiteResult } from '../comparison.ts';
import { renderFigure } from '../render.ts';
import type { Session } from '../session.ts';
import { orderOfRound } from '../statistics.ts';
import type { Subject } from '../subject.ts';
import { COPIES, type Layout, spaceIdOf } from '../targets/keys-spaces.ts';
import { Tarantool } from '../targets/tarantool.ts';
import type { Target } from '../targets/target.ts';
import { Tonearm } from '../targets/tonearm.ts';

interface Key {
  readonly title: string;
  readonly kind: KeyKind;
  readonly layout: Layout;
}

const keys: readonly Key[] = [
  { title: 'random hex', kind: 'hex', layout: 'string' },
  { title: 'customer-00000123', kind: 'customer', layout: 'string' },
  { title: 'UUIDv7 as text', kind: 'uuid-text', layout: 'string' },
  { title: 'UUIDv7 as uuid', kind: 'uuid', layout: 'uuid' },
  { title: 'URL', kind: 'url', layout: 'string' },
  { title: 'email', kind: 'email', layout: 'string' },
  { title: 'datetime', kind: 'datetime', layout: 'datetime' },
  { title: 'decimal', kind: 'decimal', layout: 'decimal' },
  { title: 'tenant and customer', kind: 'tenant', layout: 'tenant' },
];

const AS_FAST: Goal = { bound: 'at-least', value: 1, of: 'ratio' };
const figures = [
  { name: 'insert', unit: 'per-second', goal: AS_FAST },
  { name: 'select', unit: 'per-second', goal: AS_FAST },
  { name: 'insert in a new process', unit: 'per-second', goal: null },
  { name: 'select in a new process', unit: 'per-second', goal: null },
  { name: 'recovery from snapshot', unit: 'seconds', goal: null },
] as const;
type Samples = Partial<Record<(typeof figures)[number]['name'], number[]>>;

const SIDES = ['ours', 'theirs'] as const;
type Side = (typeof SIDES)[number];

interface Entrant {
  readonly subject: Subject;
  readonly key: Key;
  readonly samples: Samples;
}

const CALLER = { connections: 1, depth: 250 };

export async function runKeys(session: Session): Promise<SuiteResult> {
  const { only, rounds } = session.options;
  if (rounds >= COPIES) throw new Error(`--rounds is at most ${COPIES - 1} for the suite keys`);
  const samples = new Map<string, Record<Side, Samples>>();
  for (const key of keys) {
    if (only.length > 0 && !only.some((text) => key.title.includes(text))) continue;
    samples.set(key.title, await measureKey(session, key));
  }
  const comparisons = figures.flatMap(({ name, unit, goal }) =>
    [...samples].map(([key, { ours, theirs }]): Comparison => {
      const title = `${name}, ${key}`;
      const taken = { ours: ours[name] ?? [], theirs: theirs[name] ?? [] };
      const against = titles['tarantool-tree'];
      return buildComparison({ id: title, title, against, unit, goal, ...taken });
    }),
  );
  session.note('Rates are per second of server CPU time. Tarantool has integers for datetimes.');
  return { comparisons, samples: Object.fromEntries(samples) };
}

async function measureKey(session: Session, key: Key): Promise<Record<Side, Samples>> {
  const samples: Record<Side, Samples> = { ours: {}, theirs: {} };
  const entrants: Entrant[] = [];
  for (const side of SIDES) {
    const target = await targetOf(session, side);
    // `open` inserts one row to check that the server is up. The key kind `ready` gives that row an empty ID, which
    // sorts before all measured rows.
    const subject = target && (await session.open(target, 'key-insert', 'ready'));
    if (subject === undefined) continue;
    const isWithoutType = side === 'theirs' && key.kind === 'datetime';
    const kind = isWithoutType ? 'nanoseconds' : key.kind;
    entrants.push({ subject, key: { ...key, kind }, samples: samples[side] });
  }
  for (let round = 0; round <= session.options.rounds; round++) {
    for (const entrant of orderOfRound(entrants, round))
      await measureRound(session, entrant, round);
  }
  for (const entrant of entrants) await measureRecovery(session, entrant);
  return samples;
}

async function measureRound(session: Session, entrant: Entrant, round: number): Promise<void> {
  const { subject, key, samples } = entrant;
  const { target } = subject;
  const { rows } = session.options;
  const address = { ...target.address, space: spaceIdOf(key.layout, round) };
  for (const operation of ['insert', 'select'] as const) {
    const load: Load = { ...CALLER, operation: `key-${operation}`, kind: key.kind };
    const before = target.cpuSeconds();
    await session.client.run(address, { ...load, count: rows, keys: rows });
    const rate = rows / (target.cpuSeconds() - before);
    const name = round === 0 ? (`${operation} in a new process` as const) : operation;
    (samples[name] ??= []).push(rate);
    session.say(`${name}, ${key.title}: ${target.name} ${renderFigure(rate, 'per-second')}`);
  }
}

/** Measures how long the server takes to recover the rows of all rounds from a snapshot, and then stops it. */
async function measureRecovery(session: Session, entrant: Entrant): Promise<void> {
  const { subject, key, samples } = entrant;
  const { target } = subject;
  const { rows, rounds } = session.options;
  const address = { ...target.address, space: spaceIdOf(key.layout, rounds) };
  const load: Load = { ...CALLER, operation: 'key-select', kind: key.kind, count: 64, keys: rows };
  await target.snapshot();
  const seconds = await subject.recover(() => session.client.untilAnswered(address, load));
  samples['recovery from snapshot'] = [seconds];
  await session.close(subject);
}

async function targetOf(session: Session, side: Side): Promise<Target | undefined> {
  if (!session.takesPart(side === 'ours' ? 'tonearm' : 'tarantool')) return undefined;
  const ports = await freePorts(2);
  const rowsMax = COPIES * session.options.rows;
  const common = { folder: session.newFolder(), logMode: 'write', rowsMax } as const;
  if (side === 'ours')
    return new Tonearm({ ...common, name: titles.ours, ports, application: 'keys-application.ts' });
  const [port = 0] = ports;
  const name = titles['tarantool-tree'];
  return new Tarantool({ ...common, name, port, primaryIndex: 'TREE', script: 'keys.lua' });
}
