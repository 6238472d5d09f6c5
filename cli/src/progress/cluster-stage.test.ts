import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  allRunSince,
  isOnlyChanging,
  obstacleOf,
  openMattersOf,
  stageOf,
  warningOf,
} from './cluster-stage.ts';

type Conditions = Readonly<Record<string, readonly [status: string, message?: string]>>;

function cluster(conditions: Conditions): object {
  const list = Object.entries(conditions).map(([type, [status, message = '']]) => ({
    type,
    status,
    message,
  }));
  return { status: { conditions: list } };
}

describe('warningOf', () => {
  it('returns only a warning that is not already listed as a problem', () => {
    const quoted = 'Instance a-0: 3 lost transactions conflict.';
    assert.equal(warningOf(cluster({ Degraded: ['False', quoted] })), quoted);
    assert.equal(warningOf(cluster({ Degraded: ['True', quoted] })), null);
    assert.equal(warningOf(cluster({ Degraded: ['False', 'No problems were found.'] })), null);
  });
});

describe('stageOf', () => {
  it('advances from the manifest through the processes and the config to ready', () => {
    const open = cluster({ Ready: ['False', 'x'], Bootstrapped: ['False'], SpecValid: ['True'] });
    const joined = cluster({ Ready: ['False'], Bootstrapped: ['True'] });
    const ready = cluster({ Ready: ['True'], Bootstrapped: ['True'] });
    const stages = [
      stageOf({ cluster: {}, hasPods: false, isStale: false }),
      stageOf({ cluster: open, hasPods: true, isStale: false }),
      stageOf({ cluster: joined, hasPods: true, isStale: false }),
      stageOf({ cluster: ready, hasPods: true, isStale: false }),
    ];
    assert.deepEqual(
      stages.map(({ kind }) => kind),
      ['planned', 'starting', 'joined', 'ready'],
    );
    assert.equal(obstacleOf(open), 'x');
    const broken = cluster({ Ready: ['False', 'x'], Degraded: ['True', 'A role failed.'] });
    assert.equal(obstacleOf(broken), 'A role failed.');
    assert.equal(obstacleOf(cluster({ Ready: ['True', 'x'], Degraded: ['False', 'y'] })), '');
  });

  it('gives the reason for a rejection, even for a cluster that has been running', () => {
    const refused = { SpecValid: ['False', 'The bucket count is fixed.'] } as const;
    assert.deepEqual(
      stageOf({
        cluster: cluster({ ...refused, Bootstrapped: ['True'] }),
        hasPods: true,
        isStale: false,
      }),
      { kind: 'refused', text: 'The bucket count is fixed.' },
    );
    const serving = cluster({ ...refused, Ready: ['True'] });
    assert.equal(stageOf({ cluster: serving, hasPods: true, isStale: false }).kind, 'ready');
  });

  it('is not ready while a role has failed on an instance', () => {
    const conditions = [
      { type: 'Ready', status: 'True' },
      { type: 'Bootstrapped', status: 'True' },
      { type: 'Degraded', status: 'True', reason: 'InstanceBroken' },
    ];
    const stage = stageOf({ cluster: { status: { conditions } }, hasPods: true, isStale: false });
    assert.equal(stage.kind, 'joined');
  });

  it('has started although some buckets are locked, and says so', () => {
    const conditions = [{ type: 'Ready', status: 'False', reason: 'BucketsLocked' }];
    assert.deepEqual(
      stageOf({ cluster: { status: { conditions } }, hasPods: true, isStale: false }),
      { kind: 'ready', text: 'ready: it serves reads and writes, but some buckets are locked' },
    );
  });

  it('says that a cluster is hibernated, until its spec wakes it', () => {
    const asleep = cluster({ Hibernated: ['True', 'No pods.'], Ready: ['False', 'No pods.'] });
    const stages = [true, false].map((hibernate) =>
      stageOf({
        cluster: { ...asleep, spec: { hibernate } },
        hasPods: false,
        isStale: true,
      }),
    );
    assert.deepEqual(
      stages.map(({ kind }) => kind),
      ['hibernated', 'starting'],
    );
    assert.equal(obstacleOf(asleep), '');
  });

  it('ignores the status that an earlier run has left', () => {
    const ready = cluster({ Ready: ['True'], Bootstrapped: ['True'] });
    assert.equal(stageOf({ cluster: ready, hasPods: true, isStale: true }).kind, 'starting');
  });
});

describe('openMattersOf', () => {
  it('lists each problem once, and none for a healthy cluster', () => {
    const why = 'ReplicaSet shop-a-1 is being drained.';
    const open = cluster({
      Ready: ['False', 'No leader.'],
      UpToDate: ['False', why],
      Progressing: ['True', why],
      Degraded: ['True', 'An instance is silent.'],
      SpecValid: ['False', why],
    });
    assert.deepEqual(openMattersOf(open), ['No leader.', why, 'An instance is silent.']);
    const settled = cluster({
      Ready: ['True', 'x'],
      UpToDate: ['True', 'y'],
      Degraded: ['False', 'z'],
    });
    assert.deepEqual(openMattersOf(settled), []);
  });

  it('leaves out a problem that the list of Degraded already has', () => {
    const stopped = 'The rolling update has stopped.';
    const list = `${stopped} Pod shop-a-1-1 keeps crashing.`;
    const open = cluster({ UpToDate: ['False', stopped], Degraded: ['True', list] });
    assert.deepEqual(openMattersOf(open), [list]);
  });
});

describe('isOnlyChanging', () => {
  it('holds during a rollout, unless something is wrong too', () => {
    const yes: [string, string] = ['True', ''];
    const rolling = { Ready: yes, SpecValid: yes, Progressing: yes };
    assert.equal(isOnlyChanging(cluster(rolling)), true);
    assert.equal(isOnlyChanging(cluster({ ...rolling, Degraded: yes })), false);
  });
});

describe('allRunSince', () => {
  const began = '2026-01-01T10:00:00Z';
  function pod(ready: boolean, startedAt: string): object {
    return { status: { containerStatuses: [{ ready, state: { running: { startedAt } } }] } };
  }

  it('counts only pods that are ready in a process of this run', () => {
    const fresh = pod(true, began);
    assert.deepEqual(
      [
        [],
        [fresh],
        [fresh, pod(true, '2026-01-01T09:59:59Z')],
        [fresh, pod(false, began)],
        [fresh, {}],
      ].map((pods) => allRunSince(pods, began)),
      [true, true, false, false, false],
    );
  });
});
