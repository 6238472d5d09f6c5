/**
 * Reads an etcd member's database size and quota from its metrics endpoint. The metrics are used because every etcd
 * version serves them without special permissions.
 */
import { bodyOf, HttpConnections } from '../../../foundation/node/http-connections.ts';
import { timerMs } from '../../../foundation/timer-delay.ts';
import type { EtcdUsage } from '../../core/etcd-members.ts';
import { readProviderTls } from '../provider-tls.ts';

/**
 * Returns the database size and quota of the etcd member at `endpoint`, or undefined if they cannot be read from the
 * metrics on its client port. That port needs the same certificates as any other request, which are in `tlsDir`.
 */
export async function readUsage(
  endpoint: string,
  timeoutMs: number,
  tlsDir: string | undefined,
): Promise<EtcdUsage | undefined> {
  const connections = new HttpConnections({
    connectTimeoutMs: timeoutMs,
    tls: () => readProviderTls(tlsDir, endpoint),
  });
  try {
    const signal = AbortSignal.timeout(timerMs(timeoutMs));
    const url = new URL('/metrics', endpoint).href;
    const text = String(await bodyOf(await connections.request(url, { method: 'GET', signal })));
    const sizeBytes = gauge(text, 'etcd_mvcc_db_total_size_in_bytes');
    const quotaBytes = gauge(text, 'etcd_server_quota_backend_bytes');
    return sizeBytes >= 0 && quotaBytes > 0 ? { sizeBytes, quotaBytes } : undefined;
  } catch {
    // The error can be ignored, because the status request already reports an unreachable member.
    return undefined;
  } finally {
    connections.close();
  }
}

function gauge(text: string, name: string): number {
  return Number(new RegExp(`^${name} (\\S+)$`, 'm').exec(text)?.[1]);
}
