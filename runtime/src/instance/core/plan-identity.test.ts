import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { InstanceIdentity } from '../../contract/identity.ts';
import { planIdentity, type StartFacts } from './plan-identity.ts';

const CLUSTER = '00000000-0000-4000-8000-000000000001';
const UUID = '00000000-0000-4000-8000-000000000002';

const found: InstanceIdentity = {
  v: 1,
  uuid: UUID,
  clusterUuid: CLUSTER,
  incarnation: 4,
  logIncarnation: 2,
  bootId: 'boot-a',
};
const facts: StartFacts = {
  clusterUuid: CLUSTER,
  bootId: 'boot-a',
  logMode: 'write',
  newUuid: UUID,
  isReseeding: false,
};

describe('planIdentity', () => {
  const cases: {
    name: string;
    over: Partial<StartFacts>;
    before?: InstanceIdentity['logMode'];
    logIncarnation: number;
  }[] = [
    { name: 'keeps the WAL incarnation within one boot', over: {}, logIncarnation: 2 },
    {
      name: 'starts a new WAL incarnation after a reboot',
      over: { bootId: 'boot-b' },
      logIncarnation: 3,
    },
    {
      name: 'starts a new WAL incarnation on every start if the boot id is unknown',
      over: { bootId: '' },
      logIncarnation: 3,
    },
    {
      name: 'keeps the WAL incarnation across a reboot if every write was synced',
      over: { bootId: 'boot-b', logMode: 'fsync' },
      before: 'fsync',
      logIncarnation: 2,
    },
    {
      name: 'starts a new WAL incarnation after a reboot if the disk has lost synced rows',
      over: { bootId: 'boot-b', logMode: 'fsync', hasLostSyncedRows: true },
      before: 'fsync',
      logIncarnation: 3,
    },
    {
      name: 'starts a new WAL incarnation after a reboot if earlier writes were not synced, whatever the new mode',
      over: { bootId: 'boot-b', logMode: 'fsync' },
      before: 'write',
      logIncarnation: 3,
    },
    {
      name: 'starts a new WAL incarnation after a reboot if the earlier WAL mode is unknown',
      over: { bootId: 'boot-b', logMode: 'fsync' },
      logIncarnation: 3,
    },
    {
      name: 'starts a new WAL incarnation on a start without the previous rows',
      over: { logMode: 'fsync', isReseeding: true },
      logIncarnation: 3,
    },
  ];
  for (const { name, over, before, logIncarnation } of cases) {
    it(name, () => {
      const given = { ...facts, ...over };
      const { bootId, logMode } = given;
      const identity = { ...found, incarnation: 5, logIncarnation, bootId, logMode };
      assert.deepEqual(planIdentity({ ...found, logMode: before }, given), {
        kind: 'identity',
        identity,
        isNew: false,
      });
    });
  }

  it('creates a new identity for an empty directory', () => {
    const identity = { ...found, incarnation: 1, logIncarnation: 1, logMode: 'write' };
    assert.deepEqual(planIdentity(undefined, facts), { kind: 'identity', identity, isNew: true });
  });

  it('rejects the directory of another cluster', () => {
    const plan = planIdentity({ ...found, clusterUuid: UUID }, facts);
    assert.ok(
      plan.kind === 'foreign' && plan.reason.includes(UUID) && plan.reason.includes(CLUSTER),
    );
  });
});
