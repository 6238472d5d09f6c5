/**
 * Checks that a mistake in a Cartridge-style YAML file is reported with its file, line and key, and changes nothing.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, describe, it } from 'node:test';
import { openApplication, selectProcesses } from './application.ts';
import { entryOf } from './entry-file.ts';
import { failoverFileSchema, failoverInput } from './failover-file.ts';
import { planReplicaSets, replicaSetsSchema } from './plan-replicasets.ts';
import { readProject } from './project.ts';
import { startInstances } from './start.ts';
import type { Topology } from './topology.ts';
import { YamlFile } from './yaml-file.ts';

type Case = readonly [from: string, to: string, message: RegExp];

let folder = '';

/** Gives each test of a suite a new folder. At the top level, these hooks would also run for other files' tests. */
function useFolders(): void {
  beforeEach(() => {
    folder = mkdtempSync(path.join(tmpdir(), 'tonearm-mistakes-'));
  });
  afterEach(() => rmSync(folder, { recursive: true }));
}

function write(name: string, text: string): string {
  writeFileSync(path.join(folder, name), text);
  return path.join(folder, name);
}

function each(text: string, cases: readonly Case[], read: (text: string) => unknown): void {
  for (const [from, to, message] of cases) {
    it(`reports ${JSON.stringify(to)} in place of ${JSON.stringify(from)}`, async () => {
      await assert.rejects(async () => await read(text.replace(from, to)), {
        message,
        exitCode: 2,
      });
    });
  }
}

describe('instances.yml', () => {
  useFolders();

  const text = `---
shop:
  http_host: 127.0.0.1
shop.router:
  advertise_uri: localhost:1
  http_port: 2
shop.storage:
  advertise_uri: localhost:3
  http_port: 4
shop-stateboard:
  listen: localhost:5
`;
  async function start(content: string): Promise<void> {
    const paths = { runDir: `${folder}/run`, dataDir: `${folder}/data`, logDir: `${folder}/log` };
    const files = { cfg: write('instances.yml', content), script: write('main.ts', '') };
    const options = {
      name: 'shop',
      stateboard: true,
      daemonize: true,
      timeout: 1,
      logPrefix: true,
    };
    const console = { line: String, problem: String, bold: String, dim: String };
    try {
      await startInstances([], { ...paths, ...files, ...options, output: 'table' }, console);
    } finally {
      assert.deepEqual(readdirSync(folder), ['instances.yml', 'main.ts']);
    }
  }
  each(
    text,
    [
      ['port: 4', 'port: four', /instances.yml:9: shop.storage.http_port: must be a number/],
      ['port: 4', 'port:', /instances.yml:9: shop.storage.http_port: has no value/],
      [
        'port: 4',
        'port: 2',
        /instances.yml:9: shop.storage.http_port: port 2 is also used by router/,
      ],
      ['port: 4', 'prot: 4', /instances.yml:9: shop.storage.http_prot: .*did you mean "http_port"/],
      [
        'localhost:3',
        'local host',
        /instances.yml:8: shop.storage.advertise_uri: must be HOST:PORT/,
      ],
      ['http_host: 127.0.0.1', 'wal-mode: never', /instances.yml:3: shop.wal-mode: must be one of/],
      [
        'shop.storage',
        'shpo.storage',
        /instances.yml:7: shpo.storage: .*did you mean "shop.storage"/,
      ],
      ['shop.storage', 'shop.router', /instances.yml:7: shop.router: .*a key appears twice/],
      ['shop.storage', 'shop./../x', /instances.yml:7: shop.\/..\/x: must be APP/],
      ['  http_port: 2', '\thttp_port: 2', /instances.yml:6: http_port: .*a tab/],
      [
        'listen: localhost:5',
        'pasword: x',
        /instances.yml:11: shop-stateboard.pasword: .*did you mean "password"/,
      ],
      ['localhost:5', 'localhost', /instances.yml:11: shop-stateboard.listen: must be HOST:PORT/],
    ],
    start,
  );

  it('reports a port that another program has', async () => {
    await using server = createServer().listen(0, '127.0.0.1');
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    await assert.rejects(
      start(text.replace('port: 2', `port: ${port}`)),
      /instances.yml:6: shop.router.http_port: port \d+ is in use/,
    );
  });

  it('serves an instance with http_enabled: False to its own machine only', () => {
    const cfg = write(
      'demo.yml',
      'my_app.storage_A: {"advertise_uri": "localhost:3302", "http_enabled": False}',
    );
    const application = openApplication({ cfg }, ['my_app']);
    const { httpHost, httpPort } = application.file.instance(application.name, 'storage_A').options;
    assert.deepEqual([httpHost, httpPort], ['127.0.0.1', 8082]);
    for (const name of ['my_app', 'my_app.storage_A', '.storage_A', 'storage_A'])
      assert.deepEqual(
        selectProcesses(application, [name], { stateboard: false }).map(({ id }) => id),
        ['my_app.storage_A'],
      );
  });
});

