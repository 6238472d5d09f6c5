import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  type BalancedGroup,
  rebalancePreviewSchema,
  rebalancerOverviewSchema,
} from '@tonearm/runtime/internal/contract';
import { renderGroups, renderPreview } from './rebalance-table.ts';

const [ONE, TWO] = ['1', '2'].map((end) => `00000000-0000-4000-8000-00000000000${end}`);
const plain = { bold: (text: string) => text };

const moving = {
  group: 'default',
  bucketCount: 1500,
  isBootstrapped: true,
  blockers: [],
  rebalancer: { uuid: ONE, name: 'storage-1' },
  view: {
    group: 'default',
    state: 'moving',
    reason: 'buckets move',
    lastError: null,
    moved: 430,
    left: 320,
    bytes: 12_345_678,
    secondsLeft: 2.2,
    configVersion: 3,
    plan: [{ from: ONE, to: TWO, buckets: 320 }],
  },
  replicaSets: [
    {
      uuid: ONE,
      name: 'storage-1',
      weight: 1,
      isLocked: false,
      buckets: 1070,
      pinned: 2,
      share: 750,
      memoryBytes: 31e6,
      diskBytes: 2e9,
      runMsPerSecond: 12.3,
      moves: [{ to: TWO, moved: 430, left: 320, bytes: 12_345_678, error: null }],
    },
    {
      uuid: TWO,
      name: 'storage-2',
      weight: 1,
      isLocked: true,
      buckets: null,
      pinned: 0,
      share: null,
      moves: [],
    },
  ],
};

function render(group: Partial<BalancedGroup>): readonly string[] {
  const groups = [{ ...moving, ...group }];
  return renderGroups(rebalancerOverviewSchema.parse({ groups }), plain);
}

describe('renderGroups', () => {
  it('shows the progress, and the buckets of each replica set', () => {
    assert.deepEqual(render({}), [
      'Group         default, 1500 buckets',
      'State         moving',
      'Balanced by   buckets',
      'Rebalancer    storage-1',
      'Moved         430 buckets, 12 MB',
      'Left          320 buckets, about 3 s',
      '',
      'REPLICA SET          WEIGHT   BUCKETS           SHARE   MEMORY   DISK     LOAD      SENDING',
      'storage-1            1        1070 (2 pinned)   750     31 MB    2.0 GB   12 ms/s   320 to storage-2',
      'storage-2 (locked)   1        silent            -       -        -        -',
    ]);
  });

  it('sorts replica sets by their names', () => {
    const [first] =
      rebalancerOverviewSchema.parse({ groups: [moving] }).groups[0]?.replicaSets ?? [];
    assert.ok(first);
    const replicaSets = ['storage-10', 'storage-2'].map((name) => ({ ...first, name }));
    const names = render({ replicaSets }).map((line) => line.split(' ')[0]);
    assert.deepEqual(names.slice(-2), ['storage-2', 'storage-10']);
  });

  it('says why no rebalancing is running', () => {
    const nobody = { rebalancer: null, view: null };
    assert.equal(render(nobody)[1], 'State   no rebalancer is running');
    assert.equal(render({ ...nobody, isBootstrapped: false })[1], 'State   not bootstrapped');
    assert.deepEqual(renderGroups({ groups: [] }, plain), ['This cluster has no buckets.']);
  });

  it('shows no table for a group that the cluster does not use', () => {
    const unused = { rebalancer: null, view: null, replicaSets: [], isBootstrapped: false };
    assert.deepEqual(render(unused), [
      'Group   default, 1500 buckets',
      'State   unused: it has no storage replica sets',
    ]);
  });
});

describe('renderPreview', () => {
  const replicaSets = [
    { uuid: ONE, name: 'storage-1', weight: 1, buckets: 90, then: 30 },
    { uuid: TWO, name: 'storage-2', weight: 2, buckets: 0, then: 60 },
  ];

  it('shows which buckets would move where', () => {
    const moves = [{ from: ONE, to: TWO, buckets: 60, bytes: 1234 }];
    const preview = { group: 'default', reason: 'buckets move', moves, replicaSets, blockers: [] };
    assert.deepEqual(renderPreview(rebalancePreviewSchema.parse(preview)), [
      'REPLICA SET   WEIGHT   BUCKETS   AFTER',
      'storage-1     1        90        30',
      'storage-2     2        0         60',
      '',
      'FROM        TO          BUCKETS   EST. SIZE',
      'storage-1   storage-2   60        1.2 kB',
    ]);
  });

  it('says why nothing would move', () => {
    const preview = { group: 'default', reason: 'balanced', moves: [], replicaSets, blockers: [] };
    assert.equal(
      renderPreview(rebalancePreviewSchema.parse(preview)).at(-1),
      'Nothing would move: balanced.',
    );
  });
});
