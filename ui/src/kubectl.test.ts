import assert from 'node:assert/strict';
import { it } from 'node:test';
import { addSet, patchSet, scale, scaledWith, siblingsOf } from './kubectl.ts';

const template = { name: 'storage', index: 1 };
const operator = {
  namespace: 'db',
  cluster: 'shop',
  templates: { 's-1': template, 's-2': template },
};

it('changes a replica set in its template, if it has one', () => {
  assert.equal(
    patchSet(operator, 's-1', 'weight', 2),
    `kubectl -n db patch tcl/shop --type=json -p '[{"op":"add","path":"/spec/replicaSets/1/weight","value":2}]'`,
  );
  assert.deepEqual(
    [siblingsOf(operator, 's-1'), siblingsOf(operator, 'own')],
    [['s-1', 's-2'], ['own']],
  );
});

it('scales the template if it enforces the size, because the operator would revert the replica set', () => {
  const fixed = { ...template, replicas: 2 };
  const enforcing = { ...operator, templates: { 's-1': fixed, 's-2': fixed } };
  assert.equal(scale(operator, 's-1', 1), 'kubectl -n db scale trs/s-1 --replicas=1');
  assert.match(scale(enforcing, 's-1', 1), /"\/spec\/replicaSets\/1\/replicas","value":1/);
  assert.deepEqual(
    [scaledWith(operator, 's-1'), scaledWith(enforcing, 's-1')],
    [['s-1'], ['s-1', 's-2']],
  );
});

it('adds a replica set, beyond the limit of autoscaling too, and names a local kubeconfig', () => {
  const templates = { 's-1': { ...template, count: 4, maxCount: 4 } };
  assert.equal(
    addSet({ ...operator, templates, kubeconfig: '/my shop/kubeconfig' }, 's-1'),
    `kubectl --kubeconfig '/my shop/kubeconfig' -n db patch tcl/shop --type=json -p '[{"op":"add","path":"/spec/replicaSets/1/count","value":5},{"op":"add","path":"/spec/replicaSets/1/autoscaling/maxCount","value":5}]'`,
  );
  assert.equal(addSet(operator, 'own'), undefined);
});

it('quotes values for the shell', () => {
  assert.equal(
    patchSet(operator, 'own', 'roles', ["a'b"]),
    String.raw`kubectl -n db patch trs/own --type=merge -p '{"spec":{"roles":["a'\''b"]}}'`,
  );
});
