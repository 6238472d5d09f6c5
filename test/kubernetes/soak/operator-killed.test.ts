/**
 * Tests that the operator can die at any point, and that its successor reaches the same result. Freezing an instance
 * keeps a two-phase commit in progress for long enough to kill the operator during it.
 */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { despite, ignoring } from '../../support/wait-until.ts';
import { withKubernetes } from '../cluster.ts';
import { Writer } from '../fixtures/employee-writer.ts';
import { Employees } from '../fixtures/employees.ts';
import { NO_POD, POD_DOWN } from '../fixtures/expected-errors.ts';
import { operatorNamespace, operatorPod } from '../fixtures/operator.ts';

const kubernetes = withKubernetes();
const NO_OPERATOR = /no pod of the operator is running/;
const NO_PROCESS =
  /no running (container|task)|no process of|ctr: .*not found|No such (file|process)/;
const nodes = kubernetes.nodes;
const set = 'employees-storage-1';

type Kill = () => Promise<void>;

describe('an operator that is killed during a change', {
  skip: nodes === undefined && 'needs our own node',
}, () => {
  let employees: Employees;
  before(async () => {
    employees = await Employees.open(kubernetes);
  });
  after(async () => {
    await employees.apply();
    await employees.scale(set, 2);
    await employees.settled();
    await employees.close();
  });

  const killProcess: Kill = async () => {
    const kill = async (): Promise<boolean> => {
      const pod = await operatorPod(kubernetes);
      await nodes!.signal({ namespace: operatorNamespace, pod }, 'KILL');
      return true;
    };
    // The kill is retried, because the kubelet's restart back-off may leave the pod without a process for a while.
    await kubernetes.waitUntil(
      'a process to kill',
      despite([NO_OPERATOR, NO_POD, NO_PROCESS], kill),
      120_000,
    );
  };
  const deletePod: Kill = async () => {
    const pod = await operatorPod(kubernetes);
    const force = ['--force', '--grace-period=0'];
    await kubernetes.kubectl(['delete', 'pod', pod, '-n', operatorNamespace, ...force]);
  };
  const operatorReady = async (): Promise<void> => {
    const rollout = ['rollout', 'status', '-n', operatorNamespace, '--timeout=120s'];
    const deployments = await kubernetes.kubectl([
      ...['get', 'deployments', '-n', operatorNamespace, '-o', 'name'],
    ]);
    await kubernetes.kubectl([...rollout, ...deployments.trim().split(/\s+/)]);
  };
  const ways = [
    ['its process is killed', killProcess],
    ['its pod is deleted', deletePod],
  ] as const;

  /**
   * Starts a config change, and kills the operator in the middle of the two-phase commit. At that point, some instances
   * have prepared the change and a frozen follower has not.
   */
  const killDuring = async (begin: () => Promise<void>, kill: Kill): Promise<void> => {
    const follower = await employees.followerOf('employees-storage-2');
    const reference = { namespace: employees.namespace, pod: follower };
    await nodes!.signal(reference, 'STOP', () => true);
    try {
      await begin();
      await kubernetes.waitUntil('an instance to be locked', async () => {
        const others = (await employees.pods()).filter((pod) => pod !== follower);
        const told = await Promise.all(
          others.map((pod) => employees.status(pod).catch(ignoring(...POD_DOWN))),
        );
        return told.some((status) => (status?.preparedChangeId ?? null) !== null);
      });
      await kill();
    } finally {
      await nodes!.signal(reference, 'CONT', () => true);
    }
    await employees.settled();
  };

  for (const [how, kill] of ways) {
    it(`completes a config change when ${how}`, async () => {
      const [before] = await employees.configVersions();
      await killDuring(async () => employees.patch({ config: { during: { how } } }), kill);
      assert.deepEqual(await employees.configVersions(), [before! + 1]);
    });
  }

  it('completes scaling up and down when it is killed', async () => {
    const writer = new Writer(employees, 'killed');
    try {
      const [before] = await employees.configVersions();
      // Scaling up does not use `killDuring`, which freezes a follower to stall the commit. The new pod takes so long
      // to start that the frozen follower would count as down by then.
      await employees.scale(set, 3);
      await kubernetes.waitUntil('the pod to join', async () =>
        (await employees.pods()).includes(`${set}-2`),
      );
      await killProcess();
      await employees.settled();
      assert.deepEqual(await employees.configVersions(), [before! + 1]);
      await killDuring(async () => employees.scale(set, 2), deletePod);
      await kubernetes.waitUntil(
        'the last pod to be gone',
        async () => !(await employees.pods()).includes(`${set}-2`),
      );
      assert.deepEqual(await employees.configVersions(), [before! + 2]);
      await writer.goesOn(kubernetes);
    } finally {
      await writer.stop();
    }
    assert.deepEqual(await writer.lost(kubernetes), []);
  });

  for (const [how, kill] of ways) {
    it(`bootstraps only once when ${how} repeatedly`, async () => {
      const [namespace, remove] = await kubernetes.makeNamespace('killed');
      const fresh = new Employees(kubernetes, namespace);
      try {
        // The operator's pod is replaced first, because the earlier kills have made its restart back-off long.
        await deletePod();
        await operatorReady();
        await fresh.apply();
        for (const reason of ['WaitingForEtcd', 'WaitingForInstances']) {
          // The bootstrap can pass through `reason` between two polls. The wait therefore also ends once the cluster
          // has a config, which shows that the bootstrap is past that step.
          const reached = async (): Promise<boolean> => {
            const status = (await fresh.cluster())?.status;
            const isThere = status?.conditions?.some((each) => each.reason === reason) === true;
            return isThere || (status?.configVersion ?? 0) > 0;
          };
          await kubernetes.waitUntil(`the reason ${reason}`, reached, 180_000);
          await kill();
          await kubernetes.waitUntil(
            'an operator',
            despite([NO_OPERATOR], async () => (await operatorPod(kubernetes)) !== ''),
          );
        }
        await fresh.settled();
        assert.deepEqual(await fresh.configVersions(), [1]);
        const writer = new Writer(fresh, 'fresh');
        await writer.goesOn(kubernetes);
        await writer.stop();
        assert.deepEqual(await writer.lost(kubernetes), []);
      } finally {
        await fresh.close();
        await remove();
      }
    });
  }
});
