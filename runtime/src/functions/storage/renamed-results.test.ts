/**
 * Changes the fields of a space under functions that return its rows in many forms. Each call must get exactly what the
 * caller's own version returns, or wait, and it must not wait if the manual's rule lets it pass.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { z } from 'zod';
import { AppError } from '../../foundation/app-error.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { mutation, query, queryAll } from '../../roles/api/define-function.ts';
import { defineSpace } from '../../roles/api/spaces/define-space.ts';
import type { ReadTransaction, Transaction } from '../../roles/api/transaction.ts';
import { createSpace } from '../../sharding/spaces/space-access.ts';
import { BUCKET_COUNT } from '../../test-doubles/storages/mixed-steps.ts';
import { counters, type Version, World } from '../../test-doubles/storages/mixed-world.ts';
import { SeededRandom } from '../../testing/seeded-random.ts';
import { bucketOfCallKey } from '../core/call-key.ts';

type Row = Record<string, unknown>;
/** The name that a version gives each stored field. */
type Names = Readonly<{ credit: string; bonus: string; branch?: string; tier?: string }>;

const FIRST: Names = { credit: 'credit', bonus: 'bonus', branch: 'branch' };
const RELEASES: Readonly<Record<string, Names>> = {
  first: FIRST,
  renamed: { ...FIRST, credit: 'balance' },
  'renamed to two words': { ...FIRST, credit: 'spend_cap' },
  'renamed again': { ...FIRST, credit: 'funds' },
  swapped: { ...FIRST, credit: 'bonus', bonus: 'credit' },
  chained: { ...FIRST, credit: 'bonus', bonus: 'points' },
  added: { ...FIRST, tier: 'tier' },
  retired: { credit: 'credit', bonus: 'bonus' },
  reworked: { credit: 'balance', bonus: 'bonus', tier: 'tier' },
};

function spaceOf({ credit, bonus, branch, tier }: Names): typeof counters {
  const fields = {
    id: 'string',
    secret: 'string',
    note: 'string',
    [credit]: { type: 'integer', storedAs: 'credit' },
    [bonus]: { type: 'integer', storedAs: 'bonus' },
    branch: { type: 'string', default: '', isRetired: branch === undefined },
    ...(tier && { tier: { type: 'string', default: '' } }),
  };
  const declaration = { name: 'user', fields, primaryKey: ['id'], shardingKey: ['id'] };
  return defineSpace(declaration as never) as unknown as typeof counters;
}

const SPACES = new Map(Object.values(RELEASES).map((names) => [names, spaceOf(names)]));

/** What a helper makes of a row. */
interface Form {
  readonly kind: 'row' | 'neutral' | 'keys' | 'copy' | 'respelled' | 'text' | 'listing' | 'error';
  readonly of: (row: Row, names: Names) => unknown;
}

const without = ({ secret: _secret, ...rest }: Row): Row => rest;
const capitalized = (row: Row): Row =>
  Object.fromEntries(
    Object.entries(row).map(([key, value]) => [
      key.replace(/(?:^|_)(.)/g, (_, letter: string) => letter.toUpperCase()),
      value,
    ]),
  );
