/** Builds the configuration files of a node's daemons. */
import {
  hostAddress,
  kubeconfigOf,
  type Layout,
  type NodeAddresses,
  pkiFile,
  podRange,
  registryAddress,
} from './layout.ts';

export const pauseImage = 'localhost/pause:1';

export function containerdConfig(folder: string): string {
  return `version = 2
root = "${folder}/containerd"
state = "/run/containerd"
[grpc]
  address = "/run/containerd/containerd.sock"
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "${pauseImage}"
  # Without CAP_SYS_RESOURCE no process may lower its score, and every sandbox would fail.
  restrict_oom_score_adj = true
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "/usr/lib/cni"
    conf_dir = "${folder}/cni"
  [plugins."io.containerd.grpc.v1.cri".registry.mirrors."${registryAddress}"]
    endpoint = ["http://${registryAddress}"]
`;
}

export function networkConfig(folder: string, node: NodeAddresses): string {
  return JSON.stringify({
    cniVersion: '0.4.0',
    name: 'box',
    plugins: [
      {
        type: 'bridge',
        bridge: 'cni0',
        isGateway: true,
        ipMasq: false,
        hairpinMode: true,
        ipam: {
          type: 'host-local',
          dataDir: `${folder}/addresses`,
          ranges: [[{ subnet: node.podRange }]],
          routes: [{ dst: '0.0.0.0/0' }],
        },
      },
      { type: 'portmap', capabilities: { portMappings: true } },
    ],
  });
}

export function kubeletConfig(
  layout: Layout,
  node: NodeAddresses,
  folders: { readonly folder: string; readonly logs: string },
): unknown {
  return {
    apiVersion: 'kubelet.config.k8s.io/v1beta1',
    kind: 'KubeletConfiguration',
    authentication: {
      anonymous: { enabled: false },
      webhook: { enabled: true },
      x509: { clientCAFile: pkiFile(layout, 'ca.crt') },
    },
    authorization: { mode: 'Webhook' },
    tlsCertFile: pkiFile(layout, `${node.name}.crt`),
    tlsPrivateKeyFile: pkiFile(layout, `${node.name}.key`),
    containerRuntimeEndpoint: 'unix:///run/containerd/containerd.sock',
    cgroupDriver: 'cgroupfs',
    // Each node has its own cgroup root. By default, all nodes would put their pods in the same cgroups and collide.
    cgroupRoot: `/${layout.cgroup}/${node.name}`,
    failCgroupV1: false,
    failSwapOn: false,
    oomScoreAdj: 0,
    clusterDNS: [hostAddress],
    clusterDomain: 'cluster.local',
    podLogsDir: folders.logs,
    volumePluginDir: `${folders.folder}/kubelet/plugins-exec`,
    resolvConf: '',
    evictionHard: {
      'memory.available': '100Mi',
      'nodefs.available': '1%',
      'imagefs.available': '1%',
    },
    // Image garbage collection is disabled, because there is no registry to pull a deleted image from.
    imageGCHighThresholdPercent: 100,
    imageGCLowThresholdPercent: 99,
    syncFrequency: '10s',
    nodeStatusUpdateFrequency: '4s',
    // The restart back-off is capped, because a container that tests kill repeatedly would wait up to five minutes.
    featureGates: { KubeletCrashLoopBackOffMax: true },
    crashLoopBackOff: { maxContainerRestartPeriod: '5s' },
    maxPods: 60,
    logging: { verbosity: 2 },
  };
}

export function proxyConfig(layout: Layout, node: NodeAddresses): unknown {
  return {
    apiVersion: 'kubeproxy.config.k8s.io/v1alpha1',
    kind: 'KubeProxyConfiguration',
    mode: 'nftables',
    clientConnection: { kubeconfig: kubeconfigOf(layout, 'proxy') },
    clusterCIDR: podRange,
    hostnameOverride: node.name,
    oomScoreAdj: 0,
    // Zero makes kube-proxy leave the machine-wide conntrack settings alone. Changing them from a network namespace
    // fails, and kube-proxy would exit.
    conntrack: {
      maxPerCore: 0,
      min: 0,
      tcpEstablishedTimeout: '0s',
      tcpCloseWaitTimeout: '0s',
    },
  };
}
