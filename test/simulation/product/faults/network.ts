/** Faults of the network, of DNS, and of the services that a cluster depends on. */
import { CALM_DATAGRAMS } from '../../../../runtime/src/test-doubles/simulated/simulated-datagrams.ts';
import type { Host, Place } from '../../world/network/network.ts';
import { setsOf } from '../checks/truth.ts';
import type { Fault, Run } from '../run.ts';
import {
  ALL_ROLES,
  aimed,
  BRIEF,
  healsItself,
  isStateful,
  LASTING,
  restartsSoon,
  STORAGES,
  type Target,
} from './targets.ts';

type Side = (target: Target, run: Run) => readonly Place[];
type Direction = 'both' | 'outgoing' | 'incoming';

const everything: Side = () => ['*'];
const peers: Side = ({ set, pod }) => set.pods.filter((other) => other !== pod);
const routers: Side = (_, run) => setsOf(run).flatMap((set) => (set.isStorage ? [] : set.pods));
const etcd: Side = (_, { world }) => [world.etcd.host];
const operator: Side = (_, { kube }) => [kube.operator.host];

function cut(side: Side, direction: Direction = 'both') {
  return (target: Target, run: Run): (() => void) | undefined => {
    const { network } = run.world;
    const { host } = target.container;
    const heals = side(target, run).flatMap((other) => [
      ...(direction === 'incoming' ? [] : [network.cutOneWay(host, other)]),
      ...(direction === 'outgoing' ? [] : [network.cutOneWay(other, host)]),
    ]);
    if (heals.length === 0) return undefined;
    return () => {
      for (const heal of heals) heal();
    };
  };
}

/** Separates the hosts from the rest of the cluster, from etcd and from the operator. Clients still reach both sides. */
function partition(hosts: readonly Host[], run: Run): () => void {
  const { world, kube } = run;
  const pods = setsOf(run).flatMap((set) => set.pods);
  const others = [
    ...pods.filter((pod) => !hosts.some(({ name }) => name === pod)),
    ...[world.etcd.host, kube.operator.host],
  ];
  const heals = hosts.flatMap((host) => others.map((other) => world.network.cut(host, other)));
  return () => {
    for (const heal of heals) heal();
  };
}

function outage<Kind extends string>(
  name: string,
  kinds: readonly NoInfer<Kind>[],
  serviceOf: (run: Run) => { outage: Kind | undefined },
): Fault[] {
  return kinds.map((kind) => ({
    name: `${name}-${kind}`,
    weight: 6 / kinds.length,
    forMs: LASTING,
    inject(run) {
      const service = serviceOf(run);
      if (service.outage !== undefined) return undefined;
      service.outage = kind;
      return () => {
        service.outage = undefined;
      };
    },
  }));
}

const lasting = { weight: 1, forMs: LASTING };
const short = { weight: 1, forMs: [1000, 8000] } as const;

export const networkFaults: readonly Fault[] = [
  ...aimed('isolate-*', ALL_ROLES, { ...lasting, weight: 2 }, cut(everything)),
  ...aimed('partition-*', ['leader'], { ...lasting, weight: 5 }, ({ container }, run) =>
    partition([container.host], run),
  ),
  ...aimed(
    'partition-*-with-router',
    ['leader'],
    { ...lasting, weight: 3, suits: (settings) => settings.routers > 1 },
    ({ container }, run, random) => {
      const running = setsOf(run).flatMap((set) => (set.isStorage ? [] : set.members));
      if (running.length === 0) return undefined;
      return partition([container.host, random.pick(running).container.host], run);
    },
  ),
  ...aimed('partition-replica-set', ['leader'], { ...lasting, weight: 2 }, ({ set }, run) =>
    partition(
      set.members.map(({ container }) => container.host),
      run,
    ),
  ),
  // Its requests still take effect, and it never learns of that. Seeds use this mostly as a long outage.
  ...aimed('deafen-all-members', ['leader'], { ...lasting, weight: 0.05 }, ({ set }, run) => {
    const others = setsOf(run).flatMap(({ name, pods }) => (name === set.name ? [] : pods));
    const heals = set.pods.flatMap((pod) =>
      others.map((other) => run.world.network.cutOneWay(other, pod)),
    );
    return () => {
      for (const heal of heals) heal();
    };
  }),
  ...aimed('mute-*', ALL_ROLES, lasting, cut(everything, 'outgoing')),
  ...aimed('deafen-*', ALL_ROLES, lasting, cut(everything, 'incoming')),
  ...aimed('cut-*-from-peers', STORAGES, lasting, cut(peers)),
  ...aimed('mute-*-to-peers', STORAGES, lasting, cut(peers, 'outgoing')),
  ...aimed('cut-*-from-routers', STORAGES, lasting, cut(routers)),
  ...aimed('cut-*-from-routers-briefly', ['leader'], short, cut(routers)),
  ...aimed('cut-*-from-operator', ALL_ROLES, lasting, cut(operator)),
  ...aimed('cut-*-from-operator-briefly', ['leader'], short, cut(operator)),
  ...aimed('cut-*-from-etcd', ALL_ROLES, { ...lasting, suits: isStateful }, cut(etcd)),
  ...aimed('deafen-*-to-etcd', ALL_ROLES, { ...lasting, suits: isStateful }, cut(etcd, 'incoming')),
  ...aimed(
    'reset-*-connections',
    ALL_ROLES,
    { weight: 1, forMs: BRIEF },
    ({ container }, { world }) => {
      world.network.resetConnections(container.host);
      return healsItself;
    },
  ),
  {
    name: 'bad-network',
    weight: 3,
    inject({ world: { network } }) {
      network.faults = {
        latencyMinMs: 1,
        latencyMaxMs: 40,
        loss: 0.2,
        duplicate: 0.05,
        heldBack: 0.05,
      };
      return () => {
        network.faults = CALM_DATAGRAMS;
      };
    },
  },
  {
    name: 'dns-down',
    weight: 2,
    forMs: LASTING,
    inject: ({ world }) => world.network.dns.failFor('*'),
  },
  ...aimed(
    'dns-down-for-restarted-*',
    ALL_ROLES,
    { ...lasting, where: restartsSoon },
    ({ container }, { world }) => {
      container.crash();
      return world.network.dns.failFor(container.host);
    },
  ),
  {
    name: 'api-server-down',
    weight: 2,
    inject: ({ world, kube }) => world.network.cut(kube.apiHost, '*'),
  },
  ...outage('etcd', ['refused', 'silent'], ({ world }) => world.etcd),
  ...outage(
    'destination',
    ['refused', 'silent', 'slow', 'replies-lost'],
    ({ world }) => world.objectStores,
  ),
];
