/**
 * What to send to each route, GraphQL field and command, and what a login with `GRANTS` must get.
 *
 * Add an entry for anything new. A route or field needs none if its operation declares `grants: 'denied'`, because the
 * test then expects a rejection. If an admin sees rows or keys there, store `SECRET` for it in `shop.ts`, and end the
 * entry with `HOLDS_SECRET`. No request may contain a marker, which an error could repeat.
 */
import { ANN, LOCKED_BUCKET, RECEIPT } from './shop.ts';

export const GRANTS = {
  read: ['order'],
  write: ['order'],
  execute: [
    'shop.order',
    'shop.place',
    'shop.crash',
    'shop.take',
    'tonearm.stream.orders',
    'tonearm.jobs.ship.*',
  ],
};

/** `shows` succeeds with the visible marker, and `runs` just succeeds. `fails` is any error except a lack of rights. */
export type Outcome = 'shows' | 'runs' | 'refused' | 'fails';
/** The same request shows the secret marker to an admin, which proves that there was something to hide. */
export const HOLDS_SECRET = true;
export type Probe<Request> = readonly [outcome: Outcome, request?: Request, holdsSecret?: true];
export type Probes<Request> = Readonly<Record<string, readonly Probe<Request>[]>>;

export interface Sent {
  /** Replaces the parameter in the path. */
  readonly at?: string;
  /** In `query` and `body`, `$a` stands for the UUID of replica set `a`, and `$other` for that of a failed instance. */
  readonly query?: string;
  readonly body?: unknown;
  readonly msgpack?: readonly unknown[];
  readonly headers?: Readonly<Record<string, string>>;
}

const RUNS = [['runs']] as const;
const REFUSED = [['refused']] as const;
const HIDES = [['runs', {}, HOLDS_SECRET]] as const;
const ofAnn = [['==', 'owner', ANN]];
const tuple = [null, 'bob', 'text'];
const object = { owner: 'bob', text: 'text' };
const operations = [['=', 'text', 'other']];
const OWN_SPACES = [
  '_job',
  '_receipt',
  '_idempotency_key',
  '_stream_log:secrets',
  '_intent',
  '_merge_changes',
];

/** Returns the probes of something that reads the space that it is given. */
function reads<Request>(request: (space: string) => Request): readonly Probe<Request>[] {
  return [
    ['shows', request('order')],
    ['refused', request('vault'), HOLDS_SECRET],
  ];
}

/** Returns the probes of something that uses a space, without showing stored rows. */
function uses<Request>(request: (space: string) => Request): readonly Probe<Request>[] {
  return [
    ['runs', request('order')],
    ['refused', request('vault')],
  ];
}

const crud = (args: object) => uses((space) => ({ body: { space, ...args } }));
const rows = (...args: unknown[]) => uses((space) => ({ msgpack: [space, ...args] }));
const ofStream = (outcome: Outcome, body: object): readonly Probe<Sent>[] => [
  [outcome, { at: 'orders', body }],
  [
    'refused',
    { at: 'secrets', body },
    ...(outcome === 'shows' ? ([HOLDS_SECRET] as const) : []),
  ] as Probe<Sent>,
];

