/**
 * Damages a WAL and deletes a Node under the production example, while writes flow. Each replica set has two members on
 * three nodes, so the third node is its spare. The lane goes on with two nodes.
 */
import assert from 'node:assert/strict';
import { globSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { onlyInSoak } from '../support/soak.ts';
import { despite, eventually } from '../support/wait-until.ts';
import { withKubernetes } from './cluster.ts';
import { Employees, productionManifest } from './fixtures/employees.ts';
import { POD_DOWN } from './fixtures/expected-errors.ts';
import { operatorNamespace, operatorNode } from './fixtures/operator.ts';
import { obey } from './fixtures/recovery.ts';
import { withTraffic } from './fixtures/traffic.ts';
import { isReady, nodeOf } from './objects.ts';

const kubernetes = withKubernetes();
const { nodes } = kubernetes;
const SET = 'employees-storage-1';
const OPERATOR = `system:serviceaccount:${operatorNamespace}:tonearm-tonearm-operator`;

describe('a cluster that loses copies', {
  skip: nodes === undefined && 'needs our own nodes',
}, () => {
  let employees: Employees;
  before(async () => {
    const changes = { repair: { nodeGoneSeconds: 5 } };
    employees = await Employees.open(kubernetes, { manifest: productionManifest, changes });
  });
  after(async () => employees.close());

  const field = (object: string, name: string): Promise<string> =>
    employees.kubectl('get', object, '-o', `jsonpath={${name}}`);
  const volumeOf = async (pod: string): Promise<string> =>
    `pv/${await field(`pvc/data-${pod}`, '.spec.volumeName')}`;
  const patch = (volume: string, spec: object, ...flags: string[]): Promise<string> =>
    kubernetes.kubectl(['patch', volume, '--type=merge', '-p', JSON.stringify({ spec }), ...flags]);

  async function inSync(): Promise<void> {
    const areInSync = async (): Promise<boolean> => {
      const views = [...(await employees.statuses()).values()].map(({ replicaSet }) => replicaSet);
      return views.filter((view) => view?.writable && view.inSync.length === 2).length === 3;
    };
    await kubernetes.waitUntil('two copies of each set', despite(POD_DOWN, areInSync));
  }

  async function redundant(): Promise<void> {
    await employees.settled();
    await inSync();
    await employees.condition('Degraded', 'False');
  }

  it('rebuilds a follower whose WAL is damaged, and keeps the damaged file', async () => {
    const follower = await employees.followerOf(SET);
    const folder = await field(await volumeOf(follower), '.spec.local.path');
    const signal = (name: 'STOP' | 'KILL') =>
      nodes!.signal(
        { namespace: employees.namespace, pod: follower },
        name,
        ({ command }, at) => at > 0 && command.some((word) => word.endsWith('main.js')),
      );
    await withTraffic({ kubernetes, employees }, 'WAL damaged', async () => {
      // The background rereading would replace a damaged segment with a snapshot, so that nothing needs a rebuild. The
      // process is therefore frozen before the damage, and never runs again.
      await signal('STOP');
      const segment = globSync(`${folder}/**/log/*`).toSorted().at(-1) ?? assert.fail(folder);
      const damaged = flipMiddleBit(segment);
      await signal('KILL');
      const kept = `${folder}/**/aside/*-rebuild/log/${path.basename(segment)}`;
      await kubernetes.waitUntil(
        'the damaged WAL to be set aside',
        () => globSync(kept).length > 0,
      );
      await redundant();
      assert.deepEqual(
        globSync(kept).map((file) => readFileSync(file).includes(damaged)),
        [true],
      );
    });
  });

  it(
    'moves a volume off a drained node with the command that Degraded prints',
    onlyInSoak,
    async () => {
      const follower = await employees.followerOf(SET);
      const node = nodeOf(await employees.pod(follower));
      await kubernetes.kubectl(['cordon', node]);
      try {
        await employees.kubectl('delete', 'pod', follower, '--wait=false');
        const advice = /run (kubectl tonearm replace [^.]+)\./;
        // The operator leaves the advice out while the leader's status is late.
        const condition = await eventually(
          'the advice',
          async () => {
            const found = await employees.condition('Degraded', 'True', 'PodUnschedulable');
            assert.match(found.message, advice);
            return found;
          },
          240_000,
        );
        assert.match(await obey(condition, advice), / replaced$/m);
      } finally {
        await kubernetes.kubectl(['uncordon', node]);
      }
      assert.notEqual(nodeOf(await employees.pod(follower)), node);
      await redundant();
    },
  );

  it("replaces the volumes of the leader's deleted Node, and retains them", async () => {
    const survivor = await operatorNode(kubernetes);
    const members = await Promise.all([0, 1].map((ordinal) => employees.pod(`${SET}-${ordinal}`)));
    const leader = members.find((pod) => nodeOf(pod) !== survivor)!;
    const [name, node] = [leader.metadata.name, nodeOf(leader)];
    const volume = await volumeOf(name);
    await patch(volume, { persistentVolumeReclaimPolicy: 'Delete' });
    await employees.makeLeader(name);
    await nodes!.reachServicesThrough(survivor);
    const loseNode = async (): Promise<void> => {
      // A follower that has stalled under the writes cannot take over until it is in sync again.
      await inSync();
      await nodes!.remove(node);
      const haveMoved = async (): Promise<boolean> =>
        (await employees.allPods()).filter((pod) => isReady(pod) && nodeOf(pod) !== node).length ===
        9;
      await kubernetes.waitUntil('all pods to run on the other nodes', haveMoved, 400_000);
      await redundant();
    };
    const options = { mayFail: true, timeoutMs: 1000 };
    await withTraffic({ kubernetes, employees }, `Node ${node} deleted`, loseNode, options);
    assert.equal((await employees.healthyEtcdMembers()).size, 3);
    assert.equal(await field(volume, '.spec.persistentVolumeReclaimPolicy'), 'Retain');
    await eventually('the event', async () => {
      const events = await employees.kubectl(
        'get',
        'events',
        '--field-selector=reason=ReplacingVolume',
      );
      assert.match(events, new RegExp(`${name} is being replaced because its Node is gone`));
    });
  });

  it('lets the operator change nothing else in a PersistentVolume', async () => {
    const volume = await volumeOf(`${SET}-0`);
    for (const spec of [{ persistentVolumeReclaimPolicy: 'Delete' }, { claimRef: null }])
      await assert.rejects(
        patch(volume, spec, `--as=${OPERATOR}`, '--dry-run=server'),
        /may only set/,
      );
  });
});

/** Damages a row that later rows follow, which a crash cannot explain. Returns the bytes up to the damage. */
function flipMiddleBit(file: string): Buffer {
  const bytes = readFileSync(file);
  const offset = Math.floor(bytes.findLastIndex((byte) => byte !== 0) / 2);
  bytes[offset]! ^= 1;
  writeFileSync(file, bytes);
  return bytes.subarray(0, offset + 1);
}
