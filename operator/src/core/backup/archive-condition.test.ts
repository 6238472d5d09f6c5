import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { hashJson } from '@tonearm/runtime/internal/config';
import { ARCHIVE_FAILING, BACKUP_SECTION } from '@tonearm/runtime/internal/contract';
import type { ClusterSnapshot } from '../snapshot.ts';
import { archiveCondition } from './archive-condition.ts';

const SETS = ['00000000-0000-4000-8000-000000000001', '00000000-0000-4000-8000-000000000002'];
const destination = { kind: 'directory', path: '/backups' };
const uploading = { destination: hashJson(destination), isUploading: true };
const checked = (state: string) => ({
  archive: { ...uploading, verdict: { state, message: state } },
});
const issue = (topic: string) => ({ issues: [{ level: 'warning', topic, message: topic }] });

/**
 * Computes `WalArchived` for a cluster with one storage leader per entry of `leaders`. Each entry holds extra fields
 * for that leader's status.
 */
function judge(leaders: readonly object[], wanted: object = destination): string {
  const set = { alias: 'storage', roles: ['vshard-storage'], failover_priority: [] };
  const topology = { replicasets: Object.fromEntries(SETS.map((uuid) => [uuid, set])) };
  const instances = leaders.map((status, at) => {
    const replicaSet = { uuid: SETS[at], writable: true };
    return {
      answer: { kind: 'status', status: { name: 'pod', issues: [], replicaSet, ...status } },
    };
  });
  const [fact] = archiveCondition({
    cluster: { spec: { backup: { destination: {} } } },
    config: { sections: { topology, [BACKUP_SECTION]: { destination } } },
    configSources: [{ kind: 'read', sections: { [BACKUP_SECTION]: { destination: wanted } } }],
    instances,
  } as unknown as ClusterSnapshot);
  return `${fact?.status} ${fact?.reason}`;
}

describe('the condition WalArchived', () => {
  const other = { archive: uploading };
  const cases = [
    ['the present can be restored', [checked('restorable'), other], 'True Archiving'],
    ['there is no backup', [checked('no-backup'), other], 'False NoBaseBackup'],
    ['the WAL has a gap', [checked('gap'), other], 'False ArchiveGap'],
    ['a replica set lags', [checked('behind'), other], 'False ArchiveBehind'],
    [
      'an upload fails',
      [checked('restorable'), { ...other, ...issue(ARCHIVE_FAILING) }],
      'False ArchiveFailing',
    ],
    ['a storage has no leader', [checked('restorable')], 'False NoLeader'],
    ['nobody has checked yet', [checked('checking'), other], 'Unknown ArchiveStarting'],
    [
      'a new leader has not uploaded',
      [checked('restorable'), { archive: { ...uploading, isUploading: false } }],
      'Unknown ArchiveStarting',
    ],
    [
      'a leader uses the old destination',
      [checked('restorable'), { archive: { ...uploading, destination: 'old' } }],
      'Unknown ArchiveStarting',
    ],
  ] as const;
  for (const [name, leaders, want] of cases) {
    it(`is ${want} when ${name}`, () => assert.equal(judge(leaders), want));
  }

  it('is not True for a destination that has not been applied', () => {
    const moved = { ...destination, path: '/elsewhere' };
    assert.equal(judge([checked('restorable'), other], moved), 'False NotConfigured');
  });
});