/** An admin operation is listed by its name, and any other route by its method and path. */
export const ROUTES: Probes<Sent> = {
  getStatus: [
    ['runs', {}, HOLDS_SECRET],
    ['runs', { query: 'of=$other&extended=true' }, HOLDS_SECRET],
    ['runs', { query: 'of=$b1&extended=true' }, HOLDS_SECRET],
  ],
  getTopology: HIDES,
  getFailoverStatus: [...HIDES, ['runs', { query: 'extended=true' }, HOLDS_SECRET]],
  getMigrations: HIDES,
  getOperatorStatus: HIDES,
  getStreams: HIDES,
  getFunctionStats: HIDES,
  listEvents: [['runs', { query: 'limit=1000' }, HOLDS_SECRET]],
  streamEvents: [['runs', { query: 'limit=1000' }, HOLDS_SECRET]],
  listIntents: [...HIDES, ['runs', { query: `bucket=${LOCKED_BUCKET}` }, HOLDS_SECRET]],
  getBusiestKeys: [['shows', {}, HOLDS_SECRET]],
  getLargestKeys: [['shows', {}, HOLDS_SECRET]],
  listMergeConflicts: [['refused', { query: 'replicaSet=a' }, HOLDS_SECRET]],
  readRows: [
    ...reads((space) => ({ body: { space, conditions: ofAnn } })),
    ...reads((space) => ({ body: { space, replicaSet: '$a' } })),
    ...OWN_SPACES.map((space): Probe<Sent> => ['refused', { body: { space, replicaSet: '$a' } }]),
  ],
  showKey: [
    ['runs', { body: { key: ANN } }],
    ['refused', { body: { key: ANN, spaces: ['order', 'vault'] } }],
  ],
  exportKey: [
    ['shows', { body: { key: ANN } }, HOLDS_SECRET],
    ...reads((space) => ({ body: { key: ANN, spaces: [space] } })),
  ],
  runFunction: [
    ['shows', { at: 'shop.order', body: {} }],
    ['refused', { at: 'shop.secret', body: {} }, HOLDS_SECRET],
    ['fails', { at: 'shop.crash', body: {} }, HOLDS_SECRET],
  ],
  listJobs: [
    ['shows', { at: 'ship' }],
    ['refused', { at: 'leak' }, HOLDS_SECRET],
  ],
  retryJobs: [
    ['runs', { body: { name: 'ship' } }],
    ['refused', { body: { name: 'leak' } }],
    ['refused', { body: { id: '$leak' } }],
  ],
  cancelJobs: [
    ['runs', { body: { name: 'ship', state: 'delayed' } }],
    ['refused', { body: { name: 'leak', state: 'dead' } }],
    ['refused', { body: { id: '$leak' } }],
  ],
  promote: [
    ['fails', { body: { replicaSetUuid: '$a', to: '$other' } }],
    ['refused', { body: { replicaSetUuid: '$a', force: true } }],
    ['refused', { body: { leaders: [{ replicaSetUuid: '$a' }], force: true } }],
  ],
  crudSchema: [['runs', { msgpack: [] }]],
  crudRoutes: [['runs', { msgpack: ['vault'] }]],
  crudSelect: reads((space) => ({ msgpack: [space, ofAnn] })),
  crudLen: rows(),
  crudInsertMany: rows([tuple]),
  crudReplaceMany: rows([tuple]),
  crudCheckInsertMany: rows([tuple]),
  crudCheckReplaceMany: rows([tuple]),
  crudReserveKeys: rows([tuple]),
  runGraphql: [['runs', { body: { query: '{ servers { message } }' } }, HOLDS_SECRET]],

  ...Object.fromEntries(
    `takeSnapshot listRoles listFunctions getClusterConfig downloadConfig getConfigFiles getConfigHistory diffConfig
    getConfigSchemas getFailover getStateProviderStatus pauseFailover resumeFailover listVshardGroups getRebalancer
    getBucketMap getLargestBuckets planRebalance unpinBuckets listDoubledBuckets listAside getSchema describeApplication
    listSpaces getJobs listBackups listBackupKeys getRestore getActivity getJobRuns listApplicationFunctions logOut getSession
    getOwnUser getAuthSettings getOpenApi listRoutes getUiSettings getChange`
      .split(/\s+/)
      .map((name) => [name, RUNS]),
  ),
  restartReplication: [['runs', { body: { uuids: [] } }]],
  pinBuckets: [['runs', { body: { buckets: [5] } }]],
  moveBucket: [['runs', { body: { bucket: 5, to: 'a' } }]],
  startVerification: [['runs', { body: { replicaSet: 'a' } }]],
  getVerification: [['runs', { query: 'replicaSet=a' }]],
  getBackup: [['fails']],
  getFunction: [['fails']],
  getUiPage: [['fails']],
  getSsoStatus: RUNS,
  endSsoSession: RUNS,
  ...Object.fromEntries(
    ['startSsoLogin', 'finishSsoLogin', 'renewSsoSession', 'createSsoLoginCode'].map((name) => [
      name,
      [['fails']] as const,
    ]),
  ),
  logIn: [['runs', { body: { username: 'support', password: 'password' } }]],
  changeOwnPassword: [['fails', { body: { currentPassword: 'password' } }]],

  'POST /crud/get': reads((space) => ({ body: { space, key: [ANN] } })),
  'POST /crud/select': [
    ...reads((space) => ({ body: { space, conditions: ofAnn } })),
    ...OWN_SPACES.map((space): Probe<Sent> => ['refused', { body: { space } }]),
  ],
  'POST /crud/min': reads((space) => ({ body: { space } })),
  'POST /crud/max': reads((space) => ({ body: { space } })),
  'POST /crud/update': reads((space) => ({ body: { space, key: [ANN], operations: [] } })),
  'POST /crud/delete': crud({ key: ['bob'] }),
  'POST /crud/insert': crud({ tuple: [null, 'cat', ''] }),
  'POST /crud/insert_object': crud({ object: { owner: 'eve', text: '' } }),
  'POST /crud/insert_many': crud({ tuples: [tuple] }),
  'POST /crud/insert_object_many': crud({ objects: [object] }),
  'POST /crud/replace': crud({ tuple }),
  'POST /crud/replace_object': crud({ object }),
  'POST /crud/replace_many': crud({ tuples: [tuple] }),
  'POST /crud/replace_object_many': crud({ objects: [object] }),
  'POST /crud/upsert': crud({ tuple, operations }),
  'POST /crud/upsert_object': crud({ object, operations }),
  'POST /crud/upsert_many': crud({ tuples_operation_data: [[tuple, operations]] }),
  'POST /crud/upsert_object_many': crud({ objects_operation_data: [[object, operations]] }),
  'POST /crud/explain': crud({ conditions: ofAnn }),
  'POST /crud/count': crud({ conditions: ofAnn }),
  'POST /crud/len': crud({}),
  'POST /crud/truncate': [['refused', { body: { space: 'vault' } }]],
  'POST /crud/schema': RUNS,
  'POST /crud/routes': [
    ['runs', { body: { space: 'order' } }],
    ['refused', { body: { space: 'vault' } }],
  ],
  'POST /crud/storage_info': REFUSED,
  'POST /crud/stats': REFUSED,
  'POST /crud/reset_stats': REFUSED,
  'POST /crud/cfg': REFUSED,
  'GET /crud/openapi.json': RUNS,

  'GET /functions/openapi.json': RUNS,
  'POST /functions/shop/order': [['shows']],
  'POST /functions/shop/secret': [['refused', {}, HOLDS_SECRET]],
  'POST /functions/shop/crash': [['fails', {}, HOLDS_SECRET]],
  'POST /functions/shop/take': [['runs', { headers: RECEIPT }, HOLDS_SECRET]],
  'POST /functions/shop/place': [['runs', { body: object }]],
  'POST /functions/shop/store': [['refused', { body: object }]],
  'POST /functions/shop/enqueue': REFUSED,
  'POST /functions/shop/crawl': REFUSED,
  'POST /functions/shop/lock': REFUSED,
  'POST /functions/shop/ping': REFUSED,
  'POST /streams/:name/read': ofStream('shows', { waitMs: 2000 }),
  'POST /streams/:name/watch': ofStream('shows', { watcher: 'w' }),
  'POST /streams/:name/acknowledge': ofStream('fails', { handle: '' }),
  'POST /streams/:name/release': ofStream('fails', { handle: '' }),

  'POST /internal/:method': REFUSED,
  'POST /login': [['runs', { body: { username: 'support', password: 'password' } }]],
  'POST /logout': RUNS,
  'GET /health/live': RUNS,
  'GET /health/ready': RUNS,
  'GET /health/startup': RUNS,
  'GET /metrics': RUNS,

  'POST /api/build': [['runs', { body: {} }]],
  'POST /api/call/:name': [
    ['runs', { at: 'ping', body: {} }],
    ['fails', { at: 'secret', body: {} }],
  ],
  'POST /api/watch': [['fails', { body: {} }]],
  'POST /api/watch/change': [['fails', { body: {} }]],

  'GET /site/unaware': [['refused', {}, HOLDS_SECRET]],
  'GET /site/by-role': HIDES,
  'GET /site/orders': [['shows']],
  'GET /site/spaces/:name': reads((at) => ({ at })),
  'GET /site/as/:name': reads((at) => ({ at })),
};

