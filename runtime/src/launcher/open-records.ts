import type { StateProviderConfig } from '../contract/cluster-config.ts';
import { EtcdRecords } from './etcd-records.ts';
import type { Held } from './held.ts';
import type { Records } from './records.ts';
import { StateboardRecords } from './stateboard-records.ts';

export function openRecords(
  provider: StateProviderConfig,
  tlsDir?: string,
  addresses?: Held['addresses'],
): Records {
  return provider.kind === 'etcd'
    ? new EtcdRecords(provider, tlsDir, addresses)
    : new StateboardRecords(provider, tlsDir);
}
