/**
 * Adds and removes storages under `tonearm up` while the application reads and writes. It uses the same operator as on
 * Kubernetes and real processes, and no request may fail.
 */
import assert from 'node:assert/strict';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { after, describe, it } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import type { Cluster, ReplicaSet } from '@tonearm/operator/api';
import { EmployeeWriter } from '../../support/employee-writer.ts';
import { RowWatch } from '../../support/row-watch.ts';
import { needsKubectl, TonearmUp } from '../../support/tonearm-up.ts';

const example = path.resolve(import.meta.dirname, '../../../examples/employees');
const BUCKETS = 3000;
const WATCHED = 40;
const WATCHED_SALARY = 7;

interface Claim {
  readonly spec: { readonly volumeName: string };
}

interface Answer {
  readonly status: number;
  readonly body: unknown;
}

describe('storages that are added and removed', needsKubectl, () => {
  const up = new TonearmUp();
  let router = '';
  let writer: EmployeeWriter | undefined;
  let watch: RowWatch | undefined;
  after(async () => {
    await Promise.all([writer?.stop(), watch?.stop()]);
    await up.stop();
    up.remove();
  });

  async function request(method: string, url: string, body?: unknown): Promise<Answer> {
    const response = await fetch(`${router}${url}`, {
      method,
      ...(body === undefined
        ? {}
        : { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } }),
    });
    return { status: response.status, body: await response.json() };
  }

  function watchRows(ids: readonly string[]): RowWatch {
    return new RowWatch({
      ids,
      find: async (id) => {
        const { status, body } = await request('GET', `/employee/${id}`);
        const isIt = (body as { employee_id?: string }).employee_id === id;
        return status === 200 && isIt ? 'found' : `${status} ${JSON.stringify(body)}`;
      },
      list: async () => {
        const { body } = await request('GET', `/employees?salary=${WATCHED_SALARY}`);
        return (body as readonly { employee_id: string; salary: number }[])
          .filter(({ salary }) => salary === WATCHED_SALARY)
          .map(({ employee_id: id }) => id);
      },
    });
  }

  async function setStorages(fields: { count?: number; weight?: number }): Promise<void> {
    const { spec } = await up.get<Cluster>('tcl/employees');
    const replicaSets = spec.replicaSets.map((template) =>
      template.name === 'storage' ? { ...template, ...fields } : template,
    );
    const patch = JSON.stringify({ spec: { replicaSets } });
    await up.kubectl('patch', 'tcl/employees', '--type=merge', '-p', patch);
  }

  async function reasonOf(type: string): Promise<string | undefined> {
    const { status } = await up.get<Cluster>('tcl/employees');
    return status?.conditions?.find((condition) => condition.type === type)?.reason;
  }

  /** Waits for rebalancing to finish, and returns the bucket counts by storage number. */
  async function settled(count: number): Promise<Readonly<Record<string, number>>> {
    return up.wait(`${count} storages have their shares`, async () => {
      const { metadata, status } = await up.get<Cluster>('tcl/employees');
      const condition = status?.conditions?.find(({ type }) => type === 'UpToDate');
      if (condition?.status !== 'True') return undefined;
      if (condition.observedGeneration !== metadata.generation) return undefined;
      const { items } = await up.get<{ readonly items: readonly ReplicaSet[] }>('trs');
      const storages = items.filter((one) => one.metadata.name.includes('-storage-'));
      if (storages.length !== count) return undefined;
      return Object.fromEntries(
        storages.map((one) => [one.metadata.name.slice(-1), one.status?.bucketCount ?? 0]),
      );
    });
  }

  it('start as one that has all buckets', async () => {
    const single = path.join(up.folder, 'single.yaml');
    const text = readFileSync(path.join(example, 'cluster.yaml'), 'utf8');
    // Each storage has one instance, because the test is about buckets and must fit on a laptop.
    writeFileSync(
      single,
      text.replace('count: 2', 'count: 1').replace('Replicas: 2', 'Replicas: 1'),
    );
    up.start('-f', single, '--app', example);
    router = await up.address('employees-router');
    assert.deepEqual(await settled(1), { 1: BUCKETS });
    const ids = Array.from({ length: WATCHED }, (_, index) => `watched-${index}`);
    const row = { name: 'Jane Doe', department: 'Delivery', position: 'Developer' };
    for (const id of ids) {
      const employee = { employee_id: id, salary: WATCHED_SALARY, ...row };
      assert.equal((await request('POST', '/employee', employee)).status, 201);
    }
    watch = watchRows(ids);
    writer = new EmployeeWriter({
      cluster: { setOf: () => 0 },
      prefix: 'scaled',
      set: 0,
      salaryFrom: 1000,
      through: () => ({ request }),
    });
    await writer.acknowledges(50);
  });

  it('give the new ones their share', async () => {
    await setStorages({ count: 3 });
    assert.deepEqual(await settled(3), { 1: 1000, 2: 1000, 3: 1000 });
    await writer?.acknowledges(50);
  });

  it('are drained before they are removed', async () => {
    await setStorages({ count: 2 });
    assert.deepEqual(await settled(2), { 1: 1500, 2: 1500 });
    await writer?.acknowledges(50);
    const events = await up.kubectl('get', 'events', '-o', 'jsonpath={.items[*].reason}');
    assert.ok(events.split(' ').includes('Drained'), events);
  });

  it('follow a change of weight', async () => {
    const own = {
      apiVersion: 'tonearm.dev/v1alpha1',
      kind: 'ReplicaSet',
      metadata: { name: 'employees-large' },
      spec: {
        clusterName: 'employees',
        replicas: 1,
        weight: 4,
        roles: ['app.roles.storage'],
        volume: { size: '1Gi' },
      },
    };
    const file = path.join(up.folder, 'large.yaml');
    writeFileSync(file, JSON.stringify(own));
    await up.kubectl('apply', '-f', file);
    await up.wait('the large one to have two thirds', async () => {
      const { status } = await up.get<ReplicaSet>('trs/employees-large');
      return status?.bucketCount === 2000;
    });
    await up.kubectl('patch', 'trs/employees-large', '--type=merge', '-p', '{"spec":{"weight":1}}');
    assert.deepEqual(await settled(2), { 1: 1000, 2: 1000 });
  });

  it('have failed no request, and lost no row', async () => {
    assert.ok(writer !== undefined && watch !== undefined);
    await Promise.all([writer.stop(), watch.stop()]);
    assert.deepEqual(watch.faults, []);
    assert.ok(watch.reads > 100, `${watch.reads} reads`);
    assert.deepEqual([...writer.answers.keys()], [201]);
    assert.deepEqual(await writer.stored(), writer.acknowledged.toSorted());
  });

  it('ignore accept-data-loss while they still have their rows', async () => {
    const target = 'trs/employees-large';
    const { status } = await up.get<ReplicaSet>(target);
    await up.kubectl('annotate', target, `tonearm.dev/accept-data-loss=${status?.uuid ?? ''}`);
    await up.wait('it to be taken off', async () => {
      const { metadata } = await up.get<ReplicaSet>(target);
      return metadata.annotations?.['tonearm.dev/accept-data-loss'] === undefined;
    });
    await up.wait('the event', async () =>
      (await up.kubectl('get', 'events')).includes('DataNotLost'),
    );
  });

  it('are removed with their lost rows after accept-data-loss, and their buckets are recreated', async () => {
    const name = 'employees-large';
    const claim = await up.get<Claim>(`pvc/data-${name}-0`);
    await up.stop();
    const volume = path.join(up.folder, 'state', 'volumes', claim.spec.volumeName);
    rmSync(path.join(volume, 'data'), { recursive: true });
    // When `tonearm up` is started without a manifest, it restarts the existing cluster unchanged.
    up.start();
    await up.wait(
      'the loss is told',
      async () => (await reasonOf('Degraded')) === 'InstanceLostData',
    );
    await up.kubectl('delete', `trs/${name}`, '--wait=false');
    await up.wait(
      'the ReplicaSet to be kept',
      async () => (await reasonOf('UpToDate')) === 'BucketsUnknown',
    );
    const { status } = await up.get<ReplicaSet>(`trs/${name}`);
    const accepted = `tonearm.dev/accept-data-loss=${status?.uuid ?? ''}`;
    await up.kubectl('annotate', `trs/${name}`, accepted);
    await up.wait(
      'the ReplicaSet to be deleted',
      async () => !(await up.kubectl('get', 'trs')).includes(name),
    );
    const made = await up.wait('the buckets to be recreated', () =>
      up.tonearm('rebalance', 'remake'),
    );
    assert.match(made, /^Recreated 1000 buckets of default as empty/);
    // The test waits for the new counts, because the operator may not have polled since the buckets were recreated.
    await up.wait('the others to have them', async () =>
      isDeepStrictEqual(await settled(2), { 1: 1500, 2: 1500 }),
    );
  });
});
