/**
 * Names the test that shows each feature on real processes. CI fails unless every one of them runs and passes
 * (`missing-tests.ts`), so a feature cannot lose its last such test unnoticed. Whoever renames, moves or deletes one of
 * these tests names its replacement here.
 *
 * The tests of tracing, the GraphQL API and the migration from Cartridge run their instances inside the test's process.
 */

/** The title is that of a test in the file, or in a module that the file takes steps from. */
export type FeatureTests = Readonly<Record<string, readonly [file: string, title: string]>>;

export const FEATURE_TESTS: FeatureTests = {
  // Writing an application
  'The tutorial': [
    'test/integration/install.test.ts',
    'adds a space, a job and a live page to the running cluster',
  ],
  'Hot reload': [
    'test/local/reload.test.ts',
    'serves the new code of imported files, in the same process and term, with the same rows',
  ],
  'Mutations and their retries': [
    'test/integration/releases/mixed-mutations.test.ts',
    'runs each mutation once through leader kills, beside the last release',
  ],
  'The refusal of a release that is too old': [
    'test/integration/releases/too-old.test.ts',
    'exits with advice, and changes no file',
  ],
  'Reference spaces, which hold the prices of the shop': [
    'test/integration/shop-page.test.ts',
    'shows a transfer from one window in the other, and a new order',
  ],
  'Faulty functions, overload, merges, a second site, hibernation, a frozen or lost replica set, and full storages':
    [
      'test/integration/lifecycle.test.ts',
      'merges, changes its site, hibernates, and keeps working when it is full',
    ],
  'Live queries and access rules in browsers': [
    'test/integration/shop-page.test.ts',
    "does not let a customer watch another's data, or spend another's money",
  ],
  "The order of a page's mutations": [
    'test/integration/board-page.test.ts',
    'keeps the order of moves through a leader kill, and none jumps back',
  ],
  "The client's own package": [
    'test/integration/client-package.test.ts',
    'brings at most 10 packages and 10 MB into an empty project, and no native module',
  ],
  'Server rendering': [
    'test/integration/client-package.test.ts',
    "hydrates a Next.js page without a change, and then shows another user's write",
  ],
  Totals: [
    'test/local/totals.test.ts',
    'a total that a rollout adds follows an import and the buckets',
  ],
  Jobs: [
    'test/integration/up/jobs-and-streams.test.ts',
    'bring every committed job and no other to the ledger, in order for each key',
  ],
  'Change streams': [
    'test/integration/up/jobs-and-streams.test.ts',
    'make the mirror equal to `tonearm export`, without a gap in the event numbers',
  ],
  'Outside workers and sharded-queue': [
    'test/integration/up/jobs-and-streams.test.ts',
    'outside workers lose no job and no task when leaders die',
  ],
  'Background tasks': [
    'test/local/documented-roles.test.ts',
    'background work: a task saves the quotes of a feed on both replica sets',
  ],
  'Mutations across keys': [
    'test/local/documented-roles.test.ts',
    'across keys: a gift is never seen half done, and a donation is credited or refunded',
  ],
  'A queryAll beside mutations across keys': [
    'test/local/direct-client.test.ts',
    'a queryAll sees each transfer between two replica sets whole, also in a watch',
  ],
  'Globally unique values': [
    'test/local/documented-roles.test.ts',
    'unique values: an address has one owner, also while users race for it',
  ],
  'Erasing a person': [
    'test/local/documented-roles.test.ts',
    'erasing a person: a mutation and the command erase keys on both replica sets',
  ],
  'Schema changes in a rollout': [
    'test/integration/up/evolution.test.ts',
    'returns the stored row under its new names after the rollout',
  ],
  'Restarts of disk spaces': [
    'test/local/disk-restarts.test.ts',
    'equals a model after each of many restarts, clean and killed, without a rebuild',
  ],
  'Indexes of disk spaces': [
    'test/integration/three-instances.test.ts',
    'has every row on every member',
  ],
  'Jobs for every row': [
    'test/local/for-each.test.ts',
    'visits each row once, although it is paused and a leader is killed',
  ],

  // Clients and tools
  'The TypeScript client': [
    'test/local/client.test.ts',
    'loses and repeats no write when a leader is killed, and then a router',
  ],
  crud: ['test/integration/crud-connectors.test.ts', 'are also served over HTTP'],
  'Tarantool connectors': [
    'test/integration/crud-connectors.test.ts',
    'write rows to the buckets that the rows name',
  ],
  'Import and export': [
    'test/local/import-export.test.ts',
    'keep every value and type through JSON Lines',
  ],
  'SQL through DuckDB': [
    'test/integration/analytics.test.ts',
    "gives the guide's queries the sums of the cluster, also after the folder has moved",
  ],
  'tonearm intent': [
    'test/local/direct-client.test.ts',
    'names the holder of a lock whose home is frozen, and discards its intent',
  ],
  'Migration from Cartridge': [
    'test/integration/import-connectors.test.ts',
    'takes each bucket of a Cartridge cluster from its owner',
  ],
  'The GraphQL API': [
    'test/local/graphql-cluster.test.ts',
    'bootstraps vshard, applies a schema and turns on stateful failover',
  ],
  'Copies of a data directory': [
    'test/local/graphql-cluster.test.ts',
    "reports a copy of a leader's data directory, which does not lead",
  ],
  'The Web UI': [
    'test/integration/web-ui/tutorial.test.ts',
    'probes, configures and joins the instances, and bootstraps vshard',
  ],
  'The audit log': [
    'test/local/router.test.ts',
    "counts a token's calls on every instance, and finds them by key",
  ],
  'The kubectl plugin and the console': [
    'test/integration/up/kubectl.test.ts',
    'promotes a follower, whose console then finds a leader',
  ],
  'Metrics and alerts': [
    'test/integration/monitoring.test.ts',
    'fires alerts and counts the failover when a leader is killed',
  ],
  Tracing: [
    'test/local/tracing.test.ts',
    'follows concurrent HTTP requests from the router to the storage',
  ],

  // Deploying and operating
  'tonearm up': ['test/local/up-employees.test.ts', 'finds its rows when it is started again'],
  'tonearm deploy': [
    'test/kubernetes/app-deploy.test.ts',
    'installs the operator, and ends with a serving cluster and commands that work',
  ],
  'The Helm charts': [
    'test/kubernetes/charts-wait.test.ts',
    'fails an upgrade to a missing image and rolls back, with no failed write',
  ],
  'Running without Kubernetes': [
    'test/local/host-cluster.test.ts',
    'sets up the replica sets and their buckets',
  ],
  'Packing for hosts': [
    'test/integration/install.test.ts',
    'makes a deb whose units are valid, and whose ExecStart serves requests',
  ],
  'Managed etcd': [
    'test/integration/managed-etcd.test.ts',
    'reports and replaces a member that lost its volume',
  ],
  'Config changes': [
    'test/kubernetes/employees-config.test.ts',
    'changes once for one edit, and every instance reports it',
  ],
  'Config changes while an instance is down': [
    'test/local/client.test.ts',
    'has a cluster that revokes a token and lists jobs while instances are frozen',
  ],
  'Rolling updates and drains': [
    'test/kubernetes/production.test.ts',
    'updates both storages at once, leaders last and before routers, and fails no write in a drain',
  ],
  Upgrades: [
    'test/integration/up/release-0-6.test.ts',
    'starts with its rows, users, config history and events, and continues its archive',
  ],
  'Scaling and rebalancing': [
    'test/kubernetes/employees-scale.test.ts',
    'removes a replica set once its buckets have moved, and keeps its volumes',
  ],
  Autoscaling: [
    'test/integration/up/sharding.test.ts',
    'adds one replica set above the threshold, which then relieves the first',
  ],
  'Grants of users and tokens': [
    'test/integration/releases/grants.test.ts',
    'enforces grants, also beside the last release',
  ],
  'Users and Secrets': [
    'test/integration/up/secrets.test.ts',
    "logs a manifest's user in, and rotates the password when its Secret is edited",
  ],
  'TLS and its rotation': [
    'test/integration/up/rollout.test.ts',
    'rotates the CA, and rejects certificates of the old one',
  ],
  'Encrypted backups': [
    'test/integration/up/backup.test.ts',
    'encrypts with its own key, which the offline commands need',
  ],
  'Scheduled backups and point-in-time restores': [
    'test/kubernetes/restore.test.ts',
    'has the same rows when it is restored to just before the truncate',
  ],

  // Surviving faults
  'Failover in mode stateful': [
    'test/kubernetes/employees-failover.test.ts',
    'is replaced when its data process is killed',
  ],
  'Failover in mode raft': [
    'test/integration/provider-change.test.ts',
    'replaces a leader that is killed in mode raft, and loses no acknowledged write',
  ],
  'Failover in mode eventual': [
    'test/integration/provider-change.test.ts',
    'replaces a leader that is killed in mode eventual, and all members end with the same rows',
  ],
  'Changing the state provider': [
    'test/integration/provider-change.test.ts',
    'moves to another provider, and away from one that is gone',
  ],
  'An outage of etcd': [
    'test/integration/provider-away.test.ts',
    'keeps writing while etcd is down, and is replaced only once etcd is back',
  ],
  'A leader that is cut off': [
    'test/containers/failover.test.ts',
    'replaces a leader that is cut off, which then serves no stale read and accepts no write',
  ],
  'A leader that stalls': [
    'test/integration/busy-leader.test.ts',
    'is replaced if the stall exceeds the limit, and applies nothing afterwards',
  ],
  'A hung disk': ['test/integration/three-instances.test.ts', 'says so and gives way'],
  'A full disk': [
    'test/integration/disk-full.test.ts',
    'rejects writes, serves reads, and loses nothing that was acknowledged',
  ],
  'The WAL after a kill': [
    'test/local/log-survives-kill.test.ts',
    'has every acknowledged row, without gaps, in mode fsync',
  ],
  'An interrupted join': [
    'test/integration/three-instances.test.ts',
    'completes its join after a restart, with the rows that changed meanwhile',
  ],
  'Single sign-on in the Web UI': [
    'test/integration/up/single-sign-on.test.ts',
    'logs a person in to the Web UI, at the page that they asked for, and out again',
  ],
  'Single sign-on from the CLI': [
    'test/integration/up/single-sign-on.test.ts',
    'logs a person in from the CLI, whose session --kubernetes then uses',
  ],
  'A wrong clock': [
    'test/integration/three-instances.test.ts',
    'raises an issue and expires no row, until the clock is corrected',
  ],
  'A tie between clocks': [
    'test/integration/three-instances.test.ts',
    'expires rows by the earliest clock while none has a majority',
  ],
  'Copies that differ': [
    'test/integration/three-instances.test.ts',
    'is found by tonearm verify, and rebuilt after tonearm repair choose',
  ],
  'Rebuilding a damaged copy': [
    'test/kubernetes/repair.test.ts',
    'rebuilds a follower whose WAL is damaged, and keeps the damaged file',
  ],
  'Old copies in aside/': [
    'test/local/router.test.ts',
    'lists the old copy, does not put it back under a leader, and deletes it',
  ],
  'A power cut of everything': [
    'test/local/power-cut.test.ts',
    'keeps every acknowledged write of two replica sets, and comes back without an issue',
  ],
  'A node that loses power': [
    'test/kubernetes/production.test.ts',
    "resumes writes automatically after losing the operator's node, or any node in a soak",
  ],
  'A deleted Node': [
    'test/kubernetes/repair.test.ts',
    "replaces the volumes of the leader's deleted Node, and retains them",
  ],
};
