/**
 * Tests two instances with failover disabled. The config decides which one leads, and the follower must have all
 * of the leader's rows.
 */
import assert from 'node:assert/strict';
import { after, before, it } from 'node:test';
import { key, requestType } from '../../../runtime/src/net/core/iproto/protocol.ts';
import { application } from '../../local/fixtures/rows.ts';
import { SHORT_LEASE_SECONDS, setUuid } from '../../support/clusters/first-config.ts';
import type { LocalInstance } from '../../support/clusters/local-instance.ts';
import { ReplicaSet } from '../../support/clusters/replica-set.ts';
import { waitUntil } from '../../support/wait-until.ts';
import { startReplicaSet, stateboard } from './support/clusters.ts';
import { describeSimulated } from './support/simulated-suite.ts';
import { runTonearm } from './support/tonearm-command.ts';

const SPACE = 'rows';
const ROW_COUNT = 20;

interface EditedTopology {
  readonly servers: Record<string, object>;
  readonly replicasets: Record<string, object>;
  readonly failover: object;
}

describeSimulated('a replica set with failover disabled', () => {
  let set: ReplicaSet;
  let first: LocalInstance;
  let second: LocalInstance;
  let rowCount = 0;

  before(async () => {
    const failover = {
      mode: 'disabled',
      fencing_ttl: SHORT_LEASE_SECONDS,
      state_provider: stateboard('/'),
    };
    set = await startReplicaSet(application, { instances: 2, role: 'rows', failover });
    [first, second] = set.instances as [LocalInstance, LocalInstance];
  });
  after(() => set.stop());

  async function write(to: LocalInstance): Promise<void> {
    const client = await set.connect(to);
    for (const end = rowCount + ROW_COUNT; rowCount < end; rowCount++) {
      await client.request(requestType.INSERT, [
        [key.SPACE_NAME, SPACE],
        [key.TUPLE, [rowCount]],
      ]);
    }
    client.close();
  }

  /** Waits until the instance `by` is the leader, and asserts that both instances have all rows. */
  async function led(by: LocalInstance): Promise<void> {
    const isLed = async (): Promise<boolean> => (await set.settled()) === by;
    await waitUntil(`${by.name} leads`, isLed, 20_000);
    for (const instance of set.instances) {
      assert.equal((await set.rowsAt(instance, SPACE)).length, rowCount, instance.name);
    }
  }

  async function edit(change: (topology: EditedTopology) => void): Promise<void> {
    const { body } = await first.request('GET', '/admin/cluster-config?secrets=shown');
    const { topology } = (body as { sections: { topology: EditedTopology } }).sections;
    change(topology);
    const answer = await first.request('PATCH', '/admin/config', { sections: { topology } });
    assert.equal(answer.status, 200, JSON.stringify(answer.body));
  }

  /**
   * Waits until both instances have applied the latest config. Config changes are sent to `first`, which responds as
   * soon as it has applied them itself. `second` may lag behind, and briefly keep leading in the old failover mode. So
   * this sends an empty change to `second`, which responds only once it has caught up.
   */
  async function appliedByBoth(): Promise<void> {
    const answer = await second.request('PATCH', '/admin/config', { sections: {} });
    assert.equal(answer.status, 200, JSON.stringify(answer.body));
  }

  async function prefer(...order: readonly LocalInstance[]): Promise<void> {
    const statuses = await Promise.all(order.map((instance) => instance.status()));
    const priority = { failover_priority: statuses.map(({ uuid }) => uuid) };
    await edit(({ replicasets }) => Object.assign(replicasets[setUuid(0)] ?? {}, priority));
  }

  it('replicates all rows to the follower, also after either instance restarts', async () => {
    await write(first);
    await led(first);
    await second.crash();
    await write(first);
    second.start();
    await led(first);
    await first.crash();
    assert.equal((await second.status()).replicaSet?.writable, false);
    first.start();
    await led(first);
    await write(first);
    await led(first);
  });

  it('moves leadership with the failover priority, and loses no row', async () => {
    await prefer(second, first);
    await led(second);
    await write(second);
    await led(second);
    await second.stop();
    second.start();
    await led(second);
  });

  it('replaces a lost leader once it is disabled, and switches back when it is enabled', async () => {
    const { uuid } = await second.status();
    const disable = (disabled: boolean): Promise<void> =>
      edit(({ servers }) => Object.assign(servers[uuid] ?? {}, { disabled }));
    await second.crash();
    await disable(true);
    assert.equal(await set.leader(), first);
    await write(first);
    second.start();
    await led(first);
    await disable(false);
    await led(second);
    // The next steps disable the leader while it is running. It must notice that, and switch over to the other
    // instance.
    await write(second);
    await disable(true);
    await led(first);
    await disable(false);
    await led(second);
  });

  it('changes to mode stateful and back with all rows', async () => {
    await edit((topology) => {
      const roles = { roles: ['failover-coordinator', 'rows'] };
      Object.assign(topology.replicasets[setUuid(0)] ?? {}, roles);
      Object.assign(topology.failover, { mode: 'stateful' });
    });
    await appliedByBoth();
    const leader = await set.settled();
    await write(leader);
    await led(leader);
    await edit(({ failover }) => Object.assign(failover, { mode: 'disabled' }));
    await appliedByBoth();
    await led(second);
    await write(second);
    await led(second);
  });

  it('replaces a dead leader with "tonearm repair" if there is no state provider', async () => {
    await prefer(second, first);
    const removed = await first.request('PATCH', '/admin/failover', { state_provider: null });
    assert.equal(removed.status, 200, JSON.stringify(removed.body));
    await appliedByBoth();
    await led(second);
    await write(second);
    const running = await first.request('POST', '/admin/repair/disable', {
      instances: [second.name],
    });
    assert.match(JSON.stringify(running.body), /is running, so nothing was changed/);

    await second.crash();
    const disable = ['repair', 'disable', second.name];
    assert.equal((await runTonearm(first, disable)).exitCode, 2);
    const repaired = await runTonearm(first, [...disable, '--yes', '--output', 'json']);
    assert.equal(repaired.exitCode, 0, repaired.problems);
    assert.partialDeepStrictEqual(JSON.parse(repaired.output), { instances: [second.name] });
    assert.equal(await set.leader(), first);
    await write(first);

    second.start();
    await led(first);
    const enabled = await runTonearm(first, ['repair', 'enable', second.name]);
    assert.equal(enabled.exitCode, 0, enabled.problems);
    await led(second);
  });
});
