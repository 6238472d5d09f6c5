/** Tests the commands for clusters without Kubernetes that `test/local/host-cluster.test.ts` does not cover. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { after, before, describe, it } from 'node:test';
import { killAtExit, processesIn } from '../../support/processes.ts';
import { bareEnvironment, TONEARM } from '../../support/programs.ts';
import { HostProject } from '../../support/projects/host-project.ts';
import { despite, eventually, UNREACHABLE, waitUntil } from '../../support/wait-until.ts';

describe('a cluster that is built command by command', () => {
  let project: HostProject;
  before(async () => {
    project = await HostProject.create(['router', 'a', 'b']);
  });
  after(() => project.remove());

  it('shows why an application does not start', async () => {
    project.write('broken.ts', 'throw new Error("no licence key");');
    const { exitCode, problems } = await project.attempt('start -d router --script broken.ts');
    assert.equal(exitCode, 1);
    assert.match(problems, /shop.router has exited:.*no licence key/s);
  });

  it('runs in the foreground until Ctrl-C', async () => {
    const { child, ended } = project.spawn('start router');
    await waitUntil(
      'it to answer',
      despite(
        [UNREACHABLE],
        async () => (await fetch(`${project.urlOf('router')}/health/live`)).ok,
      ),
    );
    await project.run('status router');
    child.kill('SIGINT');
    const { exitCode, output } = await ended;
    assert.deepEqual([exitCode, processesIn(project.folder)], [0, []]);
    assert.match(output, /^shop.router \| .*the instance stops/m);
  });

  it('creates a vshard group, joins instances and gives them roles', async () => {
    await project.run('start -d');
    project.write(
      'replicasets.yml',
      's-1:\n  instances: [a]\n  roles: [vshard-storage]\n  vshard_group: hot\n  all_rw: true\n',
    );
    await project.run('replicasets setup --vshard-groups hot=50');
    await project.run('replicasets join --replicaset router router');
    await project.run(
      'replicasets add-roles --replicaset router vshard-router failover-coordinator',
    );
    await project.run('replicasets bootstrap-vshard');
    assert.match(await project.run('replicasets join --replicaset s-1 b'), /^s-1 +updated$/m);
    assert.match(await project.run('replicasets list-vshard-groups'), /^hot +50 +yes$/m);
    assert.match(
      await project.run('replicasets list'),
      /^s-1 +a +yes .* hot +1 .*\(all_rw\)\n +b +- /m,
    );
  });

  it('has a console with completion, several lines and a history on a terminal', async () => {
    const tonearm = TONEARM.map((word) => `"${word}"`).join(' ');
    const command = `stty cols 120; ${tonearm} enter router`;
    const env = { ...bareEnvironment(), HOME: project.folder, TERM: 'xterm', NO_COLOR: '1' };
    const terminal = spawn('script', ['-qec', command, '/dev/null'], { cwd: project.folder, env });
    killAtExit(terminal);
    let screen = '';
    terminal.stdout.on('data', (chunk: Buffer) => {
      screen += chunk.toString();
    });
    const type = async (keys: string, expected: string): Promise<void> => {
      const from = screen.length;
      terminal.stdin.write(keys);
      await eventually(
        expected,
        async () => assert.ok(screen.includes(expected, from), screen),
        20_000,
      );
    };
    await type('', 'router> ');
    await type('instance.replicaSetU', 'replicaSetU');
    await type('\t', 'uid');
    await type('.length * 100\r', '3600');
    await type('([20, 1]\r.map((n) => n * 2)\r.join(""))\r', "'402'");
    await type('if (true) {\r', '....... ');
    await type('\x03', 'router> ');
    await type('await new Promise(() => console.log(1))\r', '\n');
    await waitUntil('it to run', async () => (await project.run('events')).includes('new Promise'));
    await type('\x03', 'Stopped waiting');
    await type('\x12SetUu', 'bck-i-search');
    await type('\r', '3600');
    terminal.stdin.write('\x04');
    assert.deepEqual(await once(terminal, 'exit'), [0, null]);
    assert.match(project.read('.tonearm_history'), /instance.replicaSetUuid.length/);
  });

  it('changes the leader offline after a kill', async () => {
    await waitUntil('both are in sync', async () =>
      /^s-1 .* 2\/2$/m.test(await project.run('failover status')),
    );
    await project.run('stop --force');
    await project.run('repair set-leader s-1 b');
    await project.run('start -d');
    await waitUntil('b to lead', async () =>
      /^s-1 +b +\d+ +writable +2\/2$/m.test(await project.run('failover status')),
    );
  });

  it('sets and disables failover', async () => {
    const provider = [
      '--state-provider',
      'stateboard',
      '--provider-params',
      `{"uri": "${project.stateboard}", "password": "passwd"}`,
    ];
    const set = await project.run([
      'failover',
      'set',
      'stateful',
      ...provider,
      '--params',
      "{'failover_timeout': 7}",
      '-o',
      'json',
    ]);
    assert.match(set, /"failover_timeout": 7/);
    await project.run('failover disable');
    assert.match(await project.run('failover status'), /^Mode +disabled/m);
  });

  it('expels the instance that commands would go through', async () => {
    await project.run('replicasets expel router');
    assert.doesNotMatch(await project.run('replicasets list'), /^router/m);
    await project.run('stop');
  });
});
