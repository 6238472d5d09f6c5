import { isInClusterHost } from '../../core/in-cluster-address.ts';

/**
 * Keeps gRPC from sending connections to an in-cluster etcd through `https_proxy`. A channel option would not do,
 * because the etcd3 package opens the connection that fetches a token without options.
 */
export function bypassProxy(endpoint: string): void {
  const { env } = process;
  const proxy = env['grpc_proxy'] ?? env['https_proxy'] ?? env['http_proxy'];
  const hostname = URL.parse(endpoint)?.hostname;
  if (proxy === undefined || hostname === undefined || !isInClusterHost(hostname)) return;
  const host = hostname.replace(/^\[|\]$/g, '');
  // gRPC reads no_proxy only when no_grpc_proxy is unset.
  const listed = (env['no_grpc_proxy'] ?? env['no_proxy'] ?? '').split(',').filter(Boolean);
  if (!listed.includes(host)) env['no_grpc_proxy'] = [...listed, host].join(',');
}
