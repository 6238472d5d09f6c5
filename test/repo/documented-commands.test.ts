/**
 * Checks that every command on the introductory pages is run by some test, and lists which test runs which. It fails if
 * a page gains an untested command, or if a test no longer runs its command.
 */
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { describe, it } from 'node:test';
import { parse } from 'yaml';
import { readTutorial } from '../support/projects/tutorial-blocks.ts';

const root = path.resolve(import.meta.dirname, '../..');
const pages = [
  ...[
    'README.md',
    'docs/guides/deploying-on-kubernetes.md',
    'docs/internals/storage.md',
    'docs/reference/binary-protocol.md',
  ],
  ...[
    'test/simulation/README.md',
    'docs/reference/schema.md',
    'docs/reference/failover.md',
    'docs/reference/crud.md',
  ],
  'docs/guides/scaling.md',
  'docs/guides/etcd.md',
  'docs/guides/connecting.md',
  'docs/guides/troubleshooting.md',
  'docs/guides/failover.md',
];

interface TestedCommand {
  /** The command as written on the page. `…` stands for a part that varies. */
  readonly command: string;
  readonly test: string;
  /** The helper file through which the test runs the command. Default: the test file itself. */
  readonly by?: string;
  /** The strings that the test or its helper file must contain, as evidence that it runs the command. */
  readonly words: readonly string[];
}

const LAPTOP = 'test/local/up-employees.test.ts';
const KUBECTL = 'test/integration/up/kubectl.test.ts';
const KUBECTL_STEPS = 'test/integration/up/steps/kubectl.ts';
const BOOTSTRAP = 'test/kubernetes/employees-bootstrap.test.ts';
const FIRST = 'test/integration/up/first-application.test.ts';
const SCALE = 'test/kubernetes/employees-scale.test.ts';
const EMPLOYEES = 'test/kubernetes/fixtures/employees.ts';
const GUIDE = 'test/kubernetes/fixtures/guide.ts';
const LOG = 'cli/src/commands/log.test.ts';
const SNAPSHOT = 'test/local/in-process/snapshot.ts';
const FAILOVER = 'test/simulation/features/failover-command.test.ts';
const CRUD = 'test/integration/crud-connectors.test.ts';
const SCHEMA = 'test/local/in-process/schema.ts';
const REBALANCE = 'test/simulation/features/steps/rebalance-command.ts';
const UP = 'test/support/clusters/tonearm-up.ts';
const CLIENT = 'test/integration/client-package.test.ts';
const SIMULATE = 'test/simulation/main.test.ts';

