/** The allowed arrows: `runtime/README.md` lists the subsystems. */
const tests = '\\.test\\.ts$|^test/';
const core = '^(runtime|operator)/src.*/core/';
/** The internal entry points that a `core/` folder may import. */
const internal = '^runtime/src/internal/(index|config|contract)\\.ts$';
const foundation = '^runtime/src/internal/foundation\\.ts$';

/** The folders of `runtime/src`. Each may import only from those before it. */
const subsystems = [
  'foundation',
  'contract',
  'net',
  'storage',
  'state-provider',
  'membership',
  'config',
  'events',
  'auth',
  'replication',
  'failover',
  'repair',
  'roles',
  'sharding',
  'crud',
  'schema',
  'reference',
  'functions',
  'live',
  'jobs',
  'streams',
  'evolution',
  'backup',
  'built-in-roles',
  'admin',
  'server',
  'metrics',
  'stateboard',
  'launcher',
  'client',
  'browser',
  'instance',
  'internal',
  'testing',
  'test-doubles',
];

/** The Node platform, and the programs and libraries that are no part of an instance. Only they reach the real world. */
const outside = [
  '^runtime/src/.*/adapters/',
  // These helpers only compute or allocate.
  '^runtime/src/foundation/node/(?!(clone-proxies|collect-soon|javascript-parser|native-bytes)\\.ts$)',
  '^runtime/src/launcher/(?!(held|held-leadership)\\.ts$)',
  '^runtime/src/(stateboard|client|browser|internal|testing|test-doubles)/',
  '^runtime/src/instance/run-cluster\\.ts$',
  '^runtime/src/index\\.ts$',
];

/** Code that gets its world from a `Platform`, so that the simulator can run it. `.oxlintrc.jsonc` checks its globals. */
const instance = { path: '^runtime/src/', pathNot: [tests, ...outside] };

module.exports = {
  forbidden: [
    { name: 'no-cycles', severity: 'error', from: {}, to: { circular: true } },
    ...subsystems.slice(0, -1).map((name, index) => ({
      name: `${name}-imports-only-earlier-subsystems`,
      severity: 'error',
      from: { path: `^runtime/src/${name}/`, pathNot: tests },
      to: { path: `^runtime/src/(${subsystems.slice(index + 1).join('|')})/` },
    })),
    {
      name: 'every-folder-is-a-listed-subsystem',
      severity: 'error',
      from: {},
      to: { path: '^runtime/src/[^/]+/', pathNot: `^runtime/src/(${subsystems.join('|')})/` },
    },
    {
      name: 'core-is-pure',
      severity: 'error',
      from: { path: [core, internal], pathNot: tests },
      to: {
        pathNot: [
          core,
          internal,
          foundation,
          '^runtime/src/contract/',
          '^runtime/src/foundation/(app-error|assert|backoff|check-options|clock-trust|copy-data|effect|errors|error-frames|error-numbers|guards/budget|hide-keys|in-turn|linked-list|loopback|node/javascript-parser|node/native-bytes|queue|repeated-options|suggest|timer-delay|timestamps)\\.ts$',
          '^operator/src/api/',
          'node_modules/(zod|@noble/hashes|msgpackr|yaml|croner|acorn|leven)/',
        ],
      },
    },
    {
      name: 'operator-ports-are-interfaces',
      severity: 'error',
      from: { path: '^operator/src/ports/' },
      to: {
        pathNot: [core, internal, foundation, '^operator/src/(api|ports)/'],
      },
    },
    {
      name: 'instance-knows-no-adapter',
      severity: 'error',
      from: instance,
      to: { path: [...outside, 'node_modules/(@aws-sdk|@grpc|etcd3|undici)/'] },
    },
    {
      name: 'instance-uses-no-io',
      severity: 'error',
      // The version is read from `package.json` while the code loads, and `node:zlib` provides CRC-32.
      from: {
        ...instance,
        pathNot: [...instance.pathNot, '/(runtime-version|native-bytes)\\.ts$'],
      },
      to: {
        dependencyTypes: ['core'],
        dependencyTypesNot: ['type-only'],
        pathNot: '^(node:)?(async_hooks|buffer|crypto|module|path|stream|url|util|vm)$',
      },
    },
    {
      name: 'binary-protocol-knows-no-http',
      severity: 'error',
      from: { path: '^runtime/src/server/(?!http/|adapters/)', pathNot: tests },
      to: { path: '^runtime/src/server/http/' },
    },
    {
      name: 'controller-knows-no-adapter',
      severity: 'error',
      from: { path: '^operator/src/controller/', pathNot: tests },
      to: { path: '^operator/src/adapters/' },
    },
    {
      name: 'controller-uses-no-io',
      severity: 'error',
      from: { path: '^operator/src/controller/', pathNot: tests },
      to: { dependencyTypes: ['core'] },
    },
    {
      name: 'testing-stays-in-tests',
      severity: 'error',
      from: { path: '^(runtime|operator|cli)/src/', pathNot: [tests, '/(testing|test-doubles)/'] },
      to: { path: '^(runtime|operator|cli)/src/(testing|test-doubles)/' },
    },
    {
      name: 'operator-sees-only-the-contract',
      severity: 'error',
      from: { path: '^operator/src/', pathNot: tests },
      to: {
        path: '^runtime/src/',
        pathNot: '^runtime/src/internal/(?!(data|host|wire)\\.ts$)',
      },
    },
    {
      name: 'runtime-knows-no-operator',
      severity: 'error',
      from: { path: '^runtime/' },
      to: { path: '^(operator|cli)/' },
    },
    {
      name: 'ui-bundles-only-the-text-and-yaml-readers',
      severity: 'error',
      from: { path: '^ui/src/' },
      to: {
        path: '^(runtime|operator|cli)/',
        pathNot: '^runtime/src/contract/parsing/(text|yaml)\\.ts$',
        dependencyTypesNot: ['type-only'],
      },
    },
    {
      name: 'browser-client-imports-only-types',
      severity: 'error',
      from: { path: '^runtime/src/browser/', pathNot: tests },
      to: {
        pathNot: [
          '^runtime/src/browser/',
          '^runtime/src/foundation/backoff\\.ts$',
          'node_modules/react/',
        ],
        dependencyTypesNot: ['type-only'],
      },
    },
    {
      name: 'react-stays-optional',
      severity: 'error',
      from: { path: '^(runtime|operator|cli)/src/', pathNot: '^runtime/src/browser/react/' },
      to: { path: ['^runtime/src/browser/react/', 'node_modules/react/'] },
    },
    {
      name: 'client-package-passes-on-the-clients',
      severity: 'error',
      from: { path: '^client/src/' },
      to: { pathNot: '^runtime/src/(client|browser|browser/react)/index\\.ts$' },
    },
    {
      // The other packages must install without the client's tarball.
      name: 'nothing-needs-the-client-package',
      severity: 'error',
      from: { path: '^(runtime|operator|cli|ui)/' },
      to: { path: '^client/' },
    },
    {
      name: 'operator-knows-no-cli',
      severity: 'error',
      from: { path: '^operator/' },
      to: { path: '^cli/' },
    },
  ],
  options: {
    tsPreCompilationDeps: true,
    tsConfig: { fileName: 'tsconfig.base.json' },
    enhancedResolveOptions: {
      conditionNames: ['source', 'import', 'node', 'default'],
      exportsFields: ['exports'],
    },
    exclude: { path: '(^|/)dist/' },
    doNotFollow: { path: 'node_modules' },
  },
};
