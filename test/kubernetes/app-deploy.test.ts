/**
 * Takes a created project to a serving cluster with its installed `tonearm deploy`, and a soak then deploys edits. This
 * file is the first of its lane, because it needs a Kubernetes without an operator.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import { after, before, describe, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { assertPublishable, PACKAGES } from '../integration/journey/installation.ts';
import { THIN_OUT } from '../support/projects/new-project.ts';
import { isSoak, onlyInSoak } from '../support/soak.ts';
import { waitUntil } from '../support/wait-until.ts';
import { registryAddress } from './box/layout.ts';
import { withKubernetes } from './cluster.ts';
import { type DeployTools, startDeployTools } from './fixtures/deploy-tools.ts';
import { operatorNamespace } from './fixtures/operator.ts';
import { runPrinted, startPrinted, suggestedCommands } from './fixtures/printed-commands.ts';

const kubernetes = withKubernetes();
const NAMESPACE = 'shop';
const ROUTER = `http://shop-router.${NAMESPACE}.svc.cluster.local:8081`;
/** With these hooks, the images have fewer files, and only the first build unpacks the dependencies. */
const HOOKS = {
  'pre-build': 'test ! -d "$TMPDIR/kept" || cp -al "$TMPDIR/kept" node_modules',
  'post-build': `${THIN_OUT}\ntest -d "$TMPDIR/kept" || cp -al node_modules "$TMPDIR/kept"`,
};
const skip = kubernetes.nodes === undefined && 'needs our own nodes';

interface Outcome {
  readonly code: unknown;
  readonly output: string;
  readonly errors: string;
}

