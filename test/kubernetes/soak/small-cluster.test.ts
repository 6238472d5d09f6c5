/**
 * Tests the example manifest of a small cluster on three nodes under writes. The tests disrupt each of its single
 * points of failure, and then check that scaling up removes those weak points.
 */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { despite, ignoring } from '../../support/wait-until.ts';
import { withKubernetes } from '../cluster.ts';
import { Employees } from '../fixtures/employees.ts';
import { ETCD_UNHEALTHY, NO_POD } from '../fixtures/expected-errors.ts';
import { withTraffic } from '../fixtures/traffic.ts';
import { isReady, nodeOf } from '../objects.ts';

const kubernetes = withKubernetes();
const { nodes } = kubernetes;
const nodeNames = ['n1', 'n2', 'n3'];
const set = 'employees-storage-1';
const router = 'employees-router-1-0';
const etcd = 'employees-etcd-0';

describe('the small example', { skip: nodes === undefined && 'needs our own nodes' }, () => {
  let employees: Employees;
  before(async () => {
    employees = await Employees.open(kubernetes, { lease: 'short' });
  });
  after(async () => employees.close());

  const nodeOfPod = async (name: string): Promise<string> => nodeOf(await employees.pod(name));
  const allBack = async (): Promise<void> => {
    const areReady = async (): Promise<boolean> => (await employees.allPods()).every(isReady);
    await kubernetes.waitUntil('all pods to be ready', areReady, 300_000);
    await employees.settled();
  };

  it('denies the eviction of a leader whose follower does not replicate, and names the follower', async () => {
    const { namespace } = employees;
    const [leader, follower] = [await employees.leaderOf(set), await employees.followerOf(set)];
    const leaderAddress = (await employees.pod(leader)).status.podIP ?? '';
    const route = (verb: string): Promise<string> =>
      nodes!.runInPodNetwork({ namespace, pod: follower }, [
        'ip',
        'route',
        verb,
        'blackhole',
        leaderAddress,
      ]);
    await withTraffic(
      { kubernetes, employees },
      'replication broken',
      async (traffic) => {
        await route('add');
        try {
          const { message } = await employees.condition('Degraded', 'True');
          assert.ok(message.includes(follower), message);
          await kubernetes.waitUntil(
            `${follower} not to be ready`,
            async () => !isReady(await employees.pod(follower)),
          );
          const eviction = {
            apiVersion: 'policy/v1',
            kind: 'Eviction',
            metadata: { name: leader },
          };
          const url = `/api/v1/namespaces/${namespace}/pods/${leader}/eviction`;
          await assert.rejects(
            kubernetes.kubectl(['create', '--raw', url, '-f', '-'], JSON.stringify(eviction)),
            /disruption budget/,
          );
          await traffic.goesOn();
        } finally {
          await route('delete');
        }
        await allBack();
      },
      { mayFail: true },
    );
  });

  it('resumes writes after losing the node of its only router and a storage leader', async () => {
    const etcdNode = await nodeOfPod(etcd);
    const members = await Promise.all([0, 1].map((ordinal) => employees.pod(`${set}-${ordinal}`)));
    const victim = members.find((pod) => nodeOf(pod) !== etcdNode)!;
    const node = nodeOf(victim);
    const others = nodeNames.filter((name) => name !== node);
    await kubernetes.kubectl(['taint', 'nodes', ...others, 'test=router:NoSchedule']);
    await employees.replacePod(router);
    await kubernetes.kubectl(['taint', 'nodes', ...others, 'test-']);
    await employees.settled();
    await employees.makeLeader(victim.metadata.name);
    await nodes!.reachServicesThrough(etcdNode);
    await withTraffic(
      { kubernetes, employees },
      'only router and a leader lost',
      async (traffic) => {
        await nodes!.cutPower(node);
        try {
          await traffic.goesOn();
        } finally {
          await nodes!.start(node);
        }
        await allBack();
      },
      { mayFail: true, timeoutMs: 1000 },
    );
  });

  it('names etcd as the cause when the node of its only etcd member is drained', async () => {
    const node = await nodeOfPod(etcd);
    await kubernetes.kubectl(['cordon', node]);
    try {
      await employees.kubectl('delete', 'pod', etcd);
      assert.match((await employees.condition('Degraded', 'True')).message, /etcd/);
    } finally {
      await kubernetes.kubectl(['uncordon', node]);
    }
    await allBack();
  });

  it('grows etcd from one member to three with no failed write', async () => {
    await withTraffic({ kubernetes, employees }, 'etcd grown', async () => {
      await employees.patch({
        failover: { stateProvider: { etcd: { managed: { replicas: 3 } } } },
      });
      const hasThree = async (): Promise<boolean> =>
        (await employees.healthyEtcdMembers()).size === 3;
      await kubernetes.waitUntil(
        'three healthy members',
        despite(ETCD_UNHEALTHY, hasThree),
        300_000,
      );
      await employees.settled();
    });
  });

  it('lets a HorizontalPodAutoscaler add a router', async () => {
    await withTraffic({ kubernetes, employees }, 'router added', async () => {
      // This cluster collects no metrics, so the test relies on `--min`, which the autoscaler enforces without them.
      await employees.kubectl('autoscale', 'trs/employees-router-1', '--min=2', '--max=3');
      await kubernetes.waitUntil('a second router', async () =>
        isReady(await employees.pod('employees-router-1-1').catch(ignoring(NO_POD))),
      );
      await employees.settled();
    });
  });

  it("fails no write when the first etcd member's node is drained, now that there are three", async () => {
    const node = await nodeOfPod(etcd);
    await withTraffic({ kubernetes, employees }, 'etcd node drained', async (traffic) => {
      try {
        await kubernetes.kubectl(['drain', node, '--delete-emptydir-data', '--timeout=280s']);
        await traffic.goesOn();
      } finally {
        await kubernetes.kubectl(['uncordon', node]);
      }
      await allBack();
    });
  });
});
