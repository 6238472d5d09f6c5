import assert from 'node:assert/strict';
import { it } from 'node:test';
import { withKubernetes } from '../cluster.ts';
import { Writer } from '../fixtures/employee-writer.ts';
import { Employees, productionManifest } from '../fixtures/employees.ts';
import { installOperator } from '../fixtures/operator.ts';

const kubernetes = withKubernetes();

it('a hibernated cluster has no pods, and wakes with all its rows', async (t) => {
  await installOperator(kubernetes);
  const [namespace, remove] = await kubernetes.makeNamespace('hibernation');
  t.after(remove);
  const employees = new Employees(kubernetes, namespace, productionManifest);
  await employees.apply();
  await employees.settled();
  const writer = new Writer(employees, 'before');
  await writer.goesOn(kubernetes, 100);
  await writer.stop();

  await employees.patch({ hibernate: true });
  await employees.condition('Hibernated', 'True');
  await employees.condition('Ready', 'False', 'Hibernated');
  await employees.condition('Degraded', 'False');
  assert.deepEqual(await employees.allPods(), []);

  await employees.patch({ hibernate: null });
  await employees.settled();
  assert.deepEqual(await writer.lost(kubernetes), []);
  const later = new Writer(employees, 'after');
  await later.goesOn(kubernetes);
  await later.stop();
  await employees.close();
});
