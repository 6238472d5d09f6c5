/** Packs a new project with `tonearm pack docker`, and deploys it with its own manifest. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, it } from 'node:test';
import { ignoring } from '../../support/wait-until.ts';
import { withKubernetes } from '../cluster.ts';
import { NOT_IN_DNS, POD_DOWN } from '../fixtures/expected-errors.ts';
import { installOperator } from '../fixtures/operator.ts';
import { packed } from '../images/packed-image.ts';

const kubernetes = withKubernetes();
const { nodes } = kubernetes;

describe('a packed image', { skip: nodes === undefined && 'needs our own nodes' }, () => {
  it('runs as a cluster that stores a row, without root', async (test) => {
    await nodes!.importImage('n1', packed.archive);
    await installOperator(kubernetes);
    const [namespace, remove] = await kubernetes.makeNamespace('packed');
    test.after(remove);
    const kubectl = (...args: string[]) => kubernetes.kubectl(['-n', namespace, ...args]);
    await kubernetes.apply(readFileSync(packed.manifest, 'utf8'), namespace);
    await kubectl('wait', 'tcl/shop', '--for=condition=Ready', '--timeout=280s');

    const { address } = await kubernetes.reach({
      namespace,
      object: 'service/shop-router',
      port: 8081,
    });
    const isServing = async (): Promise<boolean> =>
      (await fetch(`http://${address}/hello`).catch(ignoring(...POD_DOWN, NOT_IN_DNS)))?.ok ===
      true;
    await kubernetes.waitUntil('the Service to have its endpoint', isServing);
    const note = { id: 'a', text: 'Milk' };
    const request = {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(note),
    };
    assert.equal((await fetch(`http://${address}/notes`, request)).status, 201);
    assert.deepEqual(await (await fetch(`http://${address}/notes/a`)).json(), note);
    const inside = await kubectl(
      'exec',
      'shop-router-1-0',
      '--',
      'sh',
      '-c',
      'id -u; head -1 /app/VERSION',
    );
    assert.match(inside, /^[1-9]\d*\nshop=0\.1\.0\n$/);
  });
});