/** These serve the Web UI's files, which need not have been built. */
export const STATIC_ROUTES: readonly string[] = ['GET /', 'GET /admin', 'GET /admin/ui/:name'];

/** A request is the field's arguments. Every subfield is selected. */
export const FIELDS: Probes<string> = {
  'Query.servers': [['runs', '', HOLDS_SECRET]],
  'Query.replicasets': [['runs', '', HOLDS_SECRET]],
  'Query.unaware': [['refused', '', HOLDS_SECRET]],
  'Query.orders': [['shows']],
  'Apicluster.issues': [['runs', '', HOLDS_SECRET]],
  'Apicluster.events': [['runs', '(limit: 1000)', HOLDS_SECRET]],
  ...Object.fromEntries(
    `self known_roles managed_by_operator webui_blacklist suggestions cluster_compression failover failover_params
    failover_state_provider_status failover_paused vshard_groups vshard_known_groups vshard_bucket_count
    can_bootstrap_vshard config config_version config_history config_diff config_schemas schema auth_params`
      .split(/\s+/)
      .map((name) => [`Apicluster.${name}`, RUNS]),
  ),
  'Apicluster.users': [['refused'], ['runs', '(username: "support")']],
  'MutationApicluster.restart_replication': RUNS,
  'MutationApicluster.failover_pause': RUNS,
  'MutationApicluster.failover_resume': RUNS,
  'MutationApicluster.failover_promote': [
    ['refused', '(replicaset_uuid: "$a", instance_uuid: "$other", force_inconsistency: true)'],
  ],
};

