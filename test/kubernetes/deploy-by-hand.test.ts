/**
 * Runs the steps by hand of the Kubernetes guide up to the first write. This file is the first of its lane, because it
 * needs a Kubernetes without an operator. The later files use the operator and the cluster that it installs, and
 * `employees-scale.test.ts` runs the guide's remaining steps.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { withKubernetes } from './cluster.ts';
import { sharedNamespace } from './fixtures/employees.ts';
import { printedSteps, runSteps } from './fixtures/guide.ts';
import { adoptOperator } from './fixtures/operator.ts';

const kubernetes = withKubernetes();
const skip = kubernetes.nodes === undefined && 'needs our own nodes';

describe('the Kubernetes guide', { skip }, () => {
  it('leads to a cluster that accepts a write', async () => {
    // No Docker engine runs here. The nodes have images of these names, and the container tier builds the Dockerfiles.
    const isBuild = (line: string): boolean => line.startsWith('docker build ');
    const tags = printedSteps()
      .filter(isBuild)
      .map((line) => / -t (\S+)/.exec(line)?.[1]);
    assert.deepEqual(tags, [kubernetes.images.operator, kubernetes.images.employees]);

    await kubernetes.kubectl(['create', 'namespace', sharedNamespace]);
    const steps = printedSteps().filter((line) => !isBuild(line));
    const write = steps.findIndex((line) => line.startsWith('curl '));
    const written = await runSteps(kubernetes, sharedNamespace, steps.slice(0, write + 1));
    adoptOperator();
    assert.partialDeepStrictEqual(written, { employee_id: 'jane' });
  });
});
