/**
 * Starts the Kubernetes control plane in the test run's network namespace, which is outside those of the nodes. It
 * creates a bridge for the nodes, and runs etcd, the API server, the controllers, the scheduler and DNS as separate
 * processes. The volume provisioner and the timeline's recorder run in the current process.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { despite, UNREACHABLE, waitUntil } from '../../support/wait-until.ts';
import { connectAsAdmin } from './api.ts';
import { baseObjects } from './base-objects.ts';
import {
  binary,
  bridge,
  etcdAddress,
  hostAddress,
  kubeconfigOf,
  type Layout,
  logOf,
  pkiFile,
  record,
  recorded,
  serviceRange,
} from './layout.ts';
import { makeCertificates } from './pki.ts';
import { endProcess, isAlive, type ProcessIdentity, run, startDaemon } from './processes.ts';
import { provisionVolumes } from './provisioner.ts';
import { recordTimeline } from './timeline.ts';

export async function startControlPlane(layout: Layout): Promise<void> {
  mkdirSync(path.join(layout.run, 'volumes'), { recursive: true });
  mkdirSync(layout.logs, { recursive: true });
  await makeCertificates(layout);
  start(layout, 'etcd', etcdFlags(layout));
  await startApiServer(layout);
  // The controller manager must start after the API server, because it exits if it cannot read its authentication
  // ConfigMap.
  start(layout, 'kube-controller-manager', controllerManagerFlags(layout));
  start(layout, 'kube-scheduler', componentFlags(layout, 'scheduler'));
  await kubectl(layout, ['apply', '-f', '-'], JSON.stringify(baseObjects()));
  const corefile = path.join(layout.run, 'Corefile');
  writeFileSync(corefile, coreDnsConfig(layout));
  start(layout, 'coredns', ['-conf', corefile]);
  void provisionVolumes(layout);
  void recordTimeline(layout);
}

/** Kills and restarts the API server, which its clients must survive. */
export async function restartApiServer(layout: Layout): Promise<void> {
  const server = recorded(layout, 'kube-apiserver') as ProcessIdentity | undefined;
  if (server !== undefined) await endProcess(server, 'SIGKILL');
  await startApiServer(layout);
}

export async function kubectl(
  layout: Layout,
  args: readonly string[],
  input?: string,
): Promise<string> {
  return run(binary(layout, 'kubectl'), ['--kubeconfig', kubeconfigOf(layout, 'admin'), ...args], {
    ...(input === undefined ? {} : { input }),
  });
}

/**
 * Creates the network bridge that connects the nodes. The current network namespace routes traffic between pods on
 * different nodes, with ICMP redirects turned off.
 */
export async function makeBridge(): Promise<void> {
  const commands = [
    'ip link set lo up',
    `ip link add ${bridge} type bridge`,
    `ip address add ${hostAddress}/24 dev ${bridge}`,
    'echo 0 >/proc/sys/net/ipv4/conf/all/send_redirects',
    `echo 0 >/proc/sys/net/ipv4/conf/${bridge}/send_redirects`,
    'echo 1 >/proc/sys/net/ipv4/ip_forward',
    `ip link set ${bridge} up`,
  ];
  await run('sh', ['-ec', commands.join('\n')]);
}

async function startApiServer(layout: Layout): Promise<void> {
  const server = start(layout, 'kube-apiserver', apiServerFlags(layout));
  const probe = despite([UNREACHABLE], () => isReady(layout, server));
  await waitUntil('the API server to be ready', probe, 120_000, 200);
}

function start(layout: Layout, command: string, flags: readonly string[]): ProcessIdentity {
  const identity = startDaemon([binary(layout, command), ...flags], logOf(layout, command));
  record(layout, command, identity);
  return identity;
}

async function isReady(layout: Layout, server: ProcessIdentity): Promise<boolean> {
  if (!isAlive(server)) {
    const log = readFileSync(logOf(layout, 'kube-apiserver'), 'utf8');
    throw new Error(`the API server has ended: ${log.slice(-2000)}`);
  }
  return (await connectAsAdmin(layout).request('GET', '/readyz')).code === 200;
}