const FORMS: Readonly<Record<string, Form>> = {
  row: { kind: 'row', of: (row) => row },
  'modified row': {
    kind: 'row',
    of: (row, { credit }) => Object.assign(row, { [credit]: 9, secret: 'x', extra: 1 }),
  },
  'row with another key': { kind: 'row', of: (row) => Object.assign(row, { id: 'nobody' }) },
  value: { kind: 'neutral', of: (row, { credit }) => row[credit] },
  'part with other keys': {
    kind: 'neutral',
    of: (row, { credit }) => ({ id: row['id'], amount: row[credit] }),
  },
  part: { kind: 'keys', of: (row, { credit }) => ({ [credit]: row[credit] }) },
  'part with its former key': { kind: 'keys', of: (row, { credit }) => ({ credit: row[credit] }) },
  'wider part': {
    kind: 'copy',
    of: (row, { credit, bonus }) => ({ id: row['id'], [credit]: row[credit], [bonus]: row[bonus] }),
  },
  'part with both former keys': {
    kind: 'copy',
    of: (row, { credit, bonus }) => ({ credit: row[credit], bonus: row[bonus] }),
  },
  spread: { kind: 'copy', of: (row) => ({ ...row, note: '', extra: 1 }) },
  clone: { kind: 'copy', of: (row) => structuredClone(Object.assign(row, { note: '' })) },
  rest: { kind: 'copy', of: (row) => without({ ...row, note: '' }) },
  'row without a field': { kind: 'copy', of: (row) => Reflect.deleteProperty(row, 'note') && row },
  'copy with respelled keys': { kind: 'respelled', of: (row) => capitalized({ ...row, note: '' }) },
  'part with a respelled key': {
    kind: 'respelled',
    of: (row, { credit }) => capitalized({ [credit]: row[credit] }),
  },
  labels: { kind: 'listing', of: (row) => Object.keys(row).map((key) => key.replace('_', ' ')) },
  'stored text': { kind: 'text', of: (row) => row['note'] },
  keys: { kind: 'listing', of: (row) => Object.keys(row) },
  values: { kind: 'listing', of: (row) => Object.values({ ...row, note: '' }) },
  entries: { kind: 'listing', of: (row) => Object.entries({ ...row, note: '' }) },
  header: { kind: 'listing', of: (row) => Object.keys(row).join(' ').toUpperCase() },
  JSON: { kind: 'listing', of: (row) => JSON.stringify({ ...row, note: '' }) },
  'JSON of a part': {
    kind: 'listing',
    of: (row, { credit }) => JSON.stringify({ [credit]: row[credit] }),
  },
  'JSON of the rest': {
    kind: 'listing',
    of: (row) => JSON.stringify(without({ ...row, note: '' })),
  },
  'JSON as bytes': {
    kind: 'listing',
    of: (row) => new TextEncoder().encode(JSON.stringify(Object.keys(row))),
  },
  'JSON in a field': {
    kind: 'listing',
    of: (row) => Object.assign(row, { note: JSON.stringify(Object.keys(row)) }),
  },
  'error with a row': {
    kind: 'error',
    of(row) {
      throw new AppError('TOO_POOR', { details: { row: { ...row, note: '' } } });
    },
  },
  'error with a value': {
    kind: 'neutral',
    of(row, { credit }) {
      throw new AppError('NO_CREDIT', {
        message: 'Your credit is too low.',
        details: { has: row[credit] },
      });
    },
  },
};

const WRAPPERS: readonly ((value: unknown) => unknown)[] = [
  (value) => value,
  (value) => [value, null],
  (value) => ({ page: { items: [[value]] }, count: 1 }),
  (value) => Object.fromEntries(new Map([['first', value]])),
];

const PATHS = [
  'query',
  'mutation',
  'queryAll',
  'replay',
  'step',
  'step of the bucket',
  'replayed step',
] as const;

interface Case {
  readonly form: string;
  readonly wrapper: number;
  readonly path: (typeof PATHS)[number];
  readonly hasOutput: boolean;
  /** Whether the step applies the form, and has the `output` too. Otherwise it returns the row to its mutation. */
  readonly isInStep: boolean;
  readonly releases: readonly [caller: string, storage: string, stepStorage: string];
}

const ROUNDS = 4;
const KEYS = ['a', 'b', 'c', 'd', 'e'];
const OTHER_KEY = KEYS.find(
  (key) => bucketOfCallKey([key], BUCKET_COUNT) !== bucketOfCallKey(['a'], BUCKET_COUNT),
)!;
const STORED = {
  secret: 's',
  note: 'Your credit and your balance are low.',
  credit: 5,
  bonus: 7,
  branch: 'Ulm',
  tier: 'gold',
};