const tested: readonly TestedCommand[] = [
  { command: 'npm install', test: FIRST, words: ["npm('install')"] },
  { command: 'npm run tonearm -- up', test: FIRST, words: ["npm('run', 'tonearm', '--', "] },
  {
    command: `curl --json '{"id":"en","text":"Hello"}' http://127.0.0.1:8081/greetings`,
    test: FIRST,
    words: ["{ id: 'en', text: 'Hello' }", "/greetings`, { method: 'POST'"],
  },
  {
    command: 'curl http://127.0.0.1:8081/greetings/en',
    test: FIRST,
    words: ['fetch(`${router}/greetings/en`)'],
  },
  {
    command: `curl -u "admin:$COOKIE" --json '{"space":"customers","key":1}' http://127.0.0.1:8081/crud/get`,
    test: CRUD,
    words: ["'POST', '/crud/get'", "space: 'customers'", 'key: 1'],
  },
  {
    command: 'npm pack -w client --pack-destination …',
    test: CLIENT,
    words: ["'pack', '-w', 'client', '--pack-destination'"],
  },
  {
    command: 'npm install ./tonearm-client-*.tgz',
    test: CLIENT,
    words: ["'npm', ...INSTALL, tarball"],
  },
  { command: 'npm start', test: LAPTOP, by: UP, words: ['TONEARM', "'up'"] },
  {
    command: 'curl -d … http://127.0.0.1:8081/employee',
    test: LAPTOP,
    words: ['/employee`', "'POST'", "'application/json'", "employee_id: 'jane'"],
  },
  {
    command: 'export KUBECONFIG=.tonearm/kubeconfig',
    test: KUBECTL,
    by: UP,
    words: ['KUBECONFIG: this.kubeconfig', "'kubeconfig'"],
  },
  {
    command: 'kubectl get tcl,trs,pods',
    test: KUBECTL,
    by: KUBECTL_STEPS,
    words: ["'get', 'tcl,trs,pods'"],
  },
  {
    command: 'kubectl scale trs/employees-storage-1 --replicas=3',
    test: KUBECTL,
    by: KUBECTL_STEPS,
    words: ["'scale', 'trs/employees-storage-1', `--replicas=", 'scaled(3)'],
  },
  {
    command: "curl 'http://127.0.0.1:8081/employees?salary=15000'",
    test: 'test/local/steps/serving-and-stopping.ts',
    words: ["'GET', '/employees?salary=15000'"],
  },
  {
    command: 'npm run tonearm -- create ../shop',
    test: 'test/kubernetes/app-deploy.test.ts',
    by: 'test/support/projects/new-project.ts',
    words: ['= TONEARM', "'create', folder"],
  },
  {
    command: 'npx tonearm deploy…',
    test: 'test/kubernetes/app-deploy.test.ts',
    words: ["spawn('npx', args", "['tonearm', 'deploy', ", "'--registry'"],
  },
  {
    command: 'npm run tonearm -- deploy --registry …',
    test: 'test/kubernetes/soak/example-deploy.test.ts',
    words: ['npm run tonearm -- deploy --registry '],
  },
  ...[
    'helm install tonearm charts/tonearm-operator …',
    'kubectl wait tcl/employees …',
    'kubectl port-forward service/employees-router 8081',
  ].map((command) => ({
    command,
    test: 'test/kubernetes/deploy-by-hand.test.ts',
    by: GUIDE,
    words: ['docs/guides/deploying-on-kubernetes.md', 'await runPrinted('],
  })),
  {
    command: 'kubectl patch tcl/employees --type=json …/spec/replicaSets/1/count…',
    test: SCALE,
    by: GUIDE,
    words: ['docs/guides/deploying-on-kubernetes.md', 'await runPrinted('],
  },
  {
    command: 'kubectl apply -f examples/employees/cluster.yaml',
    test: KUBECTL,
    by: KUBECTL_STEPS,
    words: ["'apply', '-f', manifest", 'examples/employees/cluster.yaml'],
  },
  ...['operator', 'examples/employees'].map((folder) => ({
    command: `docker build -f ${folder}/Dockerfile -t localhost/tonearm/${path.basename(folder)}:dev .`,
    test: 'test/containers/dockerfiles.test.ts',
    words: [`build('${folder}/Dockerfile')`],
  })),
  { command: 'kubectl get tcl,trs', test: BOOTSTRAP, words: ["'get', 'tcl'", "'get', 'trs'"] },
  {
    command: 'kubectl describe tcl employees',
    test: KUBECTL,
    by: KUBECTL_STEPS,
    words: ["'describe', 'tcl', 'employees'"],
  },
  { command: 'tonearm failover status', test: FAILOVER, words: ["tonearm(['status'])"] },
  {
    command: 'tonearm failover promote employees-storage-1-1',
    test: FAILOVER,
    words: ["tonearm(['promote', 'storage-1-1', "],
  },
  ...['status', 'promote', 'logs', 'ui'].map((verb) => ({
    command: `kubectl tonearm ${verb}…`,
    test: KUBECTL,
    by: 'test/support/clients/kubectl-plugin.ts',
    words: [`'${verb}', `],
  })),
  { command: 'tonearm failover pause', test: FAILOVER, words: ["tonearm(['pause'])"] },
  { command: 'tonearm failover resume', test: FAILOVER, words: ["tonearm(['resume'])"] },
  { command: 'tonearm rebalance status', test: REBALANCE, words: ["tonearm(['status'])"] },
  {
    command: 'tonearm rebalance status --largest',
    test: 'test/simulation/features/steps/full-storages.ts',
    words: ["rebalance('status', '--largest')"],
  },
  {
    command: 'tonearm rebalance plan --weight employees-storage-2=2',
    test: REBALANCE,
    words: ["tonearm(['plan', '--weight', 'set-2=2'])"],
  },
  {
    command: 'tonearm rebalance move --key acme --to employees-storage-2',
    test: 'test/simulation/features/balance.test.ts',
    words: ["rebalance('move', '--key', WHALE, '--to',"],
  },
  { command: 'tonearm rebalance pause', test: REBALANCE, words: ["tonearm(['pause'])"] },
  { command: 'tonearm rebalance resume', test: REBALANCE, words: ["tonearm(['resume'])"] },
  {
    command: 'curl -u "admin:$COOKIE" … http://…:8081/admin/promote',
    test: SCALE,
    by: EMPLOYEES,
    words: ['/admin/promote', 'admin:', 'replicaSetUuid'],
  },
  {
    command: 'kubectl exec employees-etcd-0 -- etcdctl get --prefix --keys-only /tonearm/',
    test: 'test/kubernetes/employees-failover.test.ts',
    by: EMPLOYEES,
    words: ["'employees-etcd-0'", "'get', '--prefix'", '/tonearm/'],
  },
  {
    command: `kubectl patch trs employees-storage-1 --type=merge -p '{"metadata":{"finalizers":null}}'`,
    test: 'test/local/without-operator.test.ts',
    words: [
      "run('patch', 'trs', 'employees-storage-1', '--type=merge', '-p', ",
      `'{"metadata":{"finalizers":null}}'`,
    ],
  },
  {
    command:
      "COOKIE=$(kubectl get secret employees-cookie -o jsonpath='{.data.cookie}' | base64 -d)",
    test: SCALE,
    by: EMPLOYEES,
    words: ["'get', 'secret', 'employees-cookie', '-o', 'jsonpath={.data.cookie}'"],
  },
  {
    command: 'curl -u "admin:$COOKIE" http://127.0.0.1:8081/admin/status',
    test: LAPTOP,
    by: 'test/support/clusters/operated-cluster.ts',
    words: ['/admin/status', 'admin:'],
  },
  { command: 'tonearm log verify DIRECTORY', test: LOG, words: ["'log', 'verify', root"] },
  {
    command: 'tonearm log dump DIRECTORY --from 1 --to 100',
    test: LOG,
    words: ["'log', 'dump', root, '--from', '2', '--to', '3'"],
  },
  { command: 'tonearm log reseed DIRECTORY', test: LOG, words: ["'log', 'reseed', root"] },
  { command: 'tonearm schema check schema.yml', test: SCHEMA, words: ["tonearm('check', file)"] },
  { command: 'tonearm schema apply schema.yml', test: SCHEMA, words: ["tonearm('apply', file)"] },
  { command: 'tonearm schema get', test: SCHEMA, words: ["tonearm('get')"] },
  {
    command: 'tonearm migrations status',
    test: 'test/simulation/features/migrations.test.ts',
    words: ["'migrations', 'status'"],
  },
  {
    command: 'curl -u "admin:$COOKIE" -X POST http://127.0.0.1:8081/admin/snapshot',
    test: SNAPSHOT,
    words: ["'POST', '/admin/snapshot'"],
  },
  {
    command: 'curl -u "admin:$COOKIE" -X POST http://127.0.0.1:8081/admin/reseed',
    test: SNAPSHOT,
    words: ["'POST', '/admin/reseed'"],
  },
  {
    command: 'npm run simulate -- --scenario=config --seed=17',
    test: SIMULATE,
    words: ["'--scenario=config', '--seed=17'"],
  },
  {
    command: 'npm run simulate -- --scenario=config --runs=1000',
    test: SIMULATE,
    words: ["'--scenario=config'", "'--runs="],
  },
  {
    command: 'npm run simulate -- --scenario=cluster --from=5000 --runs=1000',
    test: SIMULATE,
    words: ["'--from=5000', '--runs="],
  },
  {
    command: "npm run simulate -- --scenario='{cluster,raft}*' --runs=750 --jobs=2",
    test: SIMULATE,
    words: ["'--scenario={config,raft-c}*', '--runs=1', '--jobs=2'"],
  },
  ...['disable', 'enable'].map((verb) => ({
    command: `tonearm repair ${verb} employees-storage-1-0`,
    test: 'test/simulation/features/disabled-failover.test.ts',
    words: [`['repair', '${verb}', second.name]`],
  })),
  {
    command: 'tonearm repair buckets…',
    test: 'test/local/in-process/repair-buckets.ts',
    words: ['await repairBuckets(', 'keep:', 'save:'],
  },
  {
    command: 'npm run simulate -- --hours=8 --jobs=2',
    test: SIMULATE,
    words: ["'--hours=0.0002', '--jobs=2'"],
  },
  {
    command: 'npm run simulate -- --scenario=cluster --seed=17 --shrink',
    test: SIMULATE,
    words: ["'--scenario=cluster', '--seed=17', '--shrink'"],
  },
];

