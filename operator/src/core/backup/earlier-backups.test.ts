import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { buildCluster } from '../../testing/cluster-objects.ts';
import { blankWorld } from '../../testing/snapshots.ts';
import { clusterUuidOf } from '../identity.ts';
import { planCluster } from '../plan-cluster.ts';
import type { DestinationFacts } from '../snapshot.ts';

const backup = { destination: { claimName: 'backups' } };
const worlds = {
  Auto: blankWorld(buildCluster({ backup })).snapshot(),
  RestoreOrNew: blankWorld(
    buildCluster({ backup, bootstrap: { mode: 'RestoreOrNew' } }),
  ).snapshot(),
};
const { nowMs } = worlds.Auto;

function found(earlier: object, watched: object = {}): DestinationFacts {
  const cluster = { uuid: 'old', backupMs: 1, archivedMs: nowMs, intervalMs: 10_000, ...earlier };
  const survey = { destination: '/backups', clusters: [cluster] };
  return { kind: 'read', survey, unchangedMs: 0, hasChanged: false, ...watched };
}

/** Returns the reason that stops the bootstrap, or "starts". */
function outcome(mode: keyof typeof worlds, destination: DestinationFacts): string | undefined {
  const { actions, trace } = planCluster({ ...worlds[mode], destination });
  return actions.some(({ kind }) => kind === 'change') ? 'starts' : trace.at(-1)?.reason;
}

describe('a first bootstrap with a backup destination', () => {
  const cases: readonly (readonly [
    string,
    DestinationFacts,
    auto: string,
    restoreOrNew: string,
  ])[] = [
    ['WAL without a backup', found({ backupMs: null }), 'starts', 'starts'],
    ['a recent archive', found({}, { unchangedMs: 29_000 }), 'BackupsExist', 'CheckingDestination'],
    [
      'an archive that has stopped',
      found({}, { unchangedMs: 30_000 }),
      'BackupsExist',
      'Restoring',
    ],
    ['an old archive', found({ archivedMs: nowMs - 3_600_000 }), 'BackupsExist', 'Restoring'],
    [
      'a source whose clock is behind',
      found({ archivedMs: 1 }, { hasChanged: true }),
      'BackupsExist',
      'SourceStillArchiving',
    ],
    [
      'the UUID of its empty PVCs',
      found({ uuid: clusterUuidOf(worlds.Auto) }),
      'ClaimsExist',
      'ClaimsExist',
    ],
    [
      'a missing Secret',
      { kind: 'unusable', message: '', missing: 'Secret s3' },
      'ConfigSourceUnusable',
      'ConfigSourceUnusable',
    ],
    ['an image that cannot look', { kind: 'unsupported' }, 'starts', 'RestoreFailed'],
  ];
  for (const [title, destination, ...expected] of cases) {
    it(`meets ${title}`, () => {
      assert.deepEqual(
        [outcome('Auto', destination), outcome('RestoreOrNew', destination)],
        expected,
      );
    });
  }
});
