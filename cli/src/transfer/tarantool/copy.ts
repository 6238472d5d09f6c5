/** `tonearm import --from`: copies spaces from Tarantool or Cartridge. The source is only read. */
import path from 'node:path';
import { decode, EncodedValue, type Value } from '@tonearm/runtime/wire';
import { CommandError } from '../../command-error.ts';
import { findTarget } from '../../commands/admin-target.ts';
import { type Console, notify } from '../../console.ts';
import type { BucketAction } from '../check-row.ts';
import { ERROR_KEY, type Field } from '../fields.ts';
import { jsonLine, stringBytes } from '../formats/json-text.ts';
import type { CommonImportOptions } from '../import-file.ts';
import { type Loaded, loadRows, type RowSource, type SourceRow } from '../load-rows.ts';
import { itemsOf, readPages } from '../pages.ts';
import { RejectedFile } from '../rejected-file.ts';
import { Crud, type RemoteSpace } from '../remote-space.ts';
import { reportImport } from '../report.ts';
import { addSpaces } from './add-spaces.ts';
import type { SourceSpace } from './catalog.ts';
import { bucketFieldOf, mapFields, planSpace, requirePageable } from './plan-space.ts';
import { SourceCluster, type SourceInstance, type SourceOptions } from './source-cluster.ts';

export interface CopyOptions extends CommonImportOptions, SourceOptions {}

/** One instance's part of a space. */
interface Part {
  readonly instance: SourceInstance;
  readonly space: SourceSpace;
}

const NIL = 0xc0;

export async function copySpaces(
  names: readonly string[],
  options: CopyOptions,
  console: Console,
): Promise<void> {
  const { rejected: folder = '.', dryRun = false } = options;
  if (options.rejected !== undefined) RejectedFile.requireFolder(folder);
  const target = await findTarget(options, process.env);
  const crud = new Crud(target, options.group);
  const present = await crud.spaces();
  using source = new SourceCluster();
  await source.connect(options);
  const chosen = chooseSpaces(source.instances, names);
  const missing = planMissing(chosen, present);
  const schema = missing.size === 0 ? null : await addSpaces(target, missing, dryRun);
  showSchema(schema, options, console);
  const copies = [];
  for (const [name, parts] of chosen) {
    if (dryRun && missing.has(name)) continue;
    const space = await crud.open(name);
    copies.push({
      space,
      rows: rowsOf(parts, space),
      buckets: options.buckets ?? bucketAction(parts, space),
    });
  }
  const loaded: Loaded[] = [];
  for (const { space, rows, buckets } of copies) {
    const rejectedPath = path.join(folder, RejectedFile.nameFor(space.name, 'jsonl'));
    loaded.push(await loadRows(space, rows, { ...options, buckets, rejectedPath }));
  }
  await source.requireSameBuckets();
  reportImport(loaded, options, console, { addedSchema: schema });
}

function showSchema(schema: string | null, options: CopyOptions, console: Console): void {
  if (schema === null || options.output === 'json') return;
  console.line(`${options.dryRun === true ? 'Would add' : 'Added'} to the schema:\n${schema}`);
}

function chooseSpaces(
  instances: readonly SourceInstance[],
  names: readonly string[],
): ReadonlyMap<string, readonly Part[]> {
  const all = instances.flatMap((instance) =>
    instance.spaces.map((space) => ({ instance, space })),
  );
  const known = [...new Set(all.map(({ space }) => space.name))];
  if (known.length === 0)
    throw new CommandError(
      'the source has no spaces that this user may read: give a user and a password, as in --from admin@HOST:PORT --from-password-file FILE',
    );
  const unknown = names.find((name) => !known.includes(name));
  if (unknown !== undefined)
    throw new CommandError(`the source has no space "${unknown}"; it has ${known.join(', ')}`);
  const wanted = names.length === 0 ? known : names;
  return new Map(wanted.map((name) => [name, all.filter(({ space }) => space.name === name)]));
}

