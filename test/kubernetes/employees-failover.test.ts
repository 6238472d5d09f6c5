/**
 * Tests that losing a leader loses no acknowledged write, and that writes resume automatically, even without an
 * operator. How long writes are interrupted depends on the machine, so that time is printed but not asserted.
 */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { onlyInSoak } from '../support/soak.ts';
import { despite, waitUntil } from '../support/wait-until.ts';
import { withKubernetes } from './cluster.ts';
import { Writer } from './fixtures/employee-writer.ts';
import { Employees } from './fixtures/employees.ts';
import { POD_DOWN } from './fixtures/expected-errors.ts';
import { scaleOperator } from './fixtures/operator.ts';

const kubernetes = withKubernetes();
const nodes = kubernetes.nodes;
const needsOurNode = nodes === undefined && 'needs our own node';
const set = 'employees-storage-1';

describe('the leader of a replica set on Kubernetes', () => {
  let employees: Employees;
  before(async () => {
    employees = await Employees.open(kubernetes, { lease: 'short' });
  });
  after(async () => employees.close());

  const setUuid = async (): Promise<string> =>
    (await employees.replicaSets()).find(({ metadata }) => metadata.name === set)?.status?.uuid ??
    '';
  const termOf = async (): Promise<number> => {
    return Number((await employees.records()).get(`leaders/${await setUuid()}`)?.['term']);
  };
  /**
   * Returns the leader if its follower is in sync. It asks the instances, because the ReplicaSet's status names the
   * previous leader until a restarted operator has caught up.
   */
  const replaceableLeader = async (): Promise<string | undefined> => {
    const uuid = await setUuid();
    const found = [...(await employees.statuses())].find(
      ([, { replicaSet }]) =>
        replicaSet?.uuid === uuid && replicaSet.writable && replicaSet.inSync.length === 2,
    );
    return found?.[0];
  };
  const hasLeaderAfter = async (term: number): Promise<boolean> => {
    const uuid = await setUuid();
    const leader = [...(await employees.statuses()).values()].find(
      ({ replicaSet }) =>
        replicaSet?.uuid === uuid && replicaSet.writable && replicaSet.term > term,
    );
    // The instances are asked first, because each read of etcd starts two processes.
    if (leader === undefined) return false;
    const record = (await employees.records()).get(`leaders/${uuid}`) ?? {};
    return record['leader'] === leader.uuid && Number(record['term']) > term;
  };

  /** Runs `hit` on the leader under write load, and waits for full recovery. `mend` undoes the fault, if necessary. */
  const survive = async (
    how: string,
    hit: (leader: string) => Promise<void>,
    mend: () => Promise<void> = () => Promise.resolve(),
  ): Promise<Writer> => {
    const writer = new Writer(employees, 'failover', { intervalMs: 20 });
    try {
      await writer.goesOn(kubernetes);
      const probe = despite(POD_DOWN, replaceableLeader);
      const leader = await waitUntil('a leader with its follower in sync', probe, 120_000, 250);
      const term = await termOf();
      await hit(leader);
      await kubernetes.waitUntil(
        'a writable leader in a new term',
        despite(POD_DOWN, () => hasLeaderAfter(term)),
      );
      await writer.goesOn(kubernetes, 100);
      await mend();
      await employees.settled();
    } finally {
      await writer.stop();
    }
    assert.deepEqual(await writer.lost(kubernetes), []);
    const { acknowledged, longestWaitMs } = writer;
    process.stdout.write(
      `  ${how}: ${acknowledged.length} writes, longest pause ${longestWaitMs} ms\n`,
    );
    return writer;
  };

  it('is replaced when its pod is deleted, and no write fails', async () => {
    const { failed } = await survive('pod deleted', async (leader) => {
      await employees.kubectl('delete', 'pod', leader, '--wait=false');
    });
    assert.deepEqual(failed, []);
  });

  it('is replaced when its pod is force-deleted', onlyInSoak, async () => {
    await survive('pod deleted by force', async (leader) => {
      await employees.kubectl('delete', 'pod', leader, '--force', '--grace-period=0');
    });
  });

  it('is replaced while no operator is running', onlyInSoak, async () => {
    await scaleOperator(kubernetes, 0);
    const mend = (): Promise<void> => scaleOperator(kubernetes, 1);
    try {
      const hit = async (leader: string): Promise<void> => {
        await employees.kubectl('delete', 'pod', leader, '--force', '--grace-period=0');
      };
      await survive('pod deleted by force, no operator', hit, mend);
    } finally {
      await mend();
    }
  });

  it('is replaced when its data process is killed', { skip: needsOurNode }, async () => {
    await survive('data process killed', async (leader) => {
      // Only the data process is killed. Its parent, the launcher, is PID 1 and survives to report that the child died.
      const killed = await nodes!.signal(
        { namespace: employees.namespace, pod: leader },
        'KILL',
        ({ command }, index) => index > 0 && command.some((word) => word.endsWith('main.js')),
      );
      assert.equal(killed.length, 1);
    });
  });
});
