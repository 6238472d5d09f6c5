import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { act, wait } from '../verdict.ts';
import { separateRemovalsFromCommits } from './pod-removals.ts';

const pod = { name: 'storage-0', uid: 'uid', resourceVersion: '1' };
const evict = act([{ kind: 'evict-pod', ...pod }], 'RollingUpdate', '');
const replace = act([{ kind: 'delete-pod', ...pod }], 'RollingUpdate', '');
const release = act([{ kind: 'delete-pod', ...pod, isForced: true }], 'RollingUpdate', '');
const commit = act(
  [{ kind: 'change', wish: '', sections: {}, targets: [], missing: [], locks: [], message: '' }],
  'RollingUpdate',
  '',
);

describe('a round with a pod removal and a config change', () => {
  it('commits first if the pod is healthy', () => {
    assert.deepEqual(separateRemovalsFromCommits([evict], [commit]), [commit]);
  });

  it('removes the pod first if it is down', () => {
    assert.deepEqual(separateRemovalsFromCommits([replace], [commit]), [replace]);
  });

  it('does both if Kubernetes is already deleting the pod', () => {
    assert.deepEqual(separateRemovalsFromCommits([release], [commit]), [release, commit]);
  });

  it('evicts the pod if the change is only waiting', () => {
    const waiting = wait('RollingUpdate', '');
    assert.deepEqual(separateRemovalsFromCommits([evict], [waiting]), [evict, waiting]);
  });

  it('ignores the reasons of verdicts that remove no pod', () => {
    const others = [wait('ReplacingPod', ''), wait('RestartingPod', '')];
    assert.deepEqual(separateRemovalsFromCommits(others, [commit]), [...others, commit]);
  });
});
