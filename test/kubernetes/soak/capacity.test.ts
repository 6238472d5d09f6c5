/**
 * Edits the counts and limits of a nearly full cluster under writes. It is the production example with 512Mi storages
 * and an S3 archive. Each test continues with the cluster that the previous one left.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, before, describe, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Backup, Cluster, Condition } from '@tonearm/operator/internal/api';
import { parse } from 'yaml';
import { type S3Server, startS3 } from '../../support/servers/s3.ts';
import { despite, eventually } from '../../support/wait-until.ts';
import { hostAddress } from '../box/layout.ts';
import { withKubernetes } from '../cluster.ts';
import { backupTo, s3Secret } from '../fixtures/backups.ts';
import { BulkRows } from '../fixtures/bulk-rows.ts';
import { writeSome } from '../fixtures/employee-writer.ts';
import { Employees, productionManifest } from '../fixtures/employees.ts';
import { POD_DOWN } from '../fixtures/expected-errors.ts';
import { installOperator, operatorNode } from '../fixtures/operator.ts';
import { pollDuring, watchPods } from '../fixtures/pod-watch.ts';
import { obey } from '../fixtures/recovery.ts';
import { withTraffic } from '../fixtures/traffic.ts';
import { otherVersions } from '../images/build-images.ts';
import { nodeOf } from '../objects.ts';

const kubernetes = withKubernetes();
const { nodes } = kubernetes;
const QUOTA = 'one-more-pod';
/** How long a test watches for something that must not happen. */
const HOLD_MS = 15_000;
const SIZE = /\d ?[MG]iB?\b/;

