/**
 * An ordered list of `crud.*` calls on one space, each with its expected outcome: a result, an error returned as the
 * second value, or a failure of the call itself. It covers every function and every reason for rejecting a call.
 */
export interface CrudCase {
  readonly call: readonly [name: string, ...args: readonly unknown[]];
  readonly gives: Outcome;
}

export interface ErrorSeen {
  readonly class_name: string;
  readonly code: string;
  /** The expected message. */
  readonly err?: RegExp;
  readonly operation_data?: unknown;
}

export type Outcome =
  | { readonly rows: readonly (readonly unknown[])[]; readonly errors?: readonly ErrorSeen[] }
  | { readonly value: unknown; readonly errors?: readonly ErrorSeen[] }
  | { readonly error: ErrorSeen }
  | { readonly raised: RegExp };

const rows = (...given: readonly (readonly unknown[])[]): Outcome => ({ rows: given });
const value = (given: unknown): Outcome => ({ value: given });
const error = (class_name: string, code: string, err?: RegExp): Outcome => ({
  error: { class_name, code, ...(err === undefined ? {} : { err }) },
});
const raised = (message: RegExp): Outcome => ({ raised: message });

/** Rows of the space `customers`, with the fields id, bucket, name and age. */
const ann = [1, 177, 'Ann', 30];
const bob = [2, 101, 'Bob', 25];
const eve = [3, 104, 'Eve', null];
const S = 'customers';
const only = { fields: ['id'] };

