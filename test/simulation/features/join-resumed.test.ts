import assert from 'node:assert/strict';
import { after, before, it } from 'node:test';
import { defineAdminFunction, defineRole, defineSpace } from '@tonearm/runtime/role';
import { type SimulatedSet, startReplicaSet } from './support/clusters.ts';
import { describeSimulated } from './support/simulated-suite.ts';

/** With this much WAL, an empty follower gets a snapshot. */
const ROWS = 140;
const text = 'a'.repeat(131_000);

const store = defineRole({
  name: 'store',
  spaces: [
    defineSpace({
      name: 'document',
      fields: { id: 'unsigned', text: 'string' },
      primaryKey: ['id'],
      shardingKey: 'none',
    }),
  ],
  admin: {
    load: defineAdminFunction({
      usage: 'Fill the space',
      args: {},
      async call(context) {
        for (let id = 0; id < ROWS; id++)
          await context.atomic((rows) => rows.replace('document', { id, text }));
      },
    }),
  },
});

describeSimulated('a follower that is killed during its download', () => {
  let set: SimulatedSet;

  before(async () => {
    set = await startReplicaSet(
      { appName: 'store', roles: [store] },
      { instances: 2, role: 'store', ttlSeconds: 10 },
    );
  });
  after(() => set.stop());

  it('resumes it, reports each step, and only then starts its roles', async () => {
    const leader = await set.settled();
    const follower = set.instances.find((instance) => instance !== leader)!;
    assert.equal((await leader.request('POST', '/admin/functions/load', { args: {} })).status, 200);
    await follower.inside!.replicaSet!.replication.reseed({ force: false });
    await follower.ended();
    await follower.run();
    const look = () => follower.inside!.status();
    await set.wait(
      'half has arrived',
      async () =>
        (await look()).work?.some(
          ({ subject, percent }) => subject === 'download' && percent >= 50,
        ) === true,
      1,
    );
    await follower.crash();
    await follower.run();

    const percents: number[] = [];
    const steps = new Set<string>();
    await set.wait(
      'its roles run',
      async () => {
        const { state, work = [] } = await look();
        for (const { subject, percent } of work.filter(({ kind }) => kind === 'join')) {
          steps.add(`${subject} in ${state}`);
          if (subject === 'download' && percent > 0) percents.push(percent);
        }
        return state === 'RolesConfigured';
      },
      1,
    );
    assert.ok(percents[0]! >= 50, `the download went through ${percents.join()}`);
    assert.deepEqual([...steps].slice(0, 2), [
      'download in ConfiguringRoles',
      'rows in ConfiguringRoles',
    ]);
    await set.settled();
    assert.equal((await look()).work, undefined);
    assert.equal(
      follower.inside!.replicaSet!.storage.copies.store.look((rows) => rows.count('document')),
      ROWS,
    );
  });
});
