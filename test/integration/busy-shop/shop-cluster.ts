/** Runs the shop under `tonearm up --etcd`, and applies faults and changes to it. */
import assert from 'node:assert/strict';
import { readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import type { ReplicaSet } from '@tonearm/operator/api';
import {
  backupOverviewSchema,
  jobsOverviewSchema,
  type StreamsOverview,
  streamsOverviewSchema,
} from '@tonearm/runtime/contract';
import {
  API_VERSION,
  BUCKETS,
  CLUSTER,
  LEASE_SECONDS,
  storageName,
} from '../../lifecycle/manifest.ts';
import { eventually, SETTLE_MS } from '../../lifecycle/patience.ts';
import { describeCondition, RunningCluster } from '../../lifecycle/running-cluster.ts';

const APPLICATION = path.resolve(import.meta.dirname, '../fixtures/busy-shop');

export class ShopCluster extends RunningCluster {
  readonly #ledgerUrl: string;
  readonly #backups = path.join(this.up.folder, 'backups');
  #sets: number;
  #imageTag = 1;

  constructor(ledgerUrl: string, sets: number) {
    super(APPLICATION);
    this.#ledgerUrl = ledgerUrl;
    this.#sets = sets;
  }

  /** With `from`, this cluster is a restore of another one to a time. */
  async open(from?: { readonly original: ShopCluster; readonly time: string }): Promise<void> {
    const flags = from ? ['--restore', from.original.#backups, '--restore-time', from.time] : [];
    assert.ok(await this.start(this.#manifest(), ...flags), this.up.output);
    await this.#settle();
  }

  async scale(sets: number): Promise<void> {
    this.#sets = sets;
    await this.apply(this.#manifest());
    await this.#settle();
  }

  async rollOut(): Promise<void> {
    this.#imageTag += 1;
    await this.apply(this.#manifest());
    await this.#settle();
  }

  /** Kills the leader of a replica set together with its launcher, so that nothing releases its lease. */
  async killLeader(set: number): Promise<void> {
    const leader = await this.#leaderOf(set);
    const pid = this.pidOf(leader);
    process.kill(-pid, 'SIGKILL');
    await eventually(`${leader} to restart`, () => assert.notEqual(this.pidOf(leader), pid));
    await this.#settle();
  }

  /** Freezes the leader of a replica set until another instance leads. The old leader then continues where it was. */
  async freezeLeader(set: number): Promise<void> {
    const leader = await this.#leaderOf(set);
    const pid = this.pidOf(leader);
    process.kill(-pid, 'SIGSTOP');
    try {
      await eventually(`a successor of ${leader}`, async () =>
        assert.notEqual(await this.#leaderOf(set), leader),
      );
    } finally {
      process.kill(-pid, 'SIGCONT');
    }
    await this.#settle();
  }

  async archivedUpTo(time: string): Promise<void> {
    await eventually(`the archive to reach ${time}`, async () => {
      const { recoverable } = backupOverviewSchema.parse(await this.admin('GET', '/admin/backups'));
      const isListed = recoverable.some(({ from, to }) => from <= time && time <= to);
      assert.ok(isListed, JSON.stringify(recoverable));
    });
  }

  /**
   * Returns the number of stored jobs in all states, of one name or of all. The replica sets are not counted at the same
   * instant, and can both miss a job that is enqueueing another. So a count of zero is read twice.
   */
  async jobCount(name?: string): Promise<number> {
    const count = async (): Promise<number> => {
      const { jobs } = jobsOverviewSchema.parse(await this.admin('GET', '/admin/jobs'));
      const wanted = jobs.filter((job) => job.name === (name ?? job.name));
      return wanted.flatMap(({ counts }) => Object.values(counts)).reduce((sum, n) => sum + n, 0);
    };
    return (await count()) || count();
  }

  async stream(name: string): Promise<StreamsOverview['streams'][number]> {
    const { streams } = streamsOverviewSchema.parse(await this.admin('GET', '/admin/streams'));
    const found = streams.find((one) => one.name === name);
    assert.ok(found !== undefined, `There is no stream ${name}.`);
    return found;
  }

  /** Returns the rows that `tonearm export` writes for a space. */
  async exported(space: string): Promise<readonly Record<string, unknown>[]> {
    const file = path.join(this.up.folder, `${space}.jsonl`);
    rmSync(file, { force: true });
    await this.up.tonearm('export', space, file);
    const lines = readFileSync(file, 'utf8').split('\n').filter(Boolean);
    return lines.map((line) => JSON.parse(line) as Record<string, unknown>);
  }

  async #leaderOf(set: number): Promise<string> {
    const { status } = await this.get<ReplicaSet>(`replicasets/${storageName(set)}`);
    assert.ok(status?.leader, `${storageName(set)} has no leader.`);
    return status.leader;
  }

  async #settle(): Promise<void> {
    const isSettled = async (): Promise<void> => {
      const wanted = { Ready: 'True', UpToDate: 'True', Degraded: 'False' };
      for (const [type, status] of Object.entries(wanted)) {
        const condition = await this.condition(type);
        assert.ok(condition?.status === status, describeCondition(condition));
      }
      const storages = (await this.list<ReplicaSet>('replicasets'))
        .filter(({ metadata }) => metadata.name.includes('-storage-'))
        .map(({ status }) => [status?.readyReplicas, status?.bucketCount]);
      assert.deepEqual(storages, Array(this.#sets).fill([2, BUCKETS / this.#sets]));
    };
    await eventually('the cluster to settle', isSettled, this.#sets * SETTLE_MS);
  }

  #manifest(): object {
    const storage = {
      name: 'storage',
      count: this.#sets,
      initialReplicas: 2,
      roles: ['app.roles.shop', 'app.roles.mirror', 'books'],
      volume: { size: '1Gi' },
    };
    const router = { initialReplicas: 1, roles: ['failover-coordinator', 'crud-router'] };
    return {
      apiVersion: API_VERSION,
      kind: 'Cluster',
      metadata: { name: CLUSTER },
      spec: {
        image: `localhost/shop:${this.#imageTag}`,
        env: [{ name: 'LEDGER_URL', value: this.#ledgerUrl }],
        bucketCount: BUCKETS,
        failover: {
          failoverTimeoutSeconds: LEASE_SECONDS,
          fencing: { mode: 'Lease', ttlSeconds: LEASE_SECONDS },
        },
        config: { 'app.roles.shop': { prices: { tea: 450 } } },
        backup: { destination: { directory: this.#backups }, archiveIntervalSeconds: 1 },
        replicaSets: [{ name: 'router', ...router }, storage],
      },
    };
  }
}