/** Returns the schema that an author would write for a value. */
function schemaOf(value: unknown): z.ZodType {
  if (value instanceof Uint8Array) return z.instanceof(Uint8Array);
  if (Array.isArray(value)) return z.array(z.union(value.map(schemaOf)));
  if (value === null) return z.null();
  if (typeof value !== 'object') return typeof value === 'string' ? z.string() : z.number();
  return z.object(
    Object.fromEntries(Object.entries(value).map(([key, item]) => [key, schemaOf(item)])),
  );
}

/** Returns what a version makes of the stored row. An error stands for itself. */
function sampleOf({ form }: Case, names: Names): unknown {
  const { secret, note } = STORED;
  const fields = Object.entries(names).map(
    ([stored, name]) => [name, STORED[stored as 'credit']] as const,
  );
  try {
    return FORMS[form]!.of({ id: 'a', secret, note, ...Object.fromEntries(fields) }, names);
  } catch (error) {
    return (error as AppError).details;
  }
}

function versionOf(one: Case, release: string): Version {
  const { path, hasOutput, isInStep } = one;
  const names = RELEASES[release]!;
  const [space, wrap] = [SPACES.get(names)!, WRAPPERS[one.wrapper]!];
  const apply = (row: unknown): unknown => FORMS[one.form]!.of(row as Row, names);
  const outputOf = (value: unknown): object => (hasOutput ? { output: schemaOf(value) } : {});
  const sample = sampleOf(one, names);
  const step = query({
    input: z.string(),
    by: (id) => id,
    run: (tx, id) =>
      (isInStep ? apply(tx(space).getOrThrow(id)) : tx(space).getOrThrow(id)) as never,
    ...(isInStep && outputOf(sample)),
  });
  const run = (given: ReadTransaction): never => {
    const tx = given as Transaction;
    if (path !== 'query' && path !== 'queryAll')
      tx(counters).upsert({ id: 'a', value: 1 }, [['+', 'value', 1]]);
    if (!path.includes('step')) return wrap(apply(tx(space).getOrThrow('a'))) as never;
    const returned = tx.call(step, path === 'step of the bucket' ? 'a' : OTHER_KEY);
    return wrap(isInStep ? returned : apply(returned)) as never;
  };
  const keyed = { by: () => 'a', run, ...outputOf(wrap(sample)) };
  const ofAll = queryAll({ run, merge: (parts) => parts });
  const fn = path === 'queryAll' ? ofAll : path === 'query' ? query(keyed) : mutation(keyed);
  return { ...fn, spaces: [space], steps: { step } };
}

/** The manual's rule, for a result that passes from one version to another. */
function passesBetween(one: Case, from: Names, to: Names): boolean {
  const { kind } = FORMS[one.form]!;
  const hasOutput = one.hasOutput && one.path !== 'queryAll' && kind !== 'error';
  const foreign = Object.entries(from).flatMap(([stored, name]) =>
    to[stored as 'credit'] === name ? [] : name,
  );
  const isReused = foreign.some((name) => Object.values(to).includes(name));
  const lacksField = Object.keys(to).some((stored) => !(stored in from));
  if (from === to || kind === 'neutral') return true;
  if (['listing', 'respelled'].includes(kind)) return foreign.length === 0 && !lacksField;
  if (kind === 'row') return !(hasOutput && isReused);
  if (lacksField && ['copy', 'error'].includes(kind)) return false;
  const text = JSON.stringify(sampleOf(one, from));
  return hasOutput ? !isReused : !foreign.some((name) => text.includes(name));
}

function mustPass(one: Case): boolean {
  const [caller, storage, stepStorage] = one.releases.map((release) => RELEASES[release]!) as [
    Names,
    Names,
    Names,
  ];
  const { path, isInStep, hasOutput, form } = one;
  const isRemote = path === 'step' || path === 'replayed step';
  if (isRemote && isInStep && !passesBetween(one, stepStorage, storage)) return false;
  // What a step's `output` has chosen is not known to be a row once the mutation's version is gone.
  const isCopied = path === 'replayed step' && isInStep && hasOutput && FORMS[form]!.kind === 'row';
  return passesBetween(isCopied ? { ...one, form: 'spread' } : one, storage, caller);
}

