import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { ListedBackup } from '@tonearm/runtime/internal/contract';
import { kubernetesRestore, localRestore, restoreOf } from './restore-commands.ts';

const range = {
  clusterUuid: 'u',
  from: '2026-01-31T14:00:00.500Z',
  to: '2026-01-31T16:00:00.000Z',
};
const backups = [
  { clusterUuid: 'u', finishedAt: null },
  { clusterUuid: 'u', finishedAt: '2026-01-31T15:00:00.000Z', keyId: 'k' },
  { clusterUuid: 'u', finishedAt: range.from },
] as ListedBackup[];
const encrypted = { clusterUuid: 'u', time: range.to, isEncrypted: true };

describe('the commands for a restore', () => {
  it('take a time in any zone, and ask for the key of the backup before it', () => {
    for (const typed of [range.to, '2026-01-31 17:00 +01:00', ' 2026-01-31 16:00:00 UTC'])
      assert.deepEqual(restoreOf(typed, range, { backups }), encrypted);
    const first = { ...encrypted, time: range.from, isEncrypted: false };
    assert.deepEqual(restoreOf(range.from, range, { backups }), first);
  });

  it('are not offered for a time without a zone, or outside the range', () => {
    const problemOf = (typed: string): string =>
      JSON.stringify(restoreOf(typed, range, { backups }));
    for (const typed of ['', '2026-01-31T15:00:00', '2026-13-31T15:00:00Z'])
      assert.match(problemOf(typed), /with a zone/);
    for (const typed of ['2026-01-31T14:00:00Z', '2026-01-31T16:00:01Z'])
      assert.match(problemOf(typed), /Enter a time from/);
  });

  it('quote the destination, and name the keys', () => {
    const source = { kind: 'directory', isConfigured: true } as const;
    assert.match(
      localRestore({ destination: "/a b/it's", source }, encrypted) ?? '',
      /^tonearm up .* --restore '\/a b\/it'\\''s' .* --restore-key-file backup.key$/,
    );
    const volume = { destination: '/mnt', source: { ...source, kind: 'volume' } } as const;
    assert.equal(localRestore(volume, encrypted), undefined);
    const { write } = kubernetesRestore({ namespace: 'db', cluster: 'shop' }, encrypted);
    assert.match(write, /"from":"\/spec\/backup\/encryption".* > shop-copy.yaml$/);
  });

  it('cannot reach the current context of kubectl from a local cluster', () => {
    const local = { namespace: 'db', cluster: 'shop', kubeconfig: '/state/kubeconfig' };
    const { write, create } = kubernetesRestore(local, encrypted);
    for (const command of [write, create])
      assert.match(command, /^kubectl --kubeconfig \/state\/kubeconfig -n db /);
  });
});
