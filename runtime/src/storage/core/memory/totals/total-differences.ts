/**
 * Recomputes an engine's totals from its rows, and describes every difference. It is for tests and the simulator. It
 * works on decoded values, and shares no arithmetic with the code that it checks.
 */
import { decode } from '../../../../net/core/msgpack/decode.ts';
import { DateTime } from '../../../../net/core/values/datetime.ts';
import { Decimal } from '../../../../net/core/values/decimal.ts';
import type { Tuple, Value } from '../../../../net/core/values/values.ts';
import { mergeDisk } from '../../disk/disk-merge.ts';
import { valueOfNil } from '../../spaces/missing-values.ts';
import { type GroupPart, type TotalDefinition } from '../../spaces/space-definition.ts';
import type { MemoryRows } from '../memory-rows.ts';
import type { MemorySpace } from '../memory-space.ts';
import { iterators } from '../selection.ts';

/** No decimal has a greater scale, so sums are integers at this one. */
const SCALE = 38;

type Engine = Pick<MemoryRows, 'catalog' | 'memory'>;

/** Returns nothing if every total equals the `GROUP BY` of its space. Hidden rows and groups count too. */
export function findTotalDifferences(engine: Engine): readonly string[] {
  return engine.catalog.inOrder().flatMap((source) => {
    const { totals = [] } = source.definition;
    const rows = totals.length === 0 ? [] : rowsOf(engine, source);
    return totals.flatMap((total) => {
      const kept = source.totals?.find(total.name)?.space;
      const found = kept
        ? compare(rowsOf(engine, kept), kept, total, groupsOf(rows, source, total))
        : ['it is missing'];
      return found.map((difference) => `${source.name}.${total.name}: ${difference}`);
    });
  });
}

function rowsOf({ memory: { arena } }: Engine, space: MemorySpace): readonly Tuple[] {
  if (space.overlay === undefined)
    return Array.from(
      space.handles(),
      (at) => decode(arena.chunkOf(at), arena.startOf(at)) as Tuple,
    );
  const rows: Tuple[] = [];
  const range = {
    bytes: new Uint8Array(),
    iterator: iterators.GE,
    keyAt: 0,
    keyParts: 0,
    afterAt: -1,
  };
  mergeDisk(
    { space, index: space.primary(), range, limit: Infinity, seen: 'all' },
    (bytes, at) => rows.push(decode(bytes, at) as Tuple) > 0,
  );
  return rows;
}

/** Returns the count and the sums of each group. */
function groupsOf(
  rows: readonly Tuple[],
  { definition: { format } }: MemorySpace,
  { by, sum, bucketField }: TotalDefinition,
): Map<string, readonly bigint[]> {
  const groups = new Map<string, readonly bigint[]>();
  for (const row of rows) {
    const valueOf = (field: number): Value => row[field] ?? valueOfNil(format[field]?.missingValue);
    const group = by.map((part) => groupValue(valueOf(part.field), part));
    const key = keyOf(group, bucketField === undefined ? 0 : (row[bucketField] as Value));
    const before = groups.get(key);
    const added = [1, ...sum.map(valueOf)].map(scaled);
    groups.set(
      key,
      added.map((value, at) => value + (before?.[at] ?? 0n)),
    );
  }
  return groups;
}

function compare(
  rows: readonly Tuple[],
  { indexes, sharding }: MemorySpace,
  { by }: TotalDefinition,
  groups: Map<string, readonly bigint[]>,
): readonly string[] {
  const differences = indexes
    .filter(
      ({ size, definition }) =>
        size !== rows.length && !definition.parts.some((part) => part.excludeNull),
    )
    .map(({ size, definition }) => `index ${definition.name} has ${size} of ${rows.length} groups`);
  for (const row of rows) {
    const key = keyOf(
      row.slice(0, by.length),
      sharding ? (row[sharding.kept[0] as number] as Value) : 0,
    );
    const wanted = groups.get(key);
    groups.delete(key);
    if (wanted?.every((sum, at) => shows(row[by.length + at] as Value, sum)) === true) continue;
    const right = wanted?.map((sum) => Number(`${sum}e-${SCALE}`)).join(', ') ?? 'absent';
    differences.push(
      `group ${key} is ${row.slice(by.length).map(String).join(', ')}, but should be ${right}`,
    );
  }
  return [...differences, ...groups.keys().map((key) => `group ${key} is missing`)];
}

/** A sum with more than 38 digits is shown rounded. */
function shows(shown: Value, exact: bigint): boolean {
  const digits = String(exact < 0n ? -exact : exact).length;
  if (typeof shown === 'number' && digits > 2 * SCALE)
    return shown === Number(`${exact}e-${SCALE}`);
  const error = scaled(shown) - exact;
  return 2n * (error < 0n ? -error : error) <= 10n ** BigInt(Math.max(0, digits - SCALE));
}

function scaled(value: Value): bigint {
  if (value instanceof Decimal) return value.unscaled * 10n ** BigInt(SCALE - value.scale);
  return BigInt((value ?? 0) as number | bigint) * 10n ** BigInt(SCALE);
}

function keyOf(values: readonly Value[], bucket: Value): string {
  const textOf = (value: Value | undefined): string | null => {
    if (value instanceof DateTime) return `${value.seconds}s ${value.nanoseconds}ns`;
    if (value instanceof Decimal) return value.trimmed().toString();
    return value === null || value === undefined ? null : (value as string | number).toString();
  };
  return JSON.stringify([...values, bucket].map(textOf));
}

function groupValue(value: Value, { per, zone = 'UTC' }: GroupPart): Value {
  if (per === undefined || value === null) return value;
  const time = value instanceof DateTime ? value.seconds * 1000 : Math.floor(Number(value));
  const here = Temporal.Instant.fromEpochMilliseconds(time).toZonedDateTimeISO(zone);
  let start: number;
  if (per === 'hour') {
    const change = here.add({ milliseconds: 1 }).getTimeZoneTransition('previous');
    const sinceHour = (here.minute * 60 + here.second) * 1000 + here.millisecond;
    start = Math.max(time - sinceHour, change?.epochMilliseconds ?? -Infinity);
  } else {
    const first = { day: per === 'day' ? here.day : 1, month: per === 'year' ? 1 : here.month };
    start = here.toPlainDate().with(first).toZonedDateTime(zone).epochMilliseconds;
  }
  return value instanceof DateTime ? DateTime.fromDate(new Date(start)) : start;
}
