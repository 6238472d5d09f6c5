import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { crashedPod, judgeCluster, judgeOperator, stallLimitMs } from './judge.ts';

function cluster({ seen = 2, of = 2, image = 'shop:new', more = [] as string[] } = {}): object {
  const conditions = ['Ready', 'UpToDate', ...more].map((type) => {
    return { type, status: 'True', message: type, observedGeneration: of };
  });
  const status = { observedGeneration: seen, conditions };
  return { metadata: { generation: 2 }, spec: { image }, status };
}

function pod(image = 'shop:new', ready = 'True', container = {}): object {
  const status = { conditions: [{ type: 'Ready', status: ready }], containerStatuses: [container] };
  return { metadata: { name: 'p' }, spec: { containers: [{ image }] }, status };
}

const kindOf = (object: unknown, pods = [pod()]): string => judgeCluster(object, pods, 'new').kind;

describe('a deployment', () => {
  it('is done only when every pod is ready with the new image', () => {
    assert.equal(kindOf(cluster(), [pod(), pod('mirror/shop:new@sha256:1')]), 'done');
    for (const pods of [[], [pod(), pod('shop:old')], [pod(), pod('shop:new', 'False')]])
      assert.equal(kindOf(cluster(), pods), 'waiting');
    assert.equal(kindOf(cluster({ more: ['Reconciling'] })), 'waiting');
  });

  it('takes neither success nor failure from the status of an earlier spec', () => {
    for (const more of [[], ['Stalled']]) {
      assert.equal(kindOf(cluster({ seen: 1, of: 1, more })), 'waiting');
      assert.equal(kindOf(cluster({ of: 1, more })), 'waiting');
    }
    assert.equal(kindOf(cluster({ more: ['Stalled'] })), 'stalled');
  });

  it('fails if the Cluster is deleted or gets another image', () => {
    assert.equal(kindOf(undefined), 'failed');
    assert.equal(kindOf(cluster({ image: 'shop:other' })), 'failed');
  });

  it("quotes why the operator cannot start, and ignores an earlier operator's pod", () => {
    const waiting = { reason: 'ImagePullBackOff', message: 'unauthorized' };
    const { kind, text } = judgeOperator(
      [pod('o:old'), pod('o:new', 'False', { state: { waiting } })],
      'new',
    );
    assert.equal(kind, 'stalled');
    assert.match(text, /ImagePullBackOff: unauthorized/);
  });

  it("outlasts the kubelet's first two retries of a pull, but not of a crash", () => {
    const limitMs = (reason: string): number =>
      stallLimitMs(
        judgeOperator([pod('o:new', 'False', { state: { waiting: { reason } } })], 'new').text,
      );
    for (const reason of ['ErrImagePull', 'ImagePullBackOff']) assert.ok(limitMs(reason) > 30_000);
    for (const reason of ['CrashLoopBackOff', 'InvalidImageName'])
      assert.ok(limitMs(reason) < 10_000);
  });

  it('blames only a crash of the new image', () => {
    const crash = { lastState: { terminated: { exitCode: 1 } } };
    assert.equal(crashedPod([pod('shop:old', 'False', crash)], 'new'), undefined);
    assert.equal(crashedPod([pod('shop:new', 'False', crash)], 'new'), 'p');
  });
});