function read(file: string): string {
  return readFileSync(path.join(root, file), 'utf8');
}

/** Returns the lines of a page's `sh` blocks, without comments. */
function commandsOf(markdown: string): readonly string[] {
  const blocks = [...markdown.matchAll(/^```sh\n([\s\S]*?)^```/gm)].map((match) => match[1] ?? '');
  return blocks
    .flatMap((block) => block.split('\n'))
    .map((line) => line.replace(/\s+# .*$/, '').trim())
    .filter((line) => line !== '' && !line.startsWith('#'));
}

function isCommand({ command }: TestedCommand, line: string): boolean {
  const parts = command.split('…').map((part) => RegExp.escape(part));
  return new RegExp(`^${parts.join('.*')}$`).test(line);
}

/** Returns the files that a file imports, directly or indirectly. */
function importsOf(file: string, seen = new Set<string>()): ReadonlySet<string> {
  for (const [, target = ''] of read(file).matchAll(/from '(\.[^']+)'/g)) {
    const imported = path.join(path.dirname(file), target);
    if (seen.has(imported) || !existsSync(path.join(root, imported))) continue;
    seen.add(imported);
    importsOf(imported, seen);
  }
  return seen;
}

describe('the commands on the introductory pages', () => {
  // `npm test` is the command that runs this file.
  // The installation test follows the whole tutorial, but its first command needs a real checkout.
  const { created, plain } = readTutorial();
  const lines = [
    ...[...pages.map(read), plain].flatMap(commandsOf),
    ...commandsOf(created).slice(0, 1),
  ].filter((line) => line !== 'npm test');

  it('are all run by a test', () => {
    const untested = lines.filter((line) => !tested.some((one) => isCommand(one, line)));
    assert.deepEqual(untested, []);
  });

  it('that are listed here all still appear on a page', () => {
    const gone = tested.filter((one) => !lines.some((line) => isCommand(one, line)));
    assert.deepEqual(gone, []);
  });

  for (const { command, test, by, words } of tested) {
    it(`${command} is run by ${test}`, () => {
      assert.ok(by === undefined || importsOf(test).has(by), `${test} does not use ${by ?? ''}`);
      const text = read(by ?? test);
      assert.deepEqual(
        words.filter((word) => !text.includes(word)),
        [],
      );
    });
  }

  it('build the images that the chart and the example use by default', () => {
    const { image } = parse(read('charts/tonearm-operator/values.yaml')) as {
      image: { repository: string; tag: string };
    };
    const { spec } = parse(read('examples/employees/cluster.yaml')) as { spec: { image: string } };
    const built = new Set(
      lines.flatMap((line) => /^docker build .* -t (\S+)/.exec(line)?.[1] ?? []),
    );
    assert.deepEqual([...built], [`${image.repository}:${image.tag}`, spec.image]);
  });

  it('begin with "npm start", which runs the same command as its test', () => {
    const { scripts } = JSON.parse(read('package.json')) as { scripts: Record<string, string> };
    assert.equal(scripts['start'], 'node scripts/run.mjs cli/src/main.ts up');
  });
});
