/** Tests of `kubectl tonearm` that must pass on any Kubernetes where the employees manifest is applied. */
import assert from 'node:assert/strict';
import { type ChildProcess, execFile, execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, it } from 'node:test';
import { bareEnvironment, KUBECTL_PLUGIN } from '../programs.ts';
import { waitUntil } from '../wait-until.ts';

export interface PluginWorld {
  readonly kubeconfig: string;
  readonly namespace: string;
}

interface Running {
  readonly child: ChildProcess;
  readonly ended: Promise<string>;
  readonly output: () => string;
}

const COMPLETION = path.resolve(import.meta.dirname, '../../../cli/src/kubectl/complete-bin.ts');
const SET = 'employees-storage-1';

/** Declares the tests. `restarted` lists the targets on which the restart command is tested. */
export function itOperatesTheCluster(world: () => PluginWorld, restarted: readonly string[]): void {
  const folder = mkdtempSync(path.join(tmpdir(), 'tonearm-plugin-'));
  const children: ChildProcess[] = [];
  for (const [name, command] of [
    ['kubectl-tonearm', KUBECTL_PLUGIN],
    ['kubectl_complete-tonearm', [process.execPath, '--conditions=source', COMPLETION]],
  ] as const) {
    const words = command.map((word) => `'${word}'`).join(' ');
    writeFileSync(path.join(folder, name), `#!/bin/sh\nexec ${words} "$@"\n`, { mode: 0o755 });
  }
  after(() => {
    for (const child of children) child.kill();
    rmSync(folder, { recursive: true, force: true });
  });

  function start(args: readonly string[], input = ''): Running {
    const env = {
      ...bareEnvironment(),
      PATH: `${folder}:${process.env['PATH'] ?? ''}`,
      HOME: folder,
      KUBECONFIG: world().kubeconfig,
    };
    let output = '';
    const ended = new Promise<string>((resolve, reject) => {
      const child = execFile('kubectl', args, { env, cwd: folder }, (error, stdout) => {
        if (error === null || child.killed) resolve(stdout);
        else reject(new Error(error.message));
      });
      child.stdout?.on('data', (chunk: string) => {
        output += chunk;
      });
      child.stdin?.end(input);
      children.push(child);
    });
    return { child: children.at(-1)!, ended, output: () => output };
  }
  const plugin = (args: readonly string[], input = ''): Running =>
    start(['tonearm', ...args, '-n', world().namespace], input);
  const run = (...args: readonly string[]): Promise<string> => plugin(args).ended;
  const kubectl = (...args: readonly string[]): Promise<string> =>
    start([...args, '-n', world().namespace]).ended;
  const readCookie = async (): Promise<string> =>
    Buffer.from(
      await kubectl('get', 'secret/employees-cookie', '-o', 'jsonpath={.data.cookie}'),
      'base64',
    )
      .toString()
      .trim();

  it('shows the status, and suggests a name for a misspelt one', async () => {
    const status = await run('status');
    assert.match(status, /^Cluster \S+\/employees is ready$/m);
    assert.match(status, /^employees-router-1-0 +employees-router-1 +leader +yes /m);
    assert.match(status, /^Mode +stateful/m);
    await assert.rejects(run('status', 'employes'), /did you mean "employees"/);
  });

  it('promotes a follower, whose console then finds a leader', async () => {
    const leader = await kubectl('get', `trs/${SET}`, '-o', 'jsonpath={.status.leader}');
    const follower = `${SET}-${leader.endsWith('0') ? 1 : 0}`;
    assert.match(await run('promote', follower), new RegExp(`^${SET} +${follower} `, 'm'));
    const script =
      'const { name, replicaSet } = await status()\nconsole.log(name,\n  replicaSet.writable)\n';
    assert.equal(await plugin(['console', follower], script).ended, `${follower} true\n`);
    await assert.rejects(run('console', '-e', 'missing'), /ReferenceError: missing is not defined/);
  });

  it('runs the commands that administer a cluster, and prints its advice as one of them', async () => {
    const advice = /"kubectl (tonearm failover resume [^"]+)"/.exec(await run('failover', 'pause'));
    assert.match(await start(advice?.[1]?.split(' ') ?? []).ended, /^Failover is resumed/);
  });

  it('logs a browser in to the Web UI, once', async () => {
    const ui = plugin(['ui', '--no-open']);
    const link = await Promise.race([
      waitUntil('the link', () => /once: (\S+)\n/.exec(ui.output())?.[1]),
      ui.ended,
    ]);
    const { headers } = await fetch(link, { redirect: 'manual' });
    const cookie = headers
      .getSetCookie()
      .map((one) => one.split(';')[0])
      .join('; ');
    const session = await fetch(`${headers.get('location') ?? ''}/auth/session`, {
      headers: { cookie },
    });
    assert.match(await session.text(), /"via":"session"/);
    assert.deepEqual((await fetch(link, { redirect: 'manual' })).headers.getSetCookie(), []);
    ui.child.kill();
    await ui.ended;
  });

  it('writes a report without the cookie, although the application logged it', async () => {
    const cookie = await readCookie();
    await run(
      'console',
      'employees-router-1-0',
      '-e',
      `logger.warn({ leaked: '${cookie}' }, 'careless')`,
    );
    const report = await run('report', '-f', 'report.tar.gz', '-o', 'json');
    assert.deepEqual((JSON.parse(report) as { missing: unknown }).missing, []);
    const tar = (flags: string): string =>
      execFileSync('tar', [flags, 'report.tar.gz'], {
        cwd: folder,
        encoding: 'utf8',
        maxBuffer: 1e9,
      });
    const [names, content] = [tar('-tzf'), tar('-xzOf')];
    for (const file of [
      'kubernetes/cluster.json',
      'cluster/topology.json',
      `instances/${SET}-0/metrics.txt`,
      `logs/${SET}-1.log`,
    ])
      assert.ok(names.includes(file), names);
    assert.match(content, /"leaked":"\[redacted\]"/);
    for (const secret of [
      cookie,
      Buffer.from(cookie).toString('base64'),
      'maxSalary": 500000',
      'maxSalary\\":500000',
    ])
      assert.ok(!content.includes(secret), 'the report has a secret');
  });

  it('completes the names of pods', async () => {
    const words = ['__complete', 'tonearm', 'promote', '-n', world().namespace, `${SET}-`];
    assert.deepEqual((await start(words).ended).split('\n').slice(0, 2), [`${SET}-0`, `${SET}-1`]);
  });

  for (const name of restarted) {
    it(`restarts ${name}, and follows the logs of its replacement`, async () => {
      assert.match(
        await run('logs', name, '--tail', '1000'),
        new RegExp(`^${name}\\S* \\| .*the instance answers`, 'm'),
      );
      const logs = plugin(['logs', name, '--follow', '--tail', '1']);
      await waitUntil('the last line', () => logs.output() !== '');
      const skipped = logs.output().length;
      assert.match(await run('restart', name), /restarted\n$/);
      await waitUntil('the new pod to log', () =>
        logs.output().includes('the instance answers', skipped),
      );
      logs.child.kill();
      await logs.ended;
    });
  }
}