/** Also rejects what cannot be copied, before anything is changed. */
function planMissing(
  chosen: ReadonlyMap<string, readonly Part[]>,
  present: ReadonlyMap<string, readonly Field[]>,
): ReadonlyMap<string, object> {
  const missing = new Map<string, object>();
  for (const [name, parts] of chosen) {
    const fields = present.get(name);
    for (const { space } of parts) {
      requirePageable(space);
      if (fields !== undefined) mapFields(space, fields);
    }
    const [widest] = parts.toSorted((a, b) => b.space.format.length - a.space.format.length);
    if (fields !== undefined || widest === undefined) continue;
    const { definition, warnings } = planSpace(widest.space);
    for (const warning of warnings) notify(`Warning: ${warning}`);
    missing.set(name, definition);
  }
  return missing;
}

/** Buckets of vshard mean the same here only if there are as many. */
function bucketAction(parts: readonly Part[], target: RemoteSpace): BucketAction {
  const counts = parts.flatMap(({ instance, space }) =>
    bucketFieldOf(space) === undefined ? [] : (instance.buckets?.owned.size ?? []),
  );
  if (counts.length === 0) return 'check';
  const count = counts.reduce((sum, one) => sum + one);
  if (count === target.bucketCount) return 'keep';
  throw new CommandError(
    `the source instances have ${count} buckets of ${target.name}, and this cluster has ${target.bucketCount}. No rows were copied. Check that no storage is missing. Then give --buckets compute to place rows by their sharding key, or --buckets keep if the bucket counts are equal.`,
  );
}

function rowsOf(parts: readonly Part[], target: RemoteSpace): RowSource {
  async function* rows(): AsyncGenerator<readonly SourceRow[]> {
    for (const part of parts) yield* rowsOfPart(part, target);
  }
  return { rows: rows(), rejectedHeader: '', share: () => undefined };
}

async function* rowsOfPart(
  { instance, space }: Part,
  { fields }: RemoteSpace,
): AsyncGenerator<readonly SourceRow[]> {
  const { connection, buckets } = instance;
  const positionOf = mapFields(space, fields);
  const bucketField = bucketFieldOf(space);
  const keyOf = (row: Uint8Array): Value[] => {
    const items = itemsOf(row, 0);
    return (space.indexes[0]?.parts ?? []).map(({ field }) => fieldValue(items[field]));
  };
  // vshard deletes the rows of a bucket some time after it has been sent away.
  const isOwned = (items: readonly Uint8Array[]): boolean => {
    const item = bucketField === undefined ? undefined : items[bucketField];
    const id = item === undefined ? null : decode(item);
    return typeof id !== 'number' || buckets?.left.has(id) !== true;
  };
  const sourceRow = (items: readonly Uint8Array[]): SourceRow => {
    const placed: (Uint8Array | undefined)[] = [];
    for (const [at, item] of items.entries()) placed[positionOf(at)] = item;
    return {
      place: connection.address,
      read: () => ({ tuple: Array.from(placed, (item, at) => fieldValue(item, fields[at])) }),
      rejected: (error) =>
        jsonLine(
          fields,
          Array.from(placed, (item) => item ?? Uint8Array.of(NIL)),
          [`"${ERROR_KEY}":${JSON.stringify(error)}`],
        ),
    };
  };
  for await (const page of readPages((limit, last) =>
    connection.select(space.id, limit, last && keyOf(last)),
  ))
    yield page
      .map((row) => itemsOf(row, 0))
      .filter(isOwned)
      .map(sourceRow);
}

/** Lua has one type for text and bytes, so a string fits a varbinary field. */
function fieldValue(item: Uint8Array | undefined, field?: Field): Value {
  const first = item?.[0] ?? NIL;
  if (item === undefined || first === NIL) return null;
  const isString = (first >= 0xa0 && first < NIL) || (first >= 0xd9 && first <= 0xdb);
  return isString && field?.type === 'varbinary' ? stringBytes(item) : new EncodedValue(item);
}
