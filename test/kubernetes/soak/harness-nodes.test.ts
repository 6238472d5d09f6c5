/** Tests that nodes can be added and lost, and that pods on different nodes can reach each other. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { despite } from '../../support/wait-until.ts';
import { withKubernetes } from '../cluster.ts';
import { askCounter, counterObjects, counterPort, waitForCounter } from '../fixtures/counter.ts';
import { NOT_IN_DNS, POD_DOWN } from '../fixtures/expected-errors.ts';
import type { Pod } from '../objects.ts';

const kubernetes = withKubernetes();
const nodes = kubernetes.nodes;

/** The name of the node that this test adds. No other test file uses the name. */
const added = 'n9';

describe('a second node', { skip: nodes === undefined && 'needs our own node' }, () => {
  let namespace = '';
  let remove = async (): Promise<void> => undefined;
  before(async () => {
    [namespace, remove] = await kubernetes.makeNamespace('nodes');
    await nodes!.start(added);
  });
  after(async () => {
    await remove();
    await nodes!.remove(added);
  });

  const pod = async (name: string): Promise<Pod | undefined> =>
    kubernetes.get<Pod>({ kind: 'pod', name, namespace });
  const nodeOf = async (name: string): Promise<unknown> => (await pod(name))?.spec?.nodeName;
  const ask = async (from: string, to: string): Promise<string> => {
    const program = `fetch('http://${to}.counter:${counterPort}').then((r) => r.json()).then((answer) => console.log(answer.host))`;
    const command = ['exec', '-n', namespace, from, '--', 'node', '-e', program];
    return (await kubernetes.kubectl(command)).trim();
  };

  it('hosts one of two pods with anti-affinity, and the pods reach each other', async () => {
    const apart = {
      podAntiAffinity: {
        requiredDuringSchedulingIgnoredDuringExecution: [
          {
            labelSelector: { matchLabels: { app: 'counter' } },
            topologyKey: 'kubernetes.io/hostname',
          },
        ],
      },
    };
    await kubernetes.apply(
      counterObjects(kubernetes.images.node, 2, { affinity: apart }),
      namespace,
    );
    await waitForCounter(kubernetes, namespace, 2);
    assert.notEqual(await nodeOf('counter-0'), await nodeOf('counter-1'));
    assert.equal(await ask('counter-0', 'counter-1'), 'counter-1');
    assert.equal(await ask('counter-1', 'counter-0'), 'counter-0');
  });

  it('is detected as down after a power cut, and its pod returns with it', async () => {
    const moved = (await nodeOf('counter-0')) === added ? 'counter-0' : 'counter-1';
    await nodes!.cutPower(added);
    const status = 'jsonpath={.status.conditions[?(@.type=="Ready")].status}';
    await kubernetes.waitUntil(
      'the node to be missed',
      async () => (await kubernetes.kubectl(['get', 'node', added, '-o', status])) === 'Unknown',
    );
    await nodes!.start(added);
    const address = `${moved}.counter.${namespace}.svc.cluster.local:${counterPort}`;
    await kubernetes.waitUntil(
      'the pod to have started again',
      // The pod has restarted once, or twice if Kubernetes had already evicted it.
      despite([...POD_DOWN, NOT_IN_DNS], async () => (await askCounter(address)).starts > 1),
    );
  });
});