describe('tonearm deploy in a created project', { skip }, () => {
  let tools: DeployTools;
  before(async () => {
    tools = await startDeployTools();
    // A busy test machine would miss the default lease.
    edit('cluster.yaml', 'spec:\n', 'spec:\n  failover: { fencing: { ttlSeconds: 8 } }\n');
    if (isSoak) return;
    // The other changes only save time.
    edit('cluster.yaml', 'count: 2', 'count: 1');
    // The build script only checks types. Without it, `pack` need not install the development dependencies.
    edit('package.json', '"build": "tsc",', '');
    for (const [name, script] of Object.entries(HOOKS))
      writeFileSync(path.join(tools.project, `tonearm.${name}`), `#!/bin/sh\n${script}\n`, {
        mode: 0o755,
      });
  });
  after(async () => {
    await kubernetes.discardNamespace(NAMESPACE);
    await tools.stop();
  });

  const kubectl = (...args: readonly string[]): Promise<string> =>
    kubernetes.kubectl(['-n', NAMESPACE, ...args]);
  const releases = (): Promise<string> => kubernetes.helm(['list', '-A', '--output=json']);

  function edit(name: string, from: string, to: string): void {
    const file = path.join(tools.project, name);
    const content = readFileSync(file, 'utf8');
    assert.ok(content.includes(from), `${name} lacks ${from}`);
    writeFileSync(file, content.replace(from, to));
  }

  async function deploy(...flags: readonly string[]): Promise<Outcome> {
    const place = ['--registry', `${registryAddress}/team`];
    if (!flags.some((flag) => flag.startsWith('--namespace'))) place.push('--namespace', NAMESPACE);
    const args = ['tonearm', 'deploy', ...place, '--engine=buildah', '--timeout=4m', ...flags];
    const child = spawn('npx', args, { cwd: tools.project, env: { ...process.env, ...tools.env } });
    const [output, errors, [code]] = await Promise.all([
      text(child.stdout),
      text(child.stderr),
      once(child, 'close') as Promise<readonly unknown[]>,
    ]);
    return { code, output, errors };
  }

  /** Runs `action` while a client writes without retries, and then reads every row back. */
  async function underWrites(prefix: string, action: () => Promise<Outcome>): Promise<Outcome> {
    const running = action();
    const ended = running.then(() => true);
    const [written, failed]: [string[], string[]] = [[], []];
    do {
      const id = `${prefix}-${written.length + failed.length}`;
      const result = await fetch(`${ROUTER}/notes`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ id, text: id }),
        signal: AbortSignal.timeout(20_000),
      }).then(
        async (response) => `${response.status} ${await response.text()}`,
        (error: unknown) => `${String(error)} ${String((error as Error).cause)}`,
      );
      if (result.startsWith('201 ')) written.push(id);
      else failed.push(`${new Date().toISOString()} ${result}`);
    } while (!(await Promise.race([ended, sleep(200, false)])));
    assert.deepEqual(failed, [], `${failed.join('\n')}\n${(await running).errors}`);
    for (const id of written)
      assert.deepEqual(await (await fetch(`${ROUTER}/notes/${id}`)).json(), { id, text: id });
    return running;
  }

  const greeting = async (): Promise<string> => (await fetch(`${ROUTER}/hello`)).text();

  it("has the checkout's tarballs, with the licence and type declarations, and no tests", () => {
    assert.equal(readdirSync(path.join(tools.project, 'vendor')).length, PACKAGES.length);
    for (const name of PACKAGES)
      assertPublishable(path.join(tools.project, 'node_modules/@tonearm', name));
  });

  it('changes nothing with --dry-run, or without a confirmation', async () => {
    const [dry, unconfirmed] = await Promise.all([deploy('--dry-run'), deploy()]);
    assert.equal(dry.code, 0, dry.errors);
    assert.match(dry.output, /^tonearm pack docker [^]*^helm install [^]*^kubectl apply /m);
    assert.equal(unconfirmed.code, 2);
    assert.match(unconfirmed.errors, /The context \S+ is not a local cluster[^]*--yes/);
    assert.deepEqual(JSON.parse(await releases()), []);
    assert.equal(await kubectl('get', 'namespace', NAMESPACE, '--ignore-not-found'), '');
  });

  it('points out a misspelled field before there is a CRD', async () => {
    edit('cluster.yaml', 'ttlSeconds', 'ttlSecnods');
    const { code, errors } = await deploy('--dry-run');
    edit('cluster.yaml', 'ttlSecnods', 'ttlSeconds');
    assert.equal(code, 1);
    assert.match(errors, /is invalid: .*spec\.failover\.fencing\.ttlSecnods/);
  });

  it('installs the operator, and ends with a serving cluster and commands that work', async () => {
    const { code, output, errors } = await deploy('--yes');
    assert.equal(code, 0, errors);
    const [forward = '', write = '', read = '', ui = ''] = suggestedCommands(output);
    const shell = { cwd: tools.project, env: tools.env };
    const [, , row = ''] = await runPrinted([forward, write, read], shell);
    assert.deepEqual(JSON.parse(row), { id: 'a', text: 'Milk' });
    using stack = new DisposableStack();
    const link = await startPrinted(`${ui} --no-open`, shell, /http:/, stack);
    assert.equal((await fetch(/http:\S+/.exec(link)![0])).status, 200);
    const script = 'id -u; head -1 /app/VERSION';
    const inside = await kubectl('exec', 'shop-router-1-0', '--', 'sh', '-c', script);
    assert.match(inside, /^[1-9]\d*\nshop=0\.1\.0\n$/);
    assert.equal((await kubernetes.list('pod', operatorNamespace)).length, 1);
  });

  it('imports, calls, ranks, exports and profiles with --kubernetes', async () => {
    const tonearm = (line: string): string =>
      `node_modules/.bin/tonearm ${line} --kubernetes ${NAMESPACE}/shop`;
    const shell = { cwd: tools.project, env: tools.env };
    const [, exported = '', profile = ''] = await runPrinted(
      [
        `echo '{"id": "b", "text": "Wholemeal bread"}' | ${tonearm('import note - --format jsonl')}`,
        tonearm('export note'),
        `${tonearm('profile shop-storage-1-0 cpu.json --seconds 1')} >&2 && cat cpu.json && rm cpu.json`,
      ],
      shell,
    );
    // `top` leaves out an instance that stalls for two seconds, and says so. It forgets a call after a minute.
    const top = await waitUntil('a ranking with every instance', async () => {
      const lines = [`call app.roles.storage/findNote '"b"'`, 'top 2>&1'].map(tonearm);
      const [found = '', ranking = ''] = await runPrinted(lines, shell);
      assert.deepEqual(JSON.parse(found), { id: 'b', text: 'Wholemeal bread' });
      return !ranking.includes('they did not respond') && ranking;
    });
    assert.match(top, /^"b" .*findNote[^]*^Largest keys:[^]*^"b" .* note$/m);
    assert.match(exported, /Wholemeal bread/);
    assert.match(profile, /^\{"nodes":\[.*"samples":\[\d/);
  });

  it(
    'rolls out an edit with no failed write, and keeps the operator and a changed weight',
    onlyInSoak,
    async () => {
      const patch = [{ op: 'replace', path: '/spec/replicaSets/1/weight', value: 2 }];
      await kubectl('patch', 'tcl/shop', '--type=json', '-p', JSON.stringify(patch));
      await kubectl('wait', 'tcl/shop', '--for=condition=UpToDate', '--timeout=120s');
      const installed = await releases();
      edit('roles/api.ts', 'Hello', 'Welcome');
      const { code, output, errors } = await underWrites('edit', () =>
        deploy('--yes', '-o', 'json'),
      );
      assert.equal(code, 0, errors);
      assert.match(errors, /No declaration changes[^]*Keeping weight 2 for storage/);
      assert.equal(await greeting(), 'Welcome world!');
      const { image } = JSON.parse(output) as { readonly image: string };
      const images = ['-l', 'tonearm.dev/replica-set', '-o=jsonpath={..spec.containers[0].image}'];
      assert.deepEqual((await kubectl('get', 'pods', ...images)).split(' '), Array(6).fill(image));
      assert.equal(await releases(), installed);
    },
  );

  it('points out a wrong namespace and a misspelled field before it builds', async () => {
    const elsewhere = await deploy('--dry-run', '--namespace=default');
    assert.equal(elsewhere.code, 0, elsewhere.errors);
    assert.match(elsewhere.errors, /creates a new cluster\..*--namespace=shop\./);
    edit('cluster.yaml', 'ttlSeconds', 'ttlSecnods');
    const { code, errors } = await deploy('--dry-run');
    edit('cluster.yaml', 'ttlSecnods', 'ttlSeconds');
    assert.equal(code, 1);
    assert.match(errors, /is invalid: unknown field "spec\.failover\.fencing\.ttlSecnods"/);
  });

  it('applies nothing if the check fails', onlyInSoak, async () => {
    edit('schema.ts', 'export const notes', 'throw new Error("a typo");\nexport const notes');
    const image = (): Promise<string> => kubectl('get', 'tcl/shop', '-o=jsonpath={.spec.image}');
    const deployed = await image();
    const { code, errors } = await deploy('--yes');
    edit('schema.ts', 'throw new Error("a typo");\n', '');
    assert.equal(code, 1);
    assert.match(errors, /a typo[^]*the manifest was not applied/);
    assert.equal(await image(), deployed);
  });

  it("fails with a broken role's error, while the old code keeps serving", onlyInSoak, async () => {
    edit('roles/api.ts', 'Welcome', 'Goodbye');
    const init = "init() { throw new Error('the till is jammed'); },\n  functions:";
    edit('roles/storage.ts', 'functions:', init);
    const { code, output, errors } = await underWrites('broken', () => deploy('--yes'));
    assert.deepEqual({ code, output }, { code: 1, output: '' }, errors);
    assert.match(errors, /^tonearm: the deployment failed\.[^]*the till is jammed/m);
    assert.equal(await greeting(), 'Welcome world!');
  });
});
