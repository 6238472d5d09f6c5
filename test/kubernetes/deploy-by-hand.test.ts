/**
 * Runs the steps by hand of the Kubernetes guide as they are printed. This file is the first of its lane, because it
 * needs a Kubernetes without an operator.
 */
import assert from 'node:assert/strict';
import { copyFileSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it } from 'node:test';
import { eventually } from '../support/wait-until.ts';
import { withKubernetes } from './cluster.ts';
import { repository } from './fixtures/operator.ts';
import { runPrinted } from './fixtures/printed-commands.ts';

const kubernetes = withKubernetes();
const skip = kubernetes.nodes === undefined && 'needs our own nodes';

function printedSteps(): readonly string[] {
  const page = readFileSync(
    path.join(repository, 'docs/guides/deploying-on-kubernetes.md'),
    'utf8',
  );
  const section = page.split(/^## /m).find((one) => one.startsWith('The same steps by hand')) ?? '';
  return [...section.matchAll(/^```sh\n([^]*?)\n^```/gm)].flatMap(([, block = '']) =>
    block.split('\n'),
  );
}

describe('the Kubernetes guide', { skip }, () => {
  it('leads to a write, a scale-out and a read', async (test) => {
    // No Docker engine runs here. The nodes have images of these names, and the container tier builds the Dockerfiles.
    const isBuild = (line: string): boolean => line.startsWith('docker build ');
    const tags = printedSteps()
      .filter(isBuild)
      .map((line) => / -t (\S+)/.exec(line)?.[1]);
    assert.deepEqual(tags, [kubernetes.images.operator, kubernetes.images.employees]);

    const [namespace, remove] = await kubernetes.makeNamespace('guide');
    test.after(remove);
    const folder = mkdtempSync(path.join(tmpdir(), 'tonearm-guide-'));
    test.after(() => rmSync(folder, { recursive: true }));
    const env = { KUBECONFIG: path.join(folder, 'kubeconfig'), HOME: folder };
    copyFileSync(kubernetes.kubeconfig, env.KUBECONFIG);
    const shell = { cwd: repository, env };
    await runPrinted([`kubectl config set-context --current --namespace=${namespace}`], shell);

    const outputs = await runPrinted(
      printedSteps().filter((line) => !isBuild(line)),
      shell,
    );
    assert.partialDeepStrictEqual(JSON.parse(outputs.at(-1) ?? ''), [{ employee_id: 'jane' }]);
    const buckets = ['get', 'trs', '-n', namespace, '-o=jsonpath={.items[*].status.bucketCount}'];
    await eventually(
      'three storages to report their shares',
      async () => assert.match(await kubernetes.kubectl(buckets), /^(0 )?1000 1000 1000$/),
      60_000,
    );
  });
});
