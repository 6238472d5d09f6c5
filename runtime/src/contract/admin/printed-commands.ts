/**
 * An instance does not know whether it runs on Kubernetes, so its advice has plain commands, such as
 * `tonearm failover resume`. The operator and the kubectl plugin turn them into commands of the plugin.
 */

/** Matches the commands that act on a running cluster, and not those that read or edit local files. */
const CLUSTER_COMMAND =
  /(?<!kubectl )\btonearm (?:verify|(?:backup|failover|intent|job|rebalance|repair|stream) (?!verify|tail|list-topology|remove-instance|set-)[a-z][a-z-]*)(?![\w-]| --kubernetes )/g;

export function withPluginCommands(message: string, namespace: string, cluster: string): string {
  return message.replace(CLUSTER_COMMAND, `kubectl $& -n ${namespace} --cluster ${cluster}`);
}
