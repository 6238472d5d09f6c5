import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { RESOURCES } from '../api/resources.ts';
import type { RecordedEvent } from '../ports/events.ts';
import { KubeError } from '../ports/kube.ts';
import { MemoryKube } from '../testing/memory-kube.ts';
import { settledWorld } from '../testing/snapshots.ts';
import { StatusWriter } from './status-writer.ts';

const snapshot = settledWorld().snapshot();
const known = { uuid: 'a', rollout: { replicaSet: 's' } };
const status = { ...known, repairs: [], rollout: { replicaSet: 's', failedPods: [] } };

function rejection(path: string): KubeError {
  const message = `failed to create typed patch object (data/employees; tonearm.dev/v1alpha1, Kind=Cluster): .status.${path}: field not declared in schema`;
  return new KubeError({ status: 500, reason: '', message });
}

function withOlderCrds() {
  const kube = new MemoryKube();
  kube.applyStatus = async (_resource, intent) => {
    const text = JSON.stringify(intent);
    if (text.includes('repairs')) throw rejection('repairs');
    if (text.includes('failedPods')) throw rejection('rollout.failedPods');
    return intent as never;
  };
  const events: RecordedEvent[] = [];
  const writer = new StatusWriter(kube, { record: (event) => events.push(event) });
  const write = (value: object) => writer.write(RESOURCES.clusters, snapshot.cluster, value);
  return { kube, events, writer, write };
}

describe('StatusWriter with older CRDs', () => {
  it('stores the known fields, keeps the others for the next reconcile, and warns once', async () => {
    const { events, writer, write } = withOlderCrds();
    await write(status);
    const cluster = await write(status);
    assert.deepEqual(cluster.status, known);
    assert.deepEqual(writer.complete({ ...snapshot, cluster }).cluster.status, status);
    assert.equal(events.length, 1);
    assert.match(events[0]!.note, /lack status\.repairs, status\.rollout\.failedPods,/);
  });

  it('gives the fields neither to a later status nor to a new Cluster of the same name', async () => {
    const { writer, write } = withOlderCrds();
    const cluster = await write(status);
    const other = { ...cluster, metadata: { ...cluster.metadata, uid: 'other' } };
    assert.deepEqual(writer.complete({ ...snapshot, cluster: other }).cluster.status, known);
    await write(known);
    assert.deepEqual(writer.complete({ ...snapshot, cluster }).cluster.status, known);
  });

  it('gives up when removing the field does not help', async () => {
    const { kube, write } = withOlderCrds();
    kube.applyStatus = () => Promise.reject(rejection('repairs'));
    await assert.rejects(write(status), /not declared/);
  });
});
