import assert from 'node:assert/strict';
import { it } from 'node:test';
import { connect } from '@tonearm/runtime/client';
import { employees } from '../../../examples/employees/roles/employee-space.ts';
import { COOKIE } from '../../support/clusters/local-instance.ts';
import type { SharedCluster } from '../../support/clusters/shared-cluster.ts';
import type { raises } from '../fixtures/raises-application.ts';

const SALARY = 1000;
const TRANSFERS = 40;

export function consistentTotals(shared: SharedCluster): void {
  it('a queryAll sees each transfer between two replica sets whole, also in a watch', async () => {
    const cluster = shared();
    const addresses = `127.0.0.1:${cluster.router.port}`;
    await using client = await connect({ addresses, password: COOKIE, timeoutMs: 120_000 });
    const role = client.role<typeof raises>('app.roles.storage');
    const staff = client.space(employees);
    const [one = '', other = ''] = [0, 1].map((set) =>
      Array.from('IJKLMNOPQRSTUVWXYZ').find((id) => cluster.setOf(id) === set),
    );
    const row = { name: 'Pat', department: 'pooled', position: '', salary: SALARY };
    for (const id of [one, other]) await staff.insert({ ...row, employee_id: id });
    const load = { isOver: false };
    const transfer = async (from: string, id: string): Promise<void> => {
      for (let left = TRANSFERS; left > 0; left--) await role.cede({ from, id });
    };
    const read = async (): Promise<void> => {
      while (!load.isOver) assert.equal(await role.payroll('pooled'), 2 * SALARY);
    };
    const watched = role.payroll.watch('pooled')[Symbol.asyncIterator]();
    assert.equal((await watched.next()).value, 2 * SALARY);
    const transfers = Promise.all([transfer(one, other), transfer(other, one)]);
    await Promise.all([read(), read(), transfers.finally(() => (load.isOver = true))]);
    for (const [at, id] of [one, other].entries()) {
      await staff.delete(id);
      assert.equal((await watched.next()).value, (1 - at) * SALARY);
    }
  });
}
