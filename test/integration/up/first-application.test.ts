/** Follows "Without the template" in docs/guides/developing.md, and then makes a beginner's typical mistakes. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { promisify } from 'node:util';
import { LONG_LEASE } from '../../support/clusters/operated-cluster.ts';
import { needsKubectl, TonearmUp } from '../../support/clusters/tonearm-up.ts';
import { readTutorial } from '../../support/projects/tutorial-blocks.ts';
import { despite, eventually, UNREACHABLE } from '../../support/wait-until.ts';

const root = path.resolve(import.meta.dirname, '../../..');

describe("a user's first application", needsKubectl, () => {
  const up = new TonearmUp();
  let router = '';
  after(() => up.remove());

  async function npm(...args: readonly string[]): Promise<string> {
    return (await promisify(execFile)('npm', args, { cwd: up.folder })).stdout;
  }

  function edit(file: string, from: string, to: string): void {
    const name = path.join(up.folder, file);
    const text = readFileSync(name, 'utf8');
    assert.ok(text.includes(from), from);
    writeFileSync(name, text.replace(from, to));
  }

  async function find(): Promise<unknown> {
    return (await fetch(`${router}/greetings/en`)).json();
  }

  before(() => {
    const page = readTutorial().plain;
    const files = [...page.matchAll(/^`([\w.]+)`.*:\n\n```\w+\n([\s\S]*?)^```/gm)];
    assert.equal(files.length, 3);
    for (const [, name = '', text = ''] of files)
      writeFileSync(path.join(up.folder, name), text.replaceAll('../tonearm', root));
    edit('cluster.yaml', 'spec:\n', `spec:\n  failover: ${JSON.stringify(LONG_LEASE)}\n`);
  });

  it('starts, and stores a row', async () => {
    await npm('install');
    up.start();
    router = await up.address('greetings-router');
    assert.match(await npm('run', 'tonearm', '--', 'status', '--state', 'state'), /greetings/);
    const headers = { 'content-type': 'application/json' };
    const body = JSON.stringify({ id: 'en', text: 'Hello' });
    const answer = await fetch(`${router}/greetings`, { method: 'POST', headers, body });
    assert.equal(answer.status, 200);
    assert.deepEqual(await find(), { id: 'en', text: 'Hello' });
  });

  it('reports a rejected edit in the terminal of tonearm up', async () => {
    edit('cluster.yaml', 'app.roles.api]', 'app.roles.ghost]');
    await up.kubectl('apply', '-f', 'cluster.yaml');
    await up.said(/greetings: .*app\.roles\.ghost/);
    edit('cluster.yaml', 'app.roles.ghost]', 'app.roles.api]');
    await up.kubectl('apply', '-f', 'cluster.yaml');
    await up.said(/greetings: the cluster is healthy again/);
  });

  it('gets an error from kubectl for a misspelt kind', async () => {
    edit('cluster.yaml', 'kind: Cluster', 'kind: Clutser');
    const applied = up.kubectl('apply', '-f', 'cluster.yaml');
    await assert.rejects(applied, /no matches for kind "Clutser"/);
  });

  it('runs changed code when its pods are deleted, and reports the location of a syntax error', async () => {
    edit('main.ts', 'store.find(params.id)', '({ changed: params.id })');
    await up.kubectl('delete', 'pod', '-l', 'tonearm.dev/replica-set=greetings-router-1');
    // kubectl has waited for the old pods to go, so the first response comes from the new code.
    assert.deepEqual(await up.wait('the router', despite([UNREACHABLE], find)), { changed: 'en' });
    edit('main.ts', 'const storage =', 'const storage = ;');
    await up.kubectl('delete', 'pod', '--all');
    const mistake = /greetings-\S+ has exited: \S+main\.ts:\d+: SyntaxError/;
    await up.said(mistake);
    await eventually('the status shows the error', async () => {
      assert.match(await up.tonearm('status'), mistake);
    });
  });
});