async function startWorld(): Promise<World> {
  const world = await World.startWithSteps();
  const all = SPACES.get(RELEASES['added']!)!;
  await createSpace(world.engine, all);
  for (const id of ['a', OTHER_KEY]) {
    const fill = {
      ...mutation({ by: () => id, run: (tx) => tx(all).insert({ id, ...STORED } as never) }),
      spaces: [all],
    };
    world.storages = [fill];
    await world.caller(fill)();
  }
  return world;
}

type Ending = { readonly result: unknown } | { readonly code: string; readonly details: unknown };

async function endingOf(
  world: World,
  [caller, storage, stepStorage]: readonly Version[],
  idempotencyKey?: string,
): Promise<Ending> {
  world.storages = [storage];
  world.stepStorage = stepStorage;
  try {
    return { result: await world.caller(caller)(undefined, { timeoutMs: 1000, idempotencyKey }) };
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    return { code: error.code, details: error instanceof AppError ? error.details : error.message };
  }
}

function codeOf(ending: Ending | undefined): string | undefined {
  return ending !== undefined && 'code' in ending ? ending.code : undefined;
}

function commitsIn({ engine }: World): Promise<number> {
  return engine.read((rows) => Number(rows.select('counter', [])[0]?.at(-1) ?? 0));
}

/** `first` is the outcome in the receipt, if the call is a repeat. */
function refusalAfter(first: Ending | undefined): string {
  if (first === undefined) return 'SCHEMA_STALE';
  return 'result' in first ? 'OUTCOME_UNKNOWN' : 'SCHEMA_CONFLICT';
}

/** Returns whether the call has passed. */
async function play(world: World, one: Case, id: string): Promise<boolean> {
  const [caller, storage, stepStorage] = one.releases.map((release) => versionOf(one, release));
  const expected = await endingOf(world, [caller, caller, caller]);
  assert.ok('result' in expected || one.form.startsWith('error'), JSON.stringify(expected));
  const before = await commitsIn(world);
  const key = one.path.startsWith('replay') ? id : undefined;
  const first =
    key === undefined ? undefined : await endingOf(world, [storage, storage, stepStorage], key);
  const reader = key === undefined ? storage : caller;
  if (codeOf(first) === 'SCHEMA_STALE') {
    assert.ok(!mustPass(one), JSON.stringify(first));
    return false;
  }
  const ending = await endingOf(world, [caller, reader, stepStorage], key);
  const isRefused = codeOf(ending) === refusalAfter(first);
  if (!isRefused || mustPass(one)) assert.deepEqual(ending, expected);
  const hasCommitted = !one.path.startsWith('query') && 'result' in (first ?? ending);
  assert.equal(await commitsIn(world), before + Number(hasCommitted));
  return !isRefused;
}

describe('a result during a change of fields', () => {
  for (const path of PATHS)
    it(`is what the caller's version returns, or waits (${path})`, async () => {
      const random = new SeededRandom(PATHS.indexOf(path) + 1);
      const world = await startWorld();
      const release = (): string => random.pick(Object.keys(RELEASES));
      const outcomes = new Set<boolean>();
      for (const form of Object.keys(FORMS))
        for (let round = 0; round < ROUNDS; round++) {
          const one: Case = {
            form,
            path,
            wrapper: random.integer(WRAPPERS.length),
            hasOutput: round % 2 === 1,
            isInStep: random.chance(0.5),
            releases: [release(), release(), release()],
          };
          const passed = await play(world, one, `${form} ${round}`).catch((cause: unknown) => {
            throw new Error(`${JSON.stringify(one)}\n${String(cause)}`, { cause });
          });
          outcomes.add(passed);
        }
      assert.equal(outcomes.size, 2);
    });
});
