import assert from 'node:assert/strict';
import { it } from 'node:test';
import { patchSet, siblingsOf } from './kubectl.ts';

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

it('quotes values for the shell', () => {
  assert.equal(
    patchSet(operator, 'own', 'roles', ["a'b"]),
    String.raw`kubectl -n db patch trs/own --type=merge -p '{"spec":{"roles":["a'\''b"]}}'`,
  );
});
