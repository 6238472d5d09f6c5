/** Tests a cluster without Kubernetes, run with cartridge-cli's commands and files. */
import assert from 'node:assert/strict';
import { existsSync, readdirSync, statSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { key, requestType } from '../../runtime/src/net/core/iproto/protocol.ts';
import { freePorts } from '../../runtime/src/testing/free-ports.ts';
import { IprotoClient } from '../support/clients/iproto-client.ts';
import { FAILING_OVER, UNROUTED, untilAccepted } from '../support/clients/until-accepted.ts';
import { processesIn } from '../support/processes.ts';
import { HostProject } from '../support/projects/host-project.ts';
import { waitUntil } from '../support/wait-until.ts';

const REPLICA_SETS = `router:
  instances:
  - router
  roles:
  - failover-coordinator
  - vshard-router
  - app.roles.api
  all_rw: false
s-1:
  instances:
  - s1-master
  - s1-replica
  roles:
  - app.roles.storage
  - app.roles.tools
  weight: 1
  all_rw: false
  vshard_group: default
`;
const EMPLOYEE = { employee_id: 'e1', name: 'A', department: 'B', position: 'C', salary: 100 };

describe('a cluster of tonearm start', () => {
  let project: HostProject;
  before(async () => {
    project = await HostProject.create(['router', 's1-master', 's1-replica']);
    project.write(
      'instances.yml',
      project.read('instances.yml').replace('shop.router:', '$&\n  console_remote: true'),
    );
  });
  after(() => project.remove());

  const servesEmployee = (): Promise<unknown> =>
    untilAccepted('the employee is read', [FAILING_OVER, UNROUTED], async () => {
      const response = await fetch(`${project.urlOf('router')}/employee/e1`);
      return { status: response.status, body: await response.json() };
    });

  it('starts the instances and the stateboard in the background, once', async () => {
    const started = await project.run('start -d');
    assert.match(
      started,
      /^shop-stateboard +started\nshop.router +started\nshop.s1-master +started\nshop.s1-replica +started$/m,
    );
    assert.match(await project.run('start -d .router'), /^shop.router +already running$/m);
    assert.match(await project.run('logs router -n 50'), /^shop.router \| .*the instance answers/m);
    assert.match(
      await project.run('log -n 1 --stateboard-only'),
      /^shop-stateboard \| .*listens.*\n$/,
    );
  });

  it('names the line of a mistake that only the cluster can detect, and joins no instance', async () => {
    project.write('replicasets.yml', REPLICA_SETS.replace('weight: 1', 'weight: 0'));
    const { exitCode, problems } = await project.attempt('replicasets setup');
    assert.equal(exitCode, 2, problems);
    assert.match(problems, /replicasets.yml:16: s-1.weight: is 0 in every replica set/);
    const status = await project.run('status');
    assert.equal(status.match(/running +\d+ +Unconfigured/g)?.length, 3, status);
  });

  it('sets up the replica sets and their buckets', async () => {
    project.write('replicasets.yml', REPLICA_SETS);
    const output = await project.run('replicasets setup --bootstrap-vshard');
    assert.match(output, /^router +created\ns-1 +created\nvshard +bootstrapped$/m);
    const headers = { 'content-type': 'application/json' };
    const body = JSON.stringify(EMPLOYEE);
    const response = await fetch(`${project.urlOf('router')}/employee`, {
      method: 'POST',
      headers,
      body,
    });
    assert.ok(response.ok, await response.text());
    assert.match(await project.run('replicasets list-vshard-groups'), /^default +300 +yes$/m);
  });

  it('prints a login link that a browser can open', async () => {
    const link = new URL((await project.run('ui')).trim());
    const ports = [...project.ports.values()].map(({ http }) => String(http));
    assert.ok(link.protocol === 'http:' && ports.includes(link.port), link.href);
    assert.match(link.hash, /^#\/login\?code=./);
  });

  it('reports a position in box.info, which a write advances and the follower reaches', async () => {
    async function signatureOf(name: string): Promise<number> {
      const login = { user: 'admin', password: 'shop-cookie' };
      const client = await IprotoClient.connect(project.ports.get(name)!.binary, login, 30_000);
      const [info] = await client
        .request(requestType.CALL, [
          [key.FUNCTION_NAME, 'box.info'],
          [key.TUPLE, []],
        ])
        .finally(() => client.close());
      const { id, lsn, vclock, signature } = info as {
        id: number;
        lsn: number;
        vclock: object;
        signature: number;
      };
      assert.deepEqual(
        [lsn, { ...vclock }],
        [signature, signature === 0 ? {} : { [id]: signature }],
      );
      return signature;
    }
    const before = await signatureOf('s1-master');
    const response = await fetch(`${project.urlOf('router')}/employee`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ ...EMPLOYEE, employee_id: 'e2' }),
    });
    assert.ok(response.ok, await response.text());
    const written = await signatureOf('s1-master');
    assert.ok(written > before && before > 0, `from ${before} to ${written}`);
    await waitUntil(
      'the follower catches up',
      async () => (await signatureOf('s1-replica')) >= written,
    );
  });

  it('saves a setup file that applies again without a change, also over HTTP', async () => {
    await project.run('replicasets save --file saved.yml');
    const output = await project.run(
      'replicasets setup --file saved.yml --bootstrap-vshard --run-dir elsewhere',
    );
    assert.match(output, /^router +unchanged\ns-1 +unchanged\nvshard +already bootstrapped$/m);
  });

  it('applies failover.yml, unless its stateboard rejects the password', async () => {
    const file = `mode: stateful\nstate_provider: stateboard\nstateboard_params:\n    uri: ${project.stateboard}\n    password: passwd\n`;
    project.write('failover.yml', file.replace('passwd', 'wrong'));
    assert.match(
      (await project.attempt('failover setup')).problems,
      /failover.yml:3: stateboard_params: /,
    );
    project.write('failover.yml', file);
    await project.run('failover setup');
    assert.match(await project.run('failover status'), /^Mode +stateful, with stateboard$/m);
  });

  it("shows the instances' warnings in the status", async () => {
    await project.run('failover pause');
    assert.match(await project.run('status'), /^Warnings\n[^]*: warning: .*paused/m);
    await project.run('failover resume');
  });

  it('replaces a leader that is stopped, which returns as a follower', async () => {
    await waitUntil('both are in sync', async () =>
      /^s-1 .* 2\/2$/m.test(await project.run('failover status')),
    );
    assert.match(await project.run('stop s1-master'), /^shop.s1-master +stopped$/m);
    await servesEmployee();
    await project.run('start -d s1-master');
    assert.match(
      await project.run('replicasets list'),
      /^s-1 +s1-master +- .*\n +s1-replica +yes /m,
    );
  });

  it('edits a replica set', async () => {
    await project.run('replicasets set-failover-priority --replicaset s-1 s1-replica');
    const needed = await project.attempt(
      'replicasets remove-roles --replicaset s-1 vshard-storage',
    );
    assert.match(needed.problems, /depends on vshard-storage: remove both/);
    await project.run('replicasets set-weight --replicaset s-1 2.5');
    assert.match(await project.run('replicasets list'), /^s-1 +s1-replica +yes .* default +2.5 /m);
  });

  it('calls an admin function on the leader that has it', async () => {
    assert.match(await project.run('admin --list'), /^greet +tools +Greet somebody$/m);
    const greeted = await project.run('admin greet --loudly --who Ann --times=2');
    assert.equal(greeted, 'on s1-replica\nHello Ann!\nHello Ann!\n');
    const wrong = await project.attempt('admin greet --who Ann --times many --instance s1-master');
    assert.deepEqual([wrong.exitCode, /times/.test(wrong.problems)], [2, true], wrong.problems);
  });

  it("opens the console with the role's context, on a socket that only its owner can use", async () => {
    assert.equal(
      statSync(path.join(project.folder, 'tmp/run/shop.router.control')).mode & 0o777,
      0o600,
    );
    const script =
      "const row = await crud.get('employee',\n  'e1')\nvoid Promise.reject(new Error('lost'))\nJSON.stringify(row).includes('e1')\n";
    assert.equal(await project.run('enter router', script), 'true\n');
  });

  it('opens the console over the network only where it is enabled, and audits it', async () => {
    const connect = (name: string, password: string) =>
      project.attempt([
        'connect',
        `admin:${password}@127.0.0.1:${project.ports.get(name)!.binary}`,
        '-e',
        "'hidden'.length",
      ]);
    const [allowed, disabled, stranger] = await Promise.all([
      connect('router', 'shop-cookie'),
      connect('s1-master', 'shop-cookie'),
      connect('router', 'guess'),
    ]);
    assert.equal(allowed.output, '6\n', allowed.problems);
    assert.match(disabled.problems, /console_remote/);
    assert.match(stranger.problems, /UNAUTHORIZED/);
    const events = await project.run('events');
    assert.match(events, /admin.console .*Console: '…'.length/);
    assert.doesNotMatch(events, /hidden/);
  });

  it('repairs the topology of stopped instances, which then serve at the new address', async () => {
    const old = `127.0.0.1:${project.ports.get('s1-replica')!.binary}`;
    const moved = `127.0.0.1:${(await freePorts(1)).join()}`;
    const early = await project.attempt(`repair set-uri s1-replica ${moved}`);
    assert.match(early.problems, /is running, so nothing was changed/);
    await project.run('stop');
    const planned = await project.run(`repair set-uri s1-replica ${moved} --dry-run`);
    assert.match(planned, new RegExp(`^- .* ${old} .*\\n\\+ .* ${moved} `, 'm'));
    assert.match(
      await project.run(`repair set-uri s1-replica ${moved}`),
      /^shop.router +updated$/m,
    );
    await project.run('repair remove-instance s1-master');
    const topology = await project.run('repair list-topology');
    assert.deepEqual([topology.includes(moved), topology.includes('s1-master')], [true, false]);
    project.write('instances.yml', project.read('instances.yml').replace(old, moved));
    await project.run('start -d --stateboard router s1-replica');
    await servesEmployee();
    await waitUntil('the stateboard records the repaired config', async () => {
      const { exitCode, problems } = await project.attempt(
        'replicasets set-weight --replicaset s-1 3',
      );
      if (exitCode !== 0) assert.match(problems, /still records version \d+\. Try again/);
      return exitCode === 0;
    });
  });

  it('stops everything, and cleans only what is stopped', async () => {
    assert.match((await project.attempt('clean')).problems, /is running, so nothing was changed/);
    await project.run('stop');
    assert.deepEqual(processesIn(project.folder), []);
    const { exitCode, output } = await project.attempt('status');
    assert.deepEqual([exitCode, output.match(/ stopped /g)?.length], [1, 4]);
    assert.ok(existsSync(path.join(project.folder, 'tmp/data/shop.router/config')));
    await project.run('clean');
    for (const folder of ['data', 'run', 'log'])
      assert.deepEqual(readdirSync(path.join(project.folder, 'tmp', folder)), []);
  });
});