describe('.cartridge.yml', () => {
  useFolders();

  const text = '# Paths\nrun-dir: var/run\nstateboard: yes\n';
  const read = (content: string) => readProject({}, path.dirname(write('.cartridge.yml', content)));
  each(
    text,
    [
      ['run-dir', 'rundir', /.cartridge.yml:2: rundir: .*did you mean "run-dir"/],
      ['yes', 'maybe', /.cartridge.yml:3: stateboard: must be true or false/],
      ['var/run', '[a, b]', /.cartridge.yml:2: run-dir: must be a string/],
    ],
    read,
  );

  it('warns of settings that have no effect', () => {
    const { warnings, script } = read('script: init.lua\nverbose: true\n');
    assert.equal(script, undefined);
    assert.match(
      warnings.join('\n'),
      /.cartridge.yml:2: verbose: is ignored.*\n.*init.lua is ignored/,
    );
  });

  it("finds an application in apps_path, even from another application's folder", () => {
    mkdirSync(path.join(folder, 'apps/my_app'), { recursive: true });
    const installed = write('apps/my_app/main.ts', '');
    const entry = (name: string): string =>
      entryOf({ name, project: read('cfg: cartridge.yml\nrun_dir: tmp/run\napps_path: apps\n') });
    assert.equal(entry('my_app'), installed);
    assert.throws(() => entry('missing'), /has none of .*apps\/missing: pass --script/);
    write('package.json', '{ "name": "shop" }');
    const own = write('main.ts', '');
    assert.deepEqual([entry('my_app'), entry('shop')], [installed, own]);
  });

  it('is read as Windows saves it', () => {
    const { runDir, hasStateboard } = read(`\uFEFF${text.replaceAll('\n', '\r\n')}`);
    assert.deepEqual([runDir, hasStateboard], [path.join(folder, 'var/run'), true]);
  });

  it('still counts beside .tonearm.yml, whose keys override its own', () => {
    write('.tonearm.yml', 'stateboard: false\n');
    const { runDir, hasStateboard } = read(text);
    assert.deepEqual([runDir, hasStateboard], [path.join(folder, 'var/run'), false]);
    assert.throws(() => read('rundir: x'), /.cartridge.yml:1: rundir/);
  });
});

describe('replicasets.yml', () => {
  useFolders();

  const text = `router:
  instances: [router]
  roles: [vshard-router]
s-1:
  instances:
  - a
  - b
  roles:
  - cartridge.roles.vshard-storage
  weight: 1
  vshard_group: default
`;
  const topology: Topology = {
    replicasets: [],
    cluster: {
      known_roles: [
        { name: 'vshard-router', dependencies: [], implies_storage: false },
        { name: 'vshard-storage', dependencies: [], implies_storage: true },
      ],
      vshard_groups: [],
      can_bootstrap_vshard: false,
    },
  };
  const instances = ['router', 'a', 'b', 'down'].map((name) => ({
    name,
    uri: `${name}:1`,
    uuid: name === 'down' ? undefined : name,
  }));
  const plan = (content: string) => {
    const file = YamlFile.read(write('replicasets.yml', content));
    const facts = { topology, instances, groups: ['default'], newUuid: () => 'new' };
    return planReplicaSets(file.parse(replicaSetsSchema), {
      ...facts,
      mistake: file.mistake.bind(file),
    });
  };

  it('may list the roles that always run', () => {
    const listed = '[metrics, vshard-router, cartridge.roles.ddl-manager]';
    assert.deepEqual(plan(text.replace('[vshard-router]', listed)), plan(text));
  });

  each(
    text,
    [
      ['weight: 1', 'wieght: 1', /replicasets.yml:10: s-1.wieght: .*did you mean "weight"/],
      ['weight: 1', 'weight: -1', /replicasets.yml:10: s-1.weight: must not be negative/],
      ['  instances: [router]\n', '', /replicasets.yml:1: router.instances: is required/],
      ['[router]', 'router', /replicasets.yml:2: router.instances: must be a list/],
      [
        '- b',
        '- router',
        /replicasets.yml:7: s-1.instances\[1\]: "router" is already listed in router/,
      ],
      ['- b', '- shop.b', /replicasets.yml:7: s-1.instances\[1\]: write "b"/],
      ['- b', '- down', /replicasets.yml:7: s-1.instances\[1\]: "down" does not respond/],
      [
        '[vshard-router]',
        '[vshard-ruoter]',
        /replicasets.yml:3: router.roles\[0\]: .*did you mean "vshard-router"/,
      ],
      [
        'vshard-storage',
        'vshard-router',
        /replicasets.yml:10: s-1.weight: needs the role vshard-storage/,
      ],
      ['default', 'hot', /replicasets.yml:11: s-1.vshard_group: there is no vshard group "hot"/],
      [text, '', /replicasets.yml:1: describes no replica set/],
    ],
    plan,
  );
});

describe('failover.yml', () => {
  useFolders();

  const text =
    'mode: stateful\nstate_provider: stateboard\nstateboard_params:\n  uri: localhost:4401\n  password: 0123\n';
  const read = (content: string) =>
    YamlFile.read(write('failover.yml', content)).parse(failoverFileSchema);
  each(
    text,
    [
      ['stateful', 'statefull', /failover.yml:1: mode: .*did you mean "stateful"/],
      [
        'state_provider: stateboard\n',
        '',
        /failover.yml:1: state_provider: is required by the mode stateful/,
      ],
      [':4401', '', /failover.yml:4: stateboard_params.uri: must be HOST:PORT/],
      ['  password', 'password', /failover.yml:5: password: is not a known key/],
      ['0123', '[s3cret]', /failover.yml:5: stateboard_params.password: must be a string$/],
    ],
    read,
  );

  it("keeps a password's zeros, and Cartridge's timeout for fencing", () => {
    assert.deepEqual(
      failoverInput(read(`${text}fencing_enabled: True`), {
        failover_timeout: 2,
        fencing_timeout: 10,
      }),
      {
        mode: 'stateful',
        state_provider: 'tarantool',
        tarantool_params: { uri: 'localhost:4401', password: '0123' },
        fencing_enabled: true,
        failover_timeout: 20,
      },
    );
  });
});
