import type { StateProviderConfig } from '../contract/cluster-config.ts';
import { EtcdRecords } from './etcd-records.ts';
import type { Records } from './records.ts';
import { StateboardRecords } from './stateboard-records.ts';

export function openRecords(provider: StateProviderConfig, tlsDir?: string): Records {
  return provider.kind === 'etcd'
    ? new EtcdRecords(provider, tlsDir)
    : new StateboardRecords(provider, tlsDir);
}
