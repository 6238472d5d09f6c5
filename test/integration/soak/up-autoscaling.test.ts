/**
 * Tests autoscaling with real instances under a small memory limit. Storage replica sets are added automatically. Once
 * their number reaches the maximum, they must fill up safely.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { after, describe, it } from 'node:test';
import type { Cluster, ReplicaSet } from '@tonearm/operator/api';
import { needsKubectl, TonearmUp } from '../../support/tonearm-up.ts';

const example = path.resolve(import.meta.dirname, '../../../examples/employees');
/** A name so long that each row takes 10 KiB. The memory limit leaves only 32 MiB for rows, so storages fill fast. */
const NAME = 'n'.repeat(10_000);
const WRITERS = 10;

describe('a storage template with autoscaling', needsKubectl, () => {
  const up = new TonearmUp();
  let router = '';
  let written = 0;
  after(async () => {
    await up.stop();
    up.remove();
  });

  async function insert(): Promise<{ readonly status: number; readonly text: string }> {
    const row = {
      employee_id: `e${written++}`,
      name: NAME,
      department: 'd',
      position: 'p',
      salary: 1,
    };
    const headers = { 'content-type': 'application/json' };
    const response = await fetch(`${router}/employee`, {
      method: 'POST',
      headers,
      body: JSON.stringify(row),
    });
    return { status: response.status, text: await response.text() };
  }

  const insertSome = (): ReturnType<typeof insert>[] => Array.from({ length: WRITERS }, insert);

  async function reasonOf(type: string): Promise<string | undefined> {
    const { status } = await up.get<Cluster>('tcl/employees');
    return status?.conditions?.find((condition) => condition.type === type)?.reason;
  }

  async function buckets(): Promise<string> {
    const { items } = await up.get<{ readonly items: readonly ReplicaSet[] }>('trs');
    const storages = items.filter(({ metadata }) => metadata.name.includes('-storage-'));
    return storages.map(({ status }) => status?.bucketCount).join();
  }

  it('adds one replica set above the threshold, which then relieves the first', async () => {
    const manifest = path.join(up.folder, 'cluster.yaml');
    const storage = `count: 1
      initialReplicas: 1
      resources: { limits: { memory: 192Mi } }
      autoscaling: { maxCount: 2, memoryThresholdPercent: 40 }`;
    const text = readFileSync(path.join(example, 'cluster.yaml'), 'utf8');
    writeFileSync(
      manifest,
      text.replace(/count: 2\s+initialReplicas: 2/, storage).replace('3000', '100'),
    );
    up.start('-f', manifest, '--app', example);
    router = await up.address('employees-router');
    while (written < 1800) {
      for (const { status, text: body } of await Promise.all(insertSome()))
        assert.equal(status, 201, body);
    }
    await up.wait('two storages share the buckets', async () => (await buckets()) === '50,50');
    await up.wait('nothing is under way', async () => (await reasonOf('UpToDate')) === 'Realised');
    await up.wait(
      'both are below the threshold',
      async () => (await reasonOf('Degraded')) === 'Healthy',
    );
  });

  it('reports the maximum, rejects writes when memory is full, and still reads', async () => {
    let refusal: string | undefined;
    while (refusal === undefined && written < 8000) {
      refusal = (await Promise.all(insertSome())).find(({ status }) => status !== 201)?.text;
    }
    assert.match(refusal ?? '', /MEMORY_FULL/);
    assert.equal((await fetch(`${router}/employee/e0`)).status, 200);
    await up.wait(
      'the maximum is reported',
      async () => (await reasonOf('Degraded')) === 'AutoscalingLimitReached',
    );
    assert.equal(await buckets(), '50,50');
  });
});