const writes: readonly CrudCase[] = [
  { call: ['truncate', S], gives: value(true) },
  { call: ['insert', S, [1, null, 'Ann', 30]], gives: rows(ann) },
  {
    call: ['insert', S, [1, null, 'Ann', 30]],
    gives: error('InsertError', 'DUPLICATE_KEY', /^Duplicate key exists in unique index/),
  },
  { call: ['insert', S, [2, null, 'Bob', 25], { noreturn: true }], gives: value(null) },
  { call: ['insert_object', S, { id: 3, name: 'Eve' }], gives: rows(eve) },
  { call: ['insert_object', S, { id: 9 }], gives: error('InsertError', 'TUPLE_INVALID', /"name"/) },
  {
    call: ['insert_object', S, { id: 9, size: 1 }],
    gives: error('InsertError', 'TUPLE_INVALID', /"size"/),
  },
  { call: ['insert', S, ['x', null, 'Ann']], gives: error('InsertError', 'TUPLE_INVALID') },
  {
    call: ['insert', S, [9, 5, 'Ann'], { bucket_id: 6 }],
    gives: error('BucketIDError', 'REQUEST_INVALID'),
  },
  {
    call: ['insert', 'nothings', [1]],
    gives: error('InsertError', 'SCHEMA_MISSING', /"nothings" doesn't exist/),
  },
  {
    call: ['insert', S, [9, null, 'x'], { fields: ['size'] }],
    gives: error('FilterFieldsError', 'REQUEST_INVALID'),
  },
  { call: ['insert', S], gives: raised(/tuple/) },
  { call: ['insert', S, [9], { colour: 'red' }], gives: raised(/opts.colour/) },
  { call: ['insert', S, [9], { timeout: 'long' }], gives: raised(/opts.timeout/) },
  {
    call: ['insert', S, [9], { vshard_router: 'hot' }],
    gives: error('InsertError', 'REQUEST_INVALID', /hot/),
  },
  { call: ['get', S, 1], gives: rows(ann) },
  { call: ['get', S, [2], { fields: ['name', 'id'] }], gives: rows(['Bob', 2]) },
  { call: ['get', S, 99], gives: rows() },
  { call: ['get', S, 1, { mode: 'write', balance: true, prefer_replica: true }], gives: rows(ann) },
  { call: ['get', S, 1, { mode: 'both' }], gives: raised(/opts.mode/) },
  { call: ['get', S, [1, 2]], gives: error('GetError', 'TUPLE_INVALID') },
  { call: ['get', S, 1, { bucket_id: 0 }], gives: error('BucketIDError', 'REQUEST_INVALID') },
  { call: ['replace', S, [2, null, 'Bob', 26]], gives: rows([2, 101, 'Bob', 26]) },
  { call: ['replace_object', S, { id: 2, name: 'Bob', age: 25 }, only], gives: rows([2]) },
  {
    call: [
      'update',
      S,
      1,
      [
        ['+', 'age', 1],
        ['=', 3, 'Anna'],
      ],
    ],
    gives: rows([1, 177, 'Anna', 31]),
  },
  {
    call: [
      'update',
      S,
      1,
      [
        ['-', 'age', 1],
        [':', 'name', 4, 1, ''],
      ],
      only,
    ],
    gives: rows([1]),
  },
  { call: ['update', S, 99, [['+', 'age', 1]]], gives: rows() },
  { call: ['update', S, 1, [['=', 'id', 5]]], gives: error('UpdateError', 'TUPLE_INVALID') },
  {
    call: ['update', S, 1, [['=', 'size', 5]]],
    gives: error('UpdateError', 'TUPLE_INVALID', /size/),
  },
  { call: ['update', S, 1, [['=', 'age', 'old']]], gives: error('UpdateError', 'TUPLE_INVALID') },
  { call: ['upsert', S, [4, null, 'Dan', 1], [['+', 'age', 1]]], gives: rows() },
  { call: ['upsert_object', S, { id: 4, name: 'Dan' }, [['+', 'age', 1]]], gives: rows() },
  { call: ['delete', S, 4], gives: rows([4, 261, 'Dan', 2]) },
  { call: ['delete', S, 4], gives: rows() },
];

const failed = (class_name: string, code: string, operation_data: unknown): ErrorSeen => ({
  class_name,
  code,
  operation_data,
});

type Named = readonly [id: number, name: string];

/**
 * Builds a case that inserts two rows of bucket 269 in one call. The row that `known` names fails, because its key is
 * already taken. The other row is valid, but the crud option named `option` must keep it from being stored too.
 */
function undoneBy(
  option: string,
  first: Named,
  second: Named,
  known: 'first' | 'second',
): CrudCase {
  const [duplicate, other] = known === 'first' ? [first, second] : [second, first];
  const tuple = ([id, name]: Named, bucket: number | null): readonly unknown[] => [
    id,
    bucket,
    name,
  ];
  return {
    call: ['insert_many', S, [tuple(first, null), tuple(second, null)], { [option]: true }],
    gives: {
      value: null,
      errors: [
        failed('InsertManyError', 'DUPLICATE_KEY', tuple(duplicate, 269)),
        failed('NotPerformedError', 'REQUEST_INVALID', tuple(other, 269)),
      ],
    },
  };
}

const manyWrites: readonly CrudCase[] = [
  {
    call: [
      'insert_many',
      S,
      [
        [10, null, 'J'],
        [11, null, 'K'],
      ],
      only,
    ],
    gives: rows([10], [11]),
  },
  {
    call: [
      'insert_many',
      S,
      [
        [12, null, 'L'],
        [10, null, 'J'],
      ],
      only,
    ],
    gives: { rows: [[12]], errors: [failed('InsertManyError', 'DUPLICATE_KEY', [10, 269, 'J'])] },
  },
  { call: ['insert_object_many', S, [{ id: 13, name: 'M' }], only], gives: rows([13]) },
  {
    call: ['insert_object_many', S, [{ id: 14 }]],
    gives: { value: null, errors: [failed('InsertManyError', 'TUPLE_INVALID', { id: 14 })] },
  },
  undoneBy('stop_on_error', [10, 'J'], [10, 'K'], 'first'),
  // The later `len` and `count` cases confirm that row 95 was rolled back.
  undoneBy('rollback_on_error', [95, 'L'], [10, 'K'], 'second'),
  { call: ['replace_many', S, [[10, null, 'Jo']]], gives: rows([10, 269, 'Jo']) },
  {
    call: ['replace_object_many', S, [{ id: 11, name: 'Ko' }], { noreturn: true }],
    gives: value(null),
  },
  { call: ['upsert_many', S, [[[10, null, 'J'], [['=', 'age', 5]]]]], gives: value({}) },
  // The first row is written and the second fails. The call therefore returns an error together with an empty result.
  // The result would be nil only if no row had been written.
  {
    call: [
      'upsert_many',
      S,
      [
        [[10, null, 'J'], [['=', 'age', 5]]],
        [[11, null, 'K'], [['=', 'name', 5]]],
      ],
    ],
    gives: { value: {}, errors: [failed('UpsertManyError', 'TUPLE_INVALID', [11, 252, 'K'])] },
  },
  {
    call: ['upsert_object_many', S, [[{ id: 11, name: 'K' }, [['=', 'age', 6]]]]],
    gives: value({}),
  },
  {
    call: ['insert_many', S, []],
    gives: { value: null, errors: [{ class_name: 'InsertManyError', code: 'REQUEST_INVALID' }] },
  },
  {
    call: ['insert_many', 'nothings', [[1]]],
    gives: { value: null, errors: [{ class_name: 'InsertManyError', code: 'SCHEMA_MISSING' }] },
  },
];

const reads: readonly CrudCase[] = [
  { call: ['len', S], gives: value(7) },
  { call: ['len', 'nothings'], gives: error('LenError', 'SCHEMA_MISSING') },
  { call: ['count', S], gives: value(7) },
  { call: ['count', S, [['>=', 'age', 25]], { fullscan: true }], gives: value(2) },
  { call: ['min', S], gives: rows(ann) },
  { call: ['max', S, 'age', only], gives: rows([1]) },
  { call: ['min', S, 'size'], gives: error('BorderError', 'REQUEST_INVALID', /size/) },
  { call: ['select', S, null, { first: 2 }], gives: rows(ann, bob) },
  { call: ['select', S, null, { first: 1, after: ann }], gives: rows(bob) },
  { call: ['select', S, null, { first: -1, after: eve }], gives: rows(bob) },
  { call: ['select', S, null, { first: -1 }], gives: error('SelectError', 'REQUEST_INVALID') },
  { call: ['select', S, [['=', 'id', 2]]], gives: rows(bob) },
  {
    call: ['select', S, [['<', 'age', 30]], { fields: ['name'], batch_size: 1 }],
    gives: rows(
      // The fields that pagination needs are appended to the requested ones.
      ['Bob', 25, 2],
      ['Ko', 6, 11],
      ['Jo', 5, 10],
      ['M', null, 13],
      ['L', null, 12],
      ['Eve', null, 3],
    ),
  },
  {
    call: [
      'select',
      S,
      [
        ['>', 'age', 5],
        ['<', 'id', 3],
      ],
    ],
    gives: rows(bob, ann),
  },
  { call: ['select', S, [['==', 'full', ['Ann']]]], gives: rows(ann) },
  {
    call: ['select', S, [['=', 'id', 2]], { bucket_id: 101, force_map_call: true }],
    gives: rows(bob),
  },
  {
    call: ['select', S, [['=', 'size', 2]]],
    gives: error('SelectError', 'REQUEST_INVALID', /size/),
  },
  { call: ['select', S, [['~', 'id', 2]]], gives: error('SelectError', 'REQUEST_INVALID', /~/) },
  { call: ['select', 'nothings'], gives: error('SelectError', 'SCHEMA_MISSING') },
  { call: ['select', S, null, { batch_size: 0 }], gives: raised(/opts.batch_size/) },
];

const tellsOf: readonly CrudCase[] = [
  { call: ['cut_rows', [[1, 'a']], [{ name: 'id' }, { name: 'name' }], ['id']], gives: rows([1]) },
  { call: ['cut_objects', [{ id: 1, name: 'a' }], ['id']], gives: value([{ id: 1 }]) },
  {
    call: ['unflatten_rows', [[1, 'a']], [{ name: 'id' }, { name: 'name' }]],
    gives: value([{ id: 1, name: 'a' }]),
  },
  {
    call: ['schema', S],
    gives: value({
      format: [
        { name: 'id', type: 'unsigned' },
        { name: 'bucket_id', is_nullable: true },
      ],
      indexes: {
        2: { id: 2, name: 'age', unique: false, parts: [{ fieldno: 4, is_nullable: true }] },
      },
    }),
  },
  { call: ['schema', 'nothings'], gives: error('SchemaError', 'SCHEMA_MISSING') },
  { call: ['routes', S], gives: value({ sharding_key: ['id'], ranges: [{ first: 1 }] }) },
  { call: ['routes', 'nothings'], gives: error('RoutesError', 'SCHEMA_MISSING') },
  {
    call: ['storage_info'],
    gives: value({ 'storage-1-0': { status: 'running', is_master: true } }),
  },
  {
    call: ['explain', S, [['=', 'age', 5]]],
    gives: value({ index: 'age', iterator: 'EQ', key: [5] }),
  },
  { call: ['cfg', { stats: true }], gives: value({ stats: true, stats_driver: 'metrics' }) },
  { call: ['cfg', { stat: true }], gives: raised(/stat/) },
  { call: ['get', S, 1, only], gives: rows([1]) },
  { call: ['stats', S], gives: value({ get: { ok: { count: 1 }, error: { count: 0 } } }) },
  { call: ['reset_stats'], gives: value(true) },
  { call: ['stats'], gives: value({ spaces: {} }) },
  { call: ['cfg', { stats: false }], gives: value({ stats: false }) },
  { call: ['pairs', S], gives: error('SelectError', 'NOT_SUPPORTED') },
  { call: ['readview'], gives: error('ReadviewError', 'NOT_SUPPORTED') },
  { call: ['locate', S, 1], gives: error('LocateError', 'NOT_SUPPORTED') },
  { call: ['nothing'], gives: raised(/no function "nothing"/) },
];

const soon = { timeout: 0.3 };
/**
 * Call options that address one of the 300 buckets. `moving` is the last bucket of the first replica set, and `away` is
 * a bucket of the second.
 */
const moving = { bucket_id: 150 };
const away = { bucket_id: 300, ...soon };

/** The expected outcomes while the cluster has a fault. */
export const faultCases = {
  /** Each replica set has more rows than the scan limit. */
  large: [
    {
      call: [
        'select',
        S,
        [
          ['>=', 'id', 0],
          ['==', 'name', 'Nobody'],
        ],
        { timeout: 30 },
      ],
      gives: error('SelectError', 'REQUEST_INVALID', /fullscan/),
    },
    {
      call: [
        'count',
        S,
        [
          ['>=', 'id', 0],
          ['==', 'name', 'Nobody'],
        ],
        { timeout: 30 },
      ],
      gives: error('CountError', 'REQUEST_INVALID', /fullscan/),
    },
  ],
  /** The second replica set's leader is frozen, and the cluster has not detected that yet. */
  frozen: [
    {
      call: ['replace', S, [0, null, 'Ann'], away],
      gives: error('ReplaceError', 'OUTCOME_UNKNOWN'),
    },
  ],
  /** The second replica set died while it was receiving a bucket. */
  dead: [
    {
      call: ['insert', S, [0, null, 'Ann'], away],
      gives: error('InsertError', 'NO_LEADER', /safe to try again/),
    },
    { call: ['get', S, 0, away], gives: error('GetError', 'NO_LEADER') },
    { call: ['select', S, null, { first: 1, ...soon }], gives: error('SelectError', 'NO_LEADER') },
    { call: ['truncate', S, soon], gives: error('TruncateError', 'NO_LEADER') },
    { call: ['insert', S, [0, null, 'Ann'], moving], gives: error('InsertError', 'BUCKET_MOVING') },
    { call: ['get', S, 0, moving], gives: rows() },
  ],
  /** The second replica set was removed together with its buckets. */
  lost: [
    {
      call: ['insert', S, [0, null, 'Ann'], away],
      gives: error('InsertError', 'NO_ROUTE_TO_BUCKET', /bucket 300\. .* remake/),
    },
    { call: ['get', S, 0, away], gives: error('GetError', 'NO_ROUTE_TO_BUCKET') },
    { call: ['truncate', S, soon], gives: error('TruncateError', 'NO_ROUTE_TO_BUCKET') },
  ],
  /** The leader of the second replica set responds, but cannot get its writes acknowledged. */
  unacknowledged: [
    {
      call: ['truncate', S],
      gives: error('TruncateError', 'PARTLY_DONE', /succeeded on 1 replica sets and failed on 1/),
    },
  ],
} satisfies Record<string, readonly CrudCase[]>;

export const crudCases: readonly CrudCase[] = [...writes, ...manyWrites, ...reads, ...tellsOf];
