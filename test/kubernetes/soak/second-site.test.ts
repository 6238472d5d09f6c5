/** Switches between a cluster and its standby with the commands of the manual. Each site is a namespace. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { connect } from '@tonearm/runtime/client';
import { type S3Server, startS3 } from '../../support/servers/s3.ts';
import { despite } from '../../support/wait-until.ts';
import { hostAddress } from '../box/layout.ts';
import { withKubernetes } from '../cluster.ts';
import { backupTo, s3Secret } from '../fixtures/backups.ts';
import { Writer } from '../fixtures/employee-writer.ts';
import { Employees, employee } from '../fixtures/employees.ts';
import { installOperator } from '../fixtures/operator.ts';

const kubernetes = withKubernetes();
const router = 'employees-router-1-0';
const user = { user: 'reports', password: 'a long and random password' };
const schema = `spaces:
  note:
    sharding_key: [id]
    format: [{ name: id, type: unsigned }, { name: bucket_id, type: unsigned }]
    indexes: [{ name: id, parts: [id] }, { name: bucket_id, parts: [bucket_id], unique: false }]
`;

describe('a cluster with a standby', {
  skip: kubernetes.nodes === undefined && 'needs our own nodes',
}, () => {
  let s3: S3Server;
  const sites: Employees[] = [];
  let paris: Employees;
  let berlin: Employees;
  before(async () => {
    [s3] = await Promise.all([startS3(hostAddress), installOperator(kubernetes)]);
  });
  after(async () => {
    await Promise.all(sites.map((site) => site.close()));
    await s3[Symbol.asyncDispose]();
  });

  async function create(site: string, spec: object): Promise<Employees> {
    const [namespace] = await kubernetes.makeNamespace(site);
    await kubernetes.apply([s3Secret], namespace);
    const employees = new Employees(kubernetes, namespace);
    sites.push(employees);
    await employees.apply({ backup: backupTo(s3), ...spec });
    await employees.settled();
    return employees;
  }

  async function callAsUser(site: Employees, name: string, args: unknown[]): Promise<unknown> {
    const addresses = `${(await site.pod(router)).status.podIP}:3301`;
    await using client = await connect({ addresses, ...user });
    return await client.call(name, args);
  }

  async function assertHas(site: Employees, ids: readonly string[]): Promise<void> {
    for (const id of ids) assert.equal((await site.find(id)).status, 200, id);
  }

  async function switchOver(from: Employees, to: Employees, seal: string): Promise<void> {
    const old = new Writer(from, 'before');
    let next: Writer | undefined;
    try {
      await old.goesOn(kubernetes);
      await to.patch({ standby: { promote: { seal } } });
      await to.condition('Following', 'True');
      next = new Writer(to, 'after');
      await old.goesOn(kubernetes);
      assert.deepEqual(next.acknowledged, []);
      await from.patch({ seal });
      await next.goesOn(kubernetes, 1);
      const count = old.acknowledged.length;
      await to.condition('Ready', 'True', 'Serving');
      await from.condition('Sealed', 'True', 'TakenOver');
      await next.goesOn(kubernetes);
      assert.equal(old.acknowledged.length, count, 'Both sites have accepted writes.');
    } finally {
      await Promise.all([old.stop(), next?.stop()]);
    }
    await assertHas(to, old.acknowledged);

    await from.patch({ seal: null, standby: { promote: null } });
    await from.condition('Following', 'True');
    await Promise.all([from.settled(), to.settled()]);
    await kubernetes.waitUntil(
      'the old site to catch up',
      async () => (await next.lost(kubernetes, from)).length === 0,
    );
    assert.notEqual((await from.post(employee('rejected'))).status, 201);
  }

  it('follows the rows, the schema and the users of its source', async () => {
    paris = await create('paris', {});
    await paris.condition('WalArchived', 'True');
    assert.equal((await paris.post(employee('first'))).status, 201);
    berlin = await create('berlin', { standby: {} });
    await berlin.condition('Ready', 'True', 'Standby');
    await berlin.condition('Following', 'True');

    const yaml = { 'content-type': 'application/yaml' };
    await paris.admin(router, '/admin/schema', { method: 'PUT', headers: yaml, body: schema });
    const grants = { read: ['note'], write: ['note'] };
    await paris.admin(router, '/admin/database-users', {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ name: user.user, password: user.password, grants }),
    });
    const hasRow = async (): Promise<boolean> => {
      await callAsUser(paris, 'crud.replace_object', ['note', { id: 7 }]);
      return JSON.stringify(await callAsUser(berlin, 'crud.get', ['note', 7])).includes(
        '"rows":[[7,',
      );
    };
    // The standby gets the user and the space with the next upload.
    const notYet = [/UNAUTHORIZED|credentials are invalid/, /SCHEMA_(MISSING|STALE)/];
    await kubernetes.waitUntil('a row in the new space', despite(notYet, hasRow));
    await assertHas(berlin, ['first']);
  });

  it('takes over with every acknowledged write', () => switchOver(paris, berlin, 'to-berlin'));

  it('hands back with every acknowledged write', () => switchOver(berlin, paris, 'to-paris'));
});