/** These commands take no API token. They use files, processes or Kubernetes, or a console, which needs an admin. */
export const LOCAL_COMMANDS: readonly string[] = [
  ...[
    'create',
    'build',
    'pack',
    'deploy',
    'up',
    'down',
    'kubeconfig',
    'completion',
    '__complete',
    'terms',
  ],
  ...['status', 'start', 'stop', 'logs', 'clean', 'enter', 'connect', 'backup verify'],
  ...['log show', 'log verify', 'log dump', 'log reseed'],
  ...['repair list-topology', 'repair remove-instance', 'repair set-leader', 'repair set-uri'],
];

const refused = (args: string) => [['refused', args]] as const;
const runs = (args: string) => [['runs', args]] as const;

/** A request is the command's arguments. `$in` is a folder of input files, and what a command saves in `$out` is searched. */
export const COMMANDS: Probes<string> = {
  export: [
    ...reads((space) => `${space} $out/rows.jsonl`),
    ...uses((space) => `--folder $out ${space}`),
    ['refused', '--folder $out'],
  ],
  import: uses(
    (space) => `${space} $in/rows.jsonl --on-conflict replace --rejected $out/bad.jsonl`,
  ),
  'key show': [
    ['runs', ANN],
    ['refused', `${ANN} --space vault`],
  ],
  'key export': [
    ['shows', `${ANN} $out/key.jsonl`, HOLDS_SECRET],
    ['refused', `${ANN} $out/key.jsonl --space vault`, HOLDS_SECRET],
    ['refused', `${ANN} $out/key.jsonl --time 2020-01-01T00:00:00Z`],
  ],
  'key restore': refused(`${ANN} --time 2020-01-01T00:00:00Z --dry-run`),
  'key erase': refused(`${ANN} --yes`),
  call: [
    ['runs'],
    ['shows', 'shop/order'],
    ['refused', 'shop/secret', HOLDS_SECRET],
    ['fails', 'shop/crash', HOLDS_SECRET],
  ],
  top: [['shows', '', HOLDS_SECRET]],
  events: [
    ['runs', '--limit 1000', HOLDS_SECRET],
    ['refused', `--key ${ANN}`],
  ],
  'intent list': [['runs', `${LOCKED_BUCKET}`, HOLDS_SECRET]],
  'intent apply': [['fails', `${LOCKED_BUCKET} --yes`]],
  'intent discard': [['fails', `${LOCKED_BUCKET} --yes`]],
  'intent forget': [['fails', `${LOCKED_BUCKET} --yes`]],
  'job list': [['runs'], ['shows', 'ship --stacks'], ['refused', 'leak --stacks', HOLDS_SECRET]],
  'job retry': [
    ['runs', 'ship'],
    ['refused', 'leak'],
    ['refused', '--id $leak'],
  ],
  'job cancel': [
    ['refused', 'leak --status dead --yes'],
    ['refused', '--id $leak --yes'],
  ],
  'stream list': [['runs', '', HOLDS_SECRET]],
  'stream tail': [
    ['shows', 'orders --limit 30'],
    ['refused', 'secrets --limit 1', HOLDS_SECRET],
  ],
  'stream drop': refused('orders --yes'),
  'migrations status': [['runs', '', HOLDS_SECRET]],
  'failover status': [['runs', '', HOLDS_SECRET]],
  'failover promote': refused('a-1 --force --yes'),
  'failover dismiss-loss': refused('a'),
  'failover setup': refused('--file $in/failover.yml'),
  'failover set': refused('raft'),
  'repair conflicts': [['refused', 'a', HOLDS_SECRET]],
  'repair merge': refused('a'),
  'repair resolve': refused('a --all --side lost'),
  'repair disable': refused('a-1 --yes'),
  'repair enable': refused('a-1'),
  'repair rebuild': refused('a-1'),
  'repair choose': refused('a-1'),
  'repair dismiss': refused('a'),
  'repair put-back': refused('a-1 folder'),
  'repair delete-aside': refused('a-1 folder'),
  'rebalance move': runs('--bucket 5 --to a'),
  'rebalance pin': runs('5'),
  'rebalance plan': runs('--weight a=2'),
  'rebalance status': runs('--largest'),
  'replicasets setup': [['fails', '--file $in/replicasets.yml']],
  'replicasets save': runs('--file $out/replicasets.yml'),
  'replicasets join': [['fails', 'nobody --replicaset a']],
  'replicasets add-roles': refused('site --replicaset a'),
  'replicasets remove-roles': refused('site --replicaset router'),
  'replicasets set-weight': refused('2 --replicaset a'),
  'replicasets set-failover-priority': refused('a-1 --replicaset a'),
  'replicasets expel': refused('a-0 --yes'),
  'schema check': refused('$in/schema.yml'),
  'schema apply': refused('$in/schema.yml'),
  'config apply': refused('$in/schema.yml'),
  'config rollback': refused('1'),
  'config get': [['runs'], ['refused', '--show-secrets']],
  'backup create': [['refused'], ['refused', '--to /elsewhere']],
  'backup restore-replica-set': refused('a --dry-run'),
  profile: refused('a-1 $out/cpu'),
  verify: runs('a'),
  check: [['fails', '$in']],
  admin: [['runs', '--list']],
  'user add': refused('eve --password-file $in/password'),
  'user edit': refused('support --remove-grants'),
  'user remove': refused('watcher'),
  'token create': refused('eve'),
  'token revoke': refused('watcher'),
  login: [['fails', '--no-open']],
  logout: RUNS,
  'sso set': refused('$in/sso.yaml'),
  'db-user add': refused('eve --read vault --password-file $in/password'),
  'db-user grant': refused('eve --read vault'),
  'db-user revoke': refused('eve --read vault'),
  'db-user passwd': refused('eve --password-file $in/password'),
  'db-user remove': refused('eve'),
  ...Object.fromEntries(
    [
      ...['replicasets list', 'replicasets list-roles', 'replicasets list-vshard-groups'],
      ...[
        'failover pause',
        'failover resume',
        'rebalance unpin',
        'repair buckets',
        'repair list-aside',
      ],
      ...[
        'replicasets bootstrap-vshard',
        'schema get',
        'config history',
        'config diff',
        'backup list',
        'backup keys',
      ],
    ].map((name) => [name, RUNS]),
  ),
  ...Object.fromEntries(
    [
      ...['reload', 'failover disable', 'config reapply', 'ui'],
      ...['rebalance remake', 'rebalance pause', 'rebalance resume'],
      ...['job pause', 'job resume', 'stream pause', 'stream resume'],
      ...['user list', 'token list', 'db-user list', 'sso show', 'sso off'],
    ].map((name) => [name, REFUSED]),
  ),
};

export const INPUT_FILES: Readonly<Record<string, string>> = {
  'sso.yaml':
    '{ issuer: "https://provider.invalid", clientId: eve, groups: [{ name: eve, role: admin }] }',
  'rows.jsonl': JSON.stringify(object),
  password: 'password',
  'schema.yml': 'spaces: {}',
  'failover.yml': 'mode: raft',
  'replicasets.yml': 'a: { instances: [a-0, a-1], roles: [shop, site] }',
};
