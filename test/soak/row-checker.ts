/** Checks an instance after each crash: its rows as seen through every index, and its WAL on disk. */
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { key, requestType } from '../../runtime/src/net/core/iproto/protocol.ts';
import type { Value } from '../../runtime/src/net/core/values/values.ts';
import {
  type Expected,
  lastSequence,
  readHeader,
  readSegment,
} from '../../runtime/src/storage/wal/core/log-format.ts';
import type { IprotoClient } from '../support/clients/iproto-client.ts';
import { waitUntil } from '../support/wait-until.ts';
import type { Tuple } from './write-ledger.ts';

const ALL = 2;
const LIMIT = 1_000_000;
const VIEW_OF_SPACES = 281;
const INDEX_OF_NAMES = 2;
const BY_KEY = 40;
const SPACE_MS = 30_000;

interface IndexShape {
  readonly name: string;
  readonly id: number;
  /** The numbers of the fields by which the index is sorted, or undefined if it has no order. */
  readonly fields: readonly number[] | undefined;
  readonly has: (tuple: Tuple) => boolean;
}

const indexes: readonly IndexShape[] = [
  { name: 'version', id: 1, fields: [1, 2], has: () => true },
  { name: 'label', id: 2, fields: undefined, has: () => true },
  { name: 'group', id: 3, fields: [4, 0], has: () => true },
  { name: 'note', id: 4, fields: [5, 0], has: (tuple) => tuple[5] !== null },
];

/**
 * Waits until the space exists, and returns its ID. A leader creates the space when it applies its roles, which may be
 * after it has become the leader.
 */
export function spaceIdOf(client: IprotoClient, name = 'row'): Promise<number> {
  return waitUntil(`there is a space "${name}"`, () => findSpace(client, name), SPACE_MS);
}

async function findSpace(client: IprotoClient, name: string): Promise<number | undefined> {
  const [found] = await client.request(requestType.SELECT, [
    ...[[key.SPACE_ID, VIEW_OF_SPACES] as const, [key.INDEX_ID, INDEX_OF_NAMES] as const],
    [key.LIMIT, 1],
    [key.ITERATOR, 0],
    [key.KEY, [name]],
  ]);
  const id = (found as readonly Value[] | undefined)?.[0];
  return typeof id === 'number' ? id : undefined;
}

export interface RowsFound {
  readonly rows: ReadonlyMap<string, Tuple>;
  readonly violations: readonly string[];
}

/** Reads all rows by the primary index, and checks that every other index has the same rows in its own order. */
export async function readRows(client: IprotoClient, space: number): Promise<RowsFound> {
  const violations: string[] = [];
  const tuples = await selectAll(client, space, 0);
  violations.push(...disorder('primary', tuples, [0]));
  const rows = new Map(tuples.map((tuple) => [tuple[0], tuple]));
  for (const { name, id, fields, has } of indexes) {
    const there = await selectAll(client, space, id);
    const wanted = tuples.filter(has);
    if (there.length !== wanted.length)
      violations.push(`index ${name} has ${there.length} rows, primary ${wanted.length}`);
    const strange = there.find((tuple) => !isDeepStrictEqual(rows.get(tuple[0]), tuple));
    if (strange !== undefined) violations.push(`index ${name} has ${brief(strange)} alone`);
    if (fields !== undefined) violations.push(...disorder(name, there, fields));
  }
  violations.push(...(await lookUps(client, space, tuples)));
  return { rows, violations };
}

/** Looks up a sample of rows by each unique index, because a lookup uses other code than a scan. */
async function lookUps(
  client: IprotoClient,
  space: number,
  tuples: readonly Tuple[],
): Promise<readonly string[]> {
  const violations: string[] = [];
  const step = Math.max(1, Math.floor(tuples.length / BY_KEY));
  const some = tuples.filter((_, index) => index % step === 0);
  const keys = [
    (tuple: Tuple): readonly Value[] => [tuple[0]],
    (tuple: Tuple): readonly Value[] => [tuple[1], tuple[2]],
    (tuple: Tuple): readonly Value[] => [tuple[3]],
  ];
  for (const tuple of some) {
    for (const [index, keyOf] of keys.entries()) {
      const found = await client.request(requestType.SELECT, [
        ...[[key.SPACE_ID, space] as const, [key.INDEX_ID, index] as const],
        [key.LIMIT, 2],
        [key.ITERATOR, 0],
        [key.KEY, keyOf(tuple)],
      ]);
      if (!isDeepStrictEqual(found, [tuple]))
        violations.push(`index ${index} does not find ${brief(tuple)}`);
    }
  }
  return violations;
}

async function selectAll(
  client: IprotoClient,
  space: number,
  index: number,
): Promise<readonly Tuple[]> {
  const found = await client.request(requestType.SELECT, [
    ...[[key.SPACE_ID, space] as const, [key.INDEX_ID, index] as const],
    [key.LIMIT, LIMIT],
    [key.ITERATOR, ALL],
    [key.KEY, []],
  ]);
  return found as unknown as readonly Tuple[];
}

function disorder(
  name: string,
  tuples: readonly Tuple[],
  fields: readonly number[],
): readonly string[] {
  const at = tuples.findIndex((tuple, index) => {
    const before = tuples[index - 1];
    return before !== undefined && !isBefore(before, tuple, fields);
  });
  return at === -1 ? [] : [`index ${name} has ${brief(tuples[at])} out of order`];
}

/**
 * Returns whether `a` sorts before `b` by these fields. All strings are ASCII, so JavaScript orders them as the engine
 * does.
 */
function isBefore(a: Tuple, b: Tuple, fields: readonly number[]): boolean {
  for (const field of fields) {
    const [left, right] = [a[field] as string | number, b[field] as string | number];
    if (left !== right) return left < right;
  }
  return false;
}

function brief(tuple: Tuple | undefined): string {
  return JSON.stringify(tuple?.slice(0, 7));
}

export interface LogFound {
  /** The last sequence number of the last complete batch. */
  readonly end: number;
  readonly violations: readonly string[];
}

/** Checks that sequence numbers are consecutive across all segments. Only the end of the last segment may be torn. */
export function readLog(workdir: string): LogFound {
  const folder = path.join(workdir, 'data', 'log');
  const names = readdirSync(folder).filter((name) => name.endsWith('.xlog'));
  names.sort((a, b) => a.localeCompare(b));
  const violations: string[] = [];
  let next: Expected | undefined;
  for (const [index, name] of names.entries()) {
    const bytes = readFileSync(path.join(folder, name));
    const begin = next ?? readHeader(bytes);
    const isLast = index === names.length - 1;
    if (begin === undefined) {
      if (!isLast) violations.push(`${name} has an incomplete header`);
      continue;
    }
    const { batches, fault } = readSegment(bytes, begin);
    const last = batches.at(-1);
    next =
      last === undefined ? begin : { sequence: lastSequence(last) + 1, checksum: last.checksum };
    if (fault !== undefined && (!isLast || fault.validBehind > 0))
      violations.push(`${name} at byte ${fault.offset}: ${fault.reason}`);
  }
  return { end: (next?.sequence ?? 1) - 1, violations };
}