function etcdFlags(layout: Layout): readonly string[] {
  const peers = 'http://127.0.0.1:2380';
  return [
    ...[
      '--name=box',
      `--data-dir=${path.join(layout.run, 'etcd')}`,
      '--logger=zap',
      '--log-level=warn',
    ],
    ...[`--listen-client-urls=${etcdAddress}`, `--advertise-client-urls=${etcdAddress}`],
    ...[`--listen-peer-urls=${peers}`, `--initial-advertise-peer-urls=${peers}`],
    `--initial-cluster=box=${peers}`,
    // The cluster never has to survive a reboot, so fsync would only slow it down.
    '--unsafe-no-fsync',
  ];
}

function apiServerFlags(layout: Layout): readonly string[] {
  const pki = (name: string): string => pkiFile(layout, name);
  return [
    `--etcd-servers=${etcdAddress}`,
    ...[`--bind-address=${hostAddress}`, `--advertise-address=${hostAddress}`],
    '--secure-port=6443',
    `--watch-cache=${layout.hasWatchCache}`,
    `--service-cluster-ip-range=${serviceRange}`,
    ...[`--tls-cert-file=${pki('apiserver.crt')}`, `--client-ca-file=${pki('ca.crt')}`],
    `--tls-private-key-file=${pki('apiserver.key')}`,
    `--kubelet-client-certificate=${pki('apiserver-kubelet.crt')}`,
    `--kubelet-client-key=${pki('apiserver-kubelet.key')}`,
    `--kubelet-certificate-authority=${pki('ca.crt')}`,
    // The API server must reach kubelets by IP address for exec, logs and port-forward, as node names are not in DNS.
    '--kubelet-preferred-address-types=InternalIP',
    '--service-account-issuer=https://kubernetes.default.svc.cluster.local',
    `--service-account-key-file=${pki('sa.pub')}`,
    `--service-account-signing-key-file=${pki('sa.key')}`,
    `--requestheader-client-ca-file=${pki('front-ca.crt')}`,
    '--requestheader-allowed-names=front-proxy-client',
    '--requestheader-extra-headers-prefix=X-Remote-Extra-',
    '--requestheader-group-headers=X-Remote-Group',
    '--requestheader-username-headers=X-Remote-User',
    `--proxy-client-cert-file=${pki('front-proxy.crt')}`,
    `--proxy-client-key-file=${pki('front-proxy.key')}`,
    '--enable-aggregator-routing=true',
    ...['--authorization-mode=Node,RBAC', '--allow-privileged=true', '--anonymous-auth=true'],
    // Pods are evicted from a dead node after seconds, instead of the default five minutes.
    '--default-not-ready-toleration-seconds=5',
    '--default-unreachable-toleration-seconds=5',
  ];
}

function controllerManagerFlags(layout: Layout): readonly string[] {
  return [
    ...componentFlags(layout, 'controller-manager'),
    '--use-service-account-credentials',
    // The rate limit is raised because each controller requests a token at startup, which takes 4 s at the default.
    ...['--kube-api-qps=300', '--kube-api-burst=500'],
    `--service-account-private-key-file=${pkiFile(layout, 'sa.key')}`,
    `--root-ca-file=${pkiFile(layout, 'ca.crt')}`,
    `--cluster-signing-cert-file=${pkiFile(layout, 'ca.crt')}`,
    `--cluster-signing-key-file=${pkiFile(layout, 'ca.key')}`,
    ...['--node-monitor-period=2s', '--node-monitor-grace-period=20s'],
  ];
}

function componentFlags(layout: Layout, user: string): readonly string[] {
  const kubeconfig = kubeconfigOf(layout, user);
  return [
    `--kubeconfig=${kubeconfig}`,
    `--authentication-kubeconfig=${kubeconfig}`,
    `--authorization-kubeconfig=${kubeconfig}`,
    ...['--bind-address=127.0.0.1', '--leader-elect=false'],
  ];
}

/**
 * Returns a CoreDNS config that resolves the cluster's names, and responds with NXDOMAIN to all others. Like many real
 * clusters, it caches for 30 s, both the addresses and the fact that a name does not exist.
 */
function coreDnsConfig(layout: Layout): string {
  return `cluster.local:53 {
  bind ${hostAddress}
  errors
  kubernetes cluster.local in-addr.arpa ip6.arpa {
    kubeconfig ${kubeconfigOf(layout, 'coredns')} box
    pods verified
    ttl 30
  }
  cache 30
}
.:53 {
  bind ${hostAddress}
  ready 127.0.0.1:8181
  template ANY ANY {
    rcode NXDOMAIN
  }
}
`;
}