describe('a nearly full cluster', { skip: nodes === undefined && 'needs our own nodes' }, () => {
  let s3: S3Server;
  let employees: Employees;
  let rows: BulkRows;
  let remove: (() => Promise<void>) | undefined;
  const wanted = { count: 2, memory: '512Mi', image: kubernetes.images.employees };

  /** Applies the manifest with these changes and all earlier ones. */
  async function edit(changes: Partial<typeof wanted>): Promise<void> {
    const { count, memory, image } = Object.assign(wanted, changes);
    const { spec } = parse(readFileSync(productionManifest, 'utf8')) as Cluster;
    const resources = { requests: { cpu: '100m', memory }, limits: { memory } };
    // One scenario scales a single storage, which the manifest's `replicas` would revert.
    const size = { replicas: undefined, initialReplicas: 2 };
    const replicaSets = spec.replicaSets.map((template) =>
      template.name === 'storage' ? { ...template, ...size, count, resources } : template,
    );
    await employees.apply({ backup: backupTo(s3), image, replicaSets });
  }

  before(async () => {
    [s3] = await Promise.all([startS3(hostAddress), installOperator(kubernetes)]);
    const [namespace, removeNamespace] = await kubernetes.makeNamespace('capacity');
    remove = removeNamespace;
    await kubernetes.apply([s3Secret], namespace);
    employees = new Employees(kubernetes, namespace, productionManifest);
    rows = new BulkRows(employees);
    await edit({});
    await employees.settled();
    await employees.condition('WalArchived', 'True');
  });
  after(async () => {
    await employees.close();
    await remove?.();
    await s3[Symbol.asyncDispose]();
  });

  function scenario(title: string, test: () => Promise<void>): void {
    it(title, () =>
      test().catch((error: unknown) => {
        // The runner prints errors only at the end, which a run that is cut short never reaches.
        process.stdout.write(`  ${new Date().toISOString()} ${title}: ${String(error)}\n`);
        throw error;
      }),
    );
  }

  async function conditions(): Promise<readonly Condition[]> {
    return (await employees.cluster())?.status?.conditions ?? [];
  }

  function conditionSaying(words: RegExp): Promise<Condition> {
    const find = async (): Promise<Condition> => {
      const all = await conditions();
      return all.find(({ message }) => words.test(message)) ?? assert.fail(JSON.stringify(all));
    };
    return eventually(`a condition that matches ${String(words)}`, find, 240_000, 500);
  }

  async function bucketCounts(): Promise<readonly number[]> {
    return (await employees.replicaSets())
      .filter(({ metadata }) => metadata.name.includes('-storage-'))
      .map(({ status }) => status?.bucketCount ?? 0);
  }

  /** Waits until the cluster has settled with even shares of the buckets, to within the rebalancer's threshold. */
  async function balanced(): Promise<void> {
    await employees.settled();
    await eventually('even shares of the buckets', async () => {
      const counts = await bucketCounts();
      const isEven = counts.every((count) => Math.abs(count * wanted.count - 3000) <= 60);
      assert.ok(counts.length === wanted.count && isEven, counts.join());
    });
  }

  /** Asserts that no instance is OOM-killed during `work`, and that none crashes, as it does if only its child is. */
  async function withoutKills(work: () => Promise<void>): Promise<void> {
    const findKills = async (): Promise<readonly string[]> =>
      (await employees.instancePods()).flatMap(({ metadata, status }) =>
        (status.containerStatuses ?? []).flatMap(({ state, lastState }) => {
          const isOom = state?.terminated?.reason === 'OOMKilled';
          const end = isOom ? state.terminated : lastState?.terminated;
          return end === undefined || end.exitCode === 0
            ? []
            : `${metadata.name}: ${end.reason} (${end.exitCode}) at ${end.finishedAt}`;
        }),
      );
    const earlier = new Set(await findKills());
    const kills = new Set<string>();
    await pollDuring(work, async () => {
      for (const kill of await findKills()) kills.add(kill);
    });
    assert.deepEqual(
      [...kills].filter((kill) => !earlier.has(kill)),
      [],
    );
  }

  /** Asserts that no instance is killed and no write fails or is lost during `work`. */
  async function safely(title: string, work: () => Promise<void>): Promise<void> {
    await withoutKills(async () => {
      await withTraffic({ kubernetes, employees }, title, work);
    });
  }

  /** Asserts that the cluster becomes `Stalled` with numbers, and stays so. */
  async function staysStalled(reason: string): Promise<void> {
    assert.match((await employees.condition('Stalled', 'True', reason)).message, SIZE);
    await pollDuring(
      () => sleep(HOLD_MS),
      async () => {
        const stalled = (await conditions()).find(({ type }) => type === 'Stalled');
        assert.partialDeepStrictEqual(stalled, { status: 'True', reason });
      },
    );
  }

  scenario('fills two replica sets to 80%', async () => {
    await safely('fill', () => rows.fillTo(0.8, 600));
  });

  scenario(
    'moves no bucket while a quota admits one pod, and scales to three after it',
    async () => {
      const pods = String((await employees.allPods()).length + 1);
      const quota = { apiVersion: 'v1', kind: 'ResourceQuota', metadata: { name: QUOTA } };
      await kubernetes.apply([{ ...quota, spec: { hard: { pods } } }], employees.namespace);
      // The API server enforces a quota only once its controller has written the status.
      await employees.kubectl(
        ...['wait', `resourcequota/${QUOTA}`, `--for=jsonpath={.status.hard.pods}=${pods}`],
      );
      await safely('scale to three', async () => {
        try {
          await edit({ count: 3 });
          await conditionSaying(new RegExp(`exceeded quota: ${QUOTA}`));
          // The single pod has time to start and join, after which it could receive buckets.
          await pollDuring(
            () => sleep(3 * HOLD_MS),
            async () => assert.deepEqual(await bucketCounts(), [1500, 1500, 0]),
          );
        } finally {
          await employees.kubectl('delete', `resourcequota/${QUOTA}`);
        }
        await balanced();
      });
      await rows.audit();
    },
  );

  // Each set has about 140 MiB of rows, after a peak of 210 MiB. These limits give 57 and 147 MiB of `memtx_memory`.
  for (const memory of ['256Mi', '368Mi']) {
    scenario(`replaces no pod when the limit is lowered to ${memory}`, async () => {
      await safely(`limit of ${memory}`, async () => {
        const { replaced } = await watchPods(employees, async () => {
          try {
            await edit({ memory });
            await staysStalled('DataExceedsMemoryLimit');
          } finally {
            await edit({ memory: '512Mi' });
          }
          await employees.settled();
        });
        assert.deepEqual(replaced, []);
      });
    });
  }

  scenario('stores rows of 4 KB in the memory that the scale-out has freed', async () => {
    const first = rows.next;
    await safely('large rows', async () => {
      await rows.fillTo(0.8, 4096).finally(() => rows.delete((number) => number >= first));
    });
  });

  scenario('is backed up', async () => {
    const { namespace } = employees;
    const backup = {
      apiVersion: 'tonearm.dev/v1alpha1',
      kind: 'Backup',
      metadata: { name: 'full' },
    };
    await safely('backup', async () => {
      await kubernetes.apply([{ ...backup, spec: { clusterName: 'employees' } }], namespace);
      const hasEnded = async (): Promise<Backup['status']> => {
        const found = await kubernetes.get<Backup>({ kind: 'tbk', name: 'full', namespace });
        assert.match(found?.status?.phase ?? '', /Completed|Failed/);
        return found?.status;
      };
      const status = await eventually('the backup to end', hasEnded, 240_000, 1000);
      assert.equal(status?.phase, 'Completed', JSON.stringify(status));
    });
  });

  scenario('rolls out a new image', async () => {
    await safely('rolling update', async () => {
      const { replaced, downTogether } = await watchPods(employees, async () => {
        await edit({ image: otherVersions.next });
        await employees.settled();
      });
      assert.equal(replaced.length, 8, replaced.join());
      assert.deepEqual(downTogether, []);
    });
  });

  scenario('keeps accepting writes when its rows do not fit one replica set', async () => {
    await safely('count of 1', async () => {
      await edit({ count: 1 });
      await staysStalled('BucketsDoNotFit');
    });
  });

  scenario(
    'then hibernates, wakes without an alarm, and returns to three replica sets',
    async () => {
      const alarms = new Set<string>();
      const wake = async (): Promise<void> => {
        await employees.patch({ hibernate: null });
        await employees.condition('Ready', 'True');
      };
      await withoutKills(async () => {
        await employees.patch({ hibernate: true });
        await employees.condition('Hibernated', 'True');
        await pollDuring(wake, async () => {
          // The count still does not fit, so a report of that is not a false alarm.
          for (const { type, status, reason, message } of await conditions()) {
            if (type === 'Degraded' && status === 'True' && reason !== 'BucketsDoNotFit')
              alarms.add(`${reason}: ${message}`);
          }
        });
        await edit({ count: 3 });
        await balanced();
      });
      await rows.audit();
      assert.deepEqual([...alarms], []);
    },
  );

  scenario('scales to two after half of its rows are deleted', async () => {
    await safely('delete half', () => rows.delete((number) => number % 2 === 1));
    await safely('scale to two', async () => {
      await edit({ count: 2 });
      await balanced();
    });
    await rows.audit();
  });

  scenario(
    'restores a replica set that loses its only copy while a second member joins',
    async () => {
      const set = 'employees-storage-2';
      const only = { namespace: employees.namespace, pod: `${set}-0` };
      await employees.scale(set, 1);
      await kubernetes.waitUntil(
        'the second member to be gone',
        async () => !(await employees.pods()).includes(`${set}-1`),
      );
      await employees.settled();
      await employees.condition('WalArchived', 'True');
      await employees.scale(set, 2);
      const isMember = async (): Promise<boolean> =>
        (await employees.status(`${set}-1`)).replicaSet !== null;
      await kubernetes.waitUntil('the new member to join', despite(POD_DOWN, isMember));
      // The leader is frozen first, because a deleted pod runs long enough to finish the copy.
      await nodes!.signal(only, 'STOP', () => true);
      await employees.kubectl('delete', `pvc/data-${only.pod}`, `pod/${only.pod}`, '--wait=false');
      await nodes!.signal(only, 'KILL');
      const restore = /(kubectl annotate (?:(?!kubectl).)*restore-from-backup=[\w-]+)/;
      await obey(await conditionSaying(restore), restore);
      await employees.settled();
      await writeSome(kubernetes, employees);
      await rows.audit();
    },
  );

  scenario('names a node that is powered off', async () => {
    // The operator must survive to report the node, and the tests reach Services through n1.
    const spared = ['n1', await operatorNode(kubernetes)];
    const node = (await employees.instancePods()).map(nodeOf).find((one) => !spared.includes(one));
    assert.ok(node !== undefined, 'No other node has an instance.');
    await nodes!.cutPower(node);
    try {
      await conditionSaying(new RegExp(`\\b${node}\\b`));
    } finally {
      await nodes!.start(node);
    }
    await employees.settled();
    await rows.audit();
  });
});
