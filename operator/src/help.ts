/**
 * Builds the text of `tonearm-operator --help`. Option names and defaults are read from `settings.ts`, so the help
 * cannot get out of date.
 */
import { argumentName, DEFAULT_SETTINGS, type Settings } from './settings.ts';

const BOOLEAN = 'true|false';

/**
 * For each option: the placeholder for its value, its description and, if the schema has no default, a text for one.
 */
const OPTIONS: Readonly<Record<keyof Settings, readonly [string, string, string?]>> = {
  watchNamespaces: ['NAMES', 'the namespaces to watch, separated by commas', 'all namespaces'],
  namespace: [
    'NAME',
    "the operator's own namespace, which holds the objects named by --lease-name and --keys-secret-name",
    'the namespace named "default"',
  ],
  podName: [
    'NAME',
    "the name of the operator's pod, which identifies it in the election of the active operator",
  ],
  podUid: [
    'UID',
    "the UID of the operator's pod, which lets it become active again at once after a restart; omit it outside a pod",
  ],
  kubeconfig: ['FILE', 'the kubeconfig file', "$KUBECONFIG, or else the pod's service account"],
  serviceAccountDirectory: [
    'DIR',
    "where the token of the pod's service account is mounted",
    "Kubernetes' standard path",
  ],
  leaderElection: [
    BOOLEAN,
    'elect one active operator among several operator pods; unrelated to the leaders of replica sets',
  ],
  leaseName: ['NAME', 'the name of the Kubernetes Lease that the active operator holds'],
  defaultStateProvider: [
    'managed-etcd|stateboard',
    'the state provider (see Terms) for a Cluster whose manifest names none',
  ],
  etcdImage: ['IMAGE', 'the image of the etcd that the operator runs for a Cluster'],
  stateboardUrl: [
    'URL',
    'the URL at which instances reach the stateboard; required with --default-state-provider stateboard',
  ],
  stateboardPasswordFile: ['FILE', "read the stateboard's password from this file", 'no password'],
  defaultTls: [BOOLEAN, 'turn on TLS for a new Cluster that has no spec.tls', 'true'],
  nodeZones: [
    BOOLEAN,
    "set each instance's availability zone from its Node's label, which needs permission to read Nodes",
  ],
  openshift: [BOOLEAN, 'omit user and group IDs from pods, so that OpenShift can assign them'],
  keysSecretName: [
    'NAME',
    "the Secret with the keys that sign the operator's requests to instances; created if missing",
  ],
  secretsRole: [
    'NAME',
    'a ClusterRole with access to Secrets, which the operator grants to itself in each namespace that has a Cluster; omit it if the operator already has that access',
  ],
  serviceAccount: [
    'NAME',
    "the operator's service account, to which --secrets-role is granted",
    'the account named "default"',
  ],
  keyFile: [
    'FILE',
    'a PEM file with the private signing key, to use instead of --keys-secret-name',
  ],
  httpHost: ['ADDRESS', 'the address on which --http-port listens; default: all interfaces'],
  httpPort: [
    'PORT',
    "the HTTP port of the operator's /health/live, /health/ready and /metrics; 0 picks any free port",
  ],
  workers: ['COUNT', 'the number of Clusters that are reconciled at the same time'],
  requestsPerSecond: ['COUNT', 'the rate limit for requests to the Kubernetes API'],
  logLevel: ['debug|info|warn|error|silent', 'the lowest level of messages to log'],
};

export function helpText(): string {
  const options = Object.entries(OPTIONS).map(([field, [value, text, described]]) => {
    const fallback = described ?? DEFAULT_SETTINGS[field as keyof Settings];
    const suffix = fallback === undefined ? '' : `; default: ${String(fallback)}`;
    return `  --${argumentName(field)} ${value}\n      ${text}${suffix}`;
  });
  return `Usage: tonearm-operator [options]

Runs the Kubernetes operator of the Tonearm database, which turns Cluster and ReplicaSet resources into running pods.
It is usually installed with the Helm chart tonearm-operator, which sets these options.

Options:
${options.join('\n')}
  -h, --help
      show this help

Each option can also be set in the environment, such as TONEARM_LOG_LEVEL for --log-level. The flag takes precedence.

Terms:
  instance        one server process of the database, which runs in its own pod
  state provider  the service that records which instances are leaders: etcd or a stateboard
  managed-etcd    an etcd that the operator runs for each Cluster
  stateboard      Tonearm's own single-process substitute for etcd; see "tonearm-stateboard --help"

Examples:
  # Run outside Kubernetes, and manage only two namespaces.
  tonearm-operator --kubeconfig ~/.kube/config --watch-namespaces shop,billing
  # Use an existing stateboard, instead of running an etcd for each Cluster.
  tonearm-operator --default-state-provider stateboard --stateboard-url http://stateboard:4401
  # Run as the only operator, with detailed logs.
  TONEARM_LOG_LEVEL=debug tonearm-operator --leader-election false
`;
}
