/** Faults of whole nodes: drains, reboots, and nodes that never return. */
import type { KubeNode } from '../../world/kubernetes/kube-node.ts';
import { successorsOf } from '../checks/truth.ts';
import type { Fault, Run } from '../run.ts';
import {
  type Aim,
  aimed,
  BRIEF,
  comesTrue,
  hasFailover,
  hasSpareNode,
  isRedundant,
  isStateful,
  LASTING,
  STORAGES,
  type Target,
} from './targets.ts';

async function reboot(nodes: readonly KubeNode[]): Promise<() => void> {
  await Promise.all(nodes.map((node) => node.shutDown()));
  return () => boot(nodes);
}

export function rebootAll(run: Run): Promise<() => void> {
  return reboot(running(run));
}

function boot(nodes: readonly KubeNode[]): void {
  for (const node of nodes) node.boot();
}

function running({ kube }: Run): readonly KubeNode[] {
  return kube.nodes.filter(({ isUp }) => isUp);
}

/** The node never returns, and the cloud provides an empty one instead. */
function lose({ node }: Target, { kube }: Run): () => void {
  node.cutPower();
  return () => void kube.addNode();
}

const spare = { weight: 3, forMs: LASTING, suits: hasFailover, where: hasSpareNode };
const permanent = { ...spare, weight: 1, forMs: BRIEF };
const whole = { weight: 2, suits: hasFailover, where: isRedundant };
const single: Aim = {
  weight: 1,
  suits: ({ replicas }) => replicas === 1,
  where: ({ set }) => set.pods.length === 1,
};

export const nodeFaults: readonly Fault[] = [
  ...aimed('drain-*-node', STORAGES, { weight: 2, forMs: LASTING }, ({ node }) => {
    const drained = node.drain();
    return async () => {
      node.uncordon();
      await drained;
    };
  }),
  ...aimed('reboot-*-node', STORAGES, spare, ({ node }) => reboot([node])),
  ...[false, true].flatMap((isRaft) =>
    aimed(
      isRaft ? 'reboot-all-raft-nodes' : 'reboot-all-nodes',
      ['leader'],
      { ...whole, suits: ({ mode, replicas }) => replicas > 1 && (mode === 'raft') === isRaft },
      (_, run) => rebootAll(run),
    ),
  ),
  ...aimed('reboot-only-copy', ['leader'], single, ({ node }) => reboot([node])),
  ...aimed('lose-*-node', STORAGES, permanent, lose),
  ...aimed('lose-and-delete-*-node', STORAGES, permanent, (target, run) => {
    const replace = lose(target, run);
    target.node.delete();
    return replace;
  }),
  ...aimed('reboot-all-nodes-and-lose-one', ['leader'], permanent, async ({ node }, run) => {
    const others = running(run).filter((other) => other !== node);
    await reboot([node, ...others]);
    run.kube.addNode();
    return () => boot(others);
  }),
  ...aimed(
    'lose-last-in-sync-node',
    ['leader'],
    { ...permanent, suits: isStateful },
    async (target, run) => {
      const { set, storage, container } = target;
      const followers = successorsOf(set);
      const heals = followers.map((one) =>
        run.world.network.cut(container.host, one.container.host),
      );
      const isAhead = await comesTrue(run, () =>
        followers.every(
          (one) => one.storage.position.sequence + 10 < storage.term.acknowledged.sequence,
        ),
      );
      await run.time.root.clock.sleep(1000);
      const replace = isAhead && target.node.isUp ? lose(target, run) : undefined;
      for (const heal of heals) heal();
      return replace;
    },
  ),
];
