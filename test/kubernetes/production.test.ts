/**
 * Tests a rolling update, a drain and node loss with the production example on three nodes, while writes flow through
 * its Service. How long writes are interrupted depends on the machine, so that time is printed but not asserted.
 */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { isSoak, onlyInSoak } from '../support/soak.ts';
import { despite } from '../support/wait-until.ts';
import { withKubernetes } from './cluster.ts';
import { Employees, productionManifest, replicaSetOf } from './fixtures/employees.ts';
import { ETCD_UNHEALTHY } from './fixtures/expected-errors.ts';
import { operatorNode } from './fixtures/operator.ts';
import { watchPods } from './fixtures/pod-watch.ts';
import { withTraffic } from './fixtures/traffic.ts';
import { otherVersions } from './images/build-images.ts';
import { isReady, nodeOf } from './objects.ts';

const kubernetes = withKubernetes();
const { nodes } = kubernetes;
const nodeNames = ['n1', 'n2', 'n3'];
const storages = ['employees-storage-1', 'employees-storage-2'];

describe('the production example', { skip: nodes === undefined && 'needs our own nodes' }, () => {
  let employees: Employees;
  before(async () => {
    // The rollout ends with the usual image, so that applying the manifest again restarts no pod.
    const changes = { image: otherVersions.next };
    employees = await Employees.open(kubernetes, { manifest: productionManifest, changes });
  });
  after(async () => employees.close());

  const images = async (): Promise<readonly (string | undefined)[]> =>
    (await employees.instancePods()).map((pod) => pod.spec?.containers?.[0]?.image);
  const drain = async (node: string): Promise<void> => {
    await kubernetes.kubectl(['drain', node, '--delete-emptydir-data', '--timeout=280s']);
  };

  it('keeps the members of each replica set, and of etcd, on different nodes', async () => {
    const places = (await employees.allPods()).map(
      (pod) => `${replicaSetOf(pod) ?? 'etcd'} on ${nodeOf(pod)}`,
    );
    assert.equal(places.length, 9);
    assert.deepEqual(places, [...new Set(places)]);
  });

  it('restarts a member of a new etcd in its pod after it is killed', onlyInSoak, async () => {
    const pod = 'employees-etcd-1';
    await nodes!.signal({ namespace: employees.namespace, pod }, 'KILL', () => true);
    await kubernetes.waitUntil(`${pod} to be restarted`, async () => {
      const [container] = (await employees.pod(pod)).status.containerStatuses ?? [];
      return container?.restartCount === 1 && container.ready;
    });
    await employees.settled();
  });

  it('updates both storages at once, leaders last and before routers, and fails no write in a drain', async () => {
    const image = kubernetes.images.employees;
    const followers = await Promise.all(storages.map((set) => employees.followerOf(set)));
    const leaders = await Promise.all(storages.map((set) => employees.leaderOf(set)));
    await withTraffic({ kubernetes, employees }, 'rolling update and drain', async (traffic) => {
      const { downTogether } = await watchPods(employees, async (replaced) => {
        await employees.patch({ image, rollout: { maxConcurrentReplicaSets: 2 } });
        await kubernetes.waitUntil('the fourth pod to stop', () => replaced.size >= 4, 480_000);
        const order = [...replaced];
        assert.deepEqual(order.slice(0, 2).toSorted(), followers);
        assert.deepEqual(order.slice(2, 4).toSorted(), leaders);
        // The last former leader is down, so the drain must wait before it evicts the other member of that replica set.
        const node = nodeOf(await employees.pod(followers[leaders.indexOf(order[3]!)]!));
        try {
          await drain(node);
          await traffic.goesOn();
        } finally {
          // Volumes are tied to their node, so the evicted pods cannot start again until that node is uncordoned.
          await kubernetes.kubectl(['uncordon', node]);
        }
        await employees.settled();
      });
      assert.deepEqual(downTogether, []);
    });
    assert.deepEqual(await images(), Array(6).fill(image));
    await employees.patch({ rollout: null });
  });

  it(
    'stops the rollout of a broken image at one pod, and recovers when the spec is reverted',
    onlyInSoak,
    async () => {
      const image = (await employees.cluster())?.spec.image;
      await withTraffic({ kubernetes, employees }, 'broken image', async (traffic) => {
        let message = '';
        const { replaced } = await watchPods(employees, async () => {
          await employees.patch({ image: otherVersions.broken });
          ({ message } = await employees.condition('Degraded', 'True', 'RolloutFailed'));
          await traffic.goesOn();
          await employees.patch({ image });
          await employees.settled();
        });
        assert.equal(replaced.length, 1, replaced.join());
        assert.ok(message.includes(replaced[0]!), message);
      });
      assert.deepEqual(await images(), Array(6).fill(image));
    },
  );

  it('fails no request when a router pod is deleted', onlyInSoak, async () => {
    const routers = (await employees.pods()).filter((pod) => pod.includes('-router-'));
    await withTraffic({ kubernetes, employees }, 'routers deleted', async () => {
      for (const router of routers) await employees.replacePod(router);
    });
  });

  it(
    'replaces an etcd member that lost its volume, and is Degraded until then',
    onlyInSoak,
    async () => {
      const member = 'employees-etcd-1';
      const idOf = async (): Promise<string | undefined> =>
        (await employees.healthyEtcdMembers()).get(member);
      const before = await idOf();
      await withTraffic({ kubernetes, employees }, 'etcd volume lost', async () => {
        await employees.kubectl('delete', `pvc/data-${member}`, `pod/${member}`, '--wait=false');
        assert.match((await employees.condition('Degraded', 'True')).message, new RegExp(member));
        await kubernetes.waitUntil(
          'another member of that name',
          despite(ETCD_UNHEALTHY, async () => ![before, undefined].includes(await idOf())),
          300_000,
        );
        await employees.settled();
      });
      assert.equal((await employees.healthyEtcdMembers()).size, 3);
    },
  );

  /** Fails a node, after making each storage pod on that node the leader of its replica set. */
  const loseNode = async (node: string): Promise<void> => {
    for (const pod of await employees.instancePods()) {
      if (nodeOf(pod) === node && storages.includes(replicaSetOf(pod) ?? ''))
        await employees.makeLeader(pod.metadata.name);
    }
    await nodes!.reachServicesThrough(nodeNames.find((name) => name !== node)!);
    await withTraffic(
      { kubernetes, employees },
      `node ${node} lost`,
      async (traffic) => {
        await nodes!.cutPower(node);
        try {
          await traffic.goesOn();
          await kubernetes.waitUntil(`a condition to name node ${node}`, async () => {
            const { message } = await employees.condition('Degraded', 'True');
            return new RegExp(`[Nn]ode ${node}\\b`).test(message);
          });
          await traffic.goesOn();
        } finally {
          await nodes!.start(node);
        }
        await kubernetes.waitUntil(
          'all pods to be back',
          async () => (await employees.allPods()).filter(isReady).length === 9,
          300_000,
        );
        await employees.settled();
      },
      { mayFail: true, timeoutMs: 1000 },
    );
  };

  it("resumes writes automatically after losing the operator's node, or any node in a soak", async () => {
    await employees.reset('short');
    const first = await operatorNode(kubernetes);
    await loseNode(first);
    for (const node of nodeNames) if (isSoak && node !== first) await loseNode(node);
  });
});
