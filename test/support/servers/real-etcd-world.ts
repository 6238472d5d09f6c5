/**
 * Runs the etcd pods of the operator tests' simulated Kubernetes as real processes, with the command line that the
 * operator built. Each pod has its own loopback address in place of its DNS name.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { HttpEtcdAdmin } from '../../../operator/src/adapters/http-etcd-admin.ts';
import type { Cluster } from '../../../operator/src/api/v1alpha1/cluster.ts';
import { observeEtcd } from '../../../operator/src/controller/observe-etcd.ts';
import type { EtcdAction, EtcdStatus } from '../../../operator/src/core/etcd/facts.ts';
import type { ClusterSnapshot } from '../../../operator/src/core/snapshot.ts';
import { EtcdError } from '../../../operator/src/ports/etcd-admin.ts';
import { ETCD, type EtcdPod, EtcdWorld } from '../../../operator/src/testing/etcd-world.ts';
import { killAtExit } from '../processes.ts';

const DOMAIN = `${ETCD}.data.svc`;
const PATIENCE_MS = 90_000;

export class RealEtcdWorld extends EtcdWorld {
  readonly #binary: string;
  readonly #quotaBytes: number;
  readonly #folder = mkdtempSync(path.join(tmpdir(), 'tonearm-etcd-'));
  readonly #network = `127.${randomInt(64, 255)}.${randomInt(255)}.1`;
  readonly #admin = new HttpEtcdAdmin();
  /** The processes by pod UID. */
  readonly #processes = new Map<string, ChildProcess>();
  readonly #pending: EtcdAction[] = [];

  constructor(cluster: Cluster, binary: string, quotaBytes: number) {
    super(cluster);
    this.#binary = binary;
    this.#quotaBytes = quotaBytes;
    this.addressOf = (ordinal) => `${this.#network}${ordinal}`;
  }

  override onEtcd(action: EtcdAction): void {
    this.#pending.push(action);
  }

  override snapshot(): ClusterSnapshot {
    const snapshot = super.snapshot();
    const pods = this.#withQuota(JSON.stringify(snapshot.pods));
    return { ...snapshot, pods: JSON.parse(pods) as ClusterSnapshot['pods'] };
  }

  /**
   * Reconciles until etcd has `size` healthy voting members and the operator has nothing left to do. Returns the
   * reasons of the `Degraded` conditions that were reported in the meantime.
   */
  async runUntilHealthy(size: number, eachRound?: () => Promise<void>): Promise<string[]> {
    const complaints = new Set<string>();
    const deadline = Date.now() + PATIENCE_MS;
    for (;;) {
      await this.#keepProcesses();
      await this.#observe();
      const { trace } = this.reconcile();
      await this.#carryOut();
      await eachRound?.();
      const degraded = this.cluster.status?.conditions?.find(({ type }) => type === 'Degraded');
      if (degraded?.status === 'True') complaints.add(degraded.reason);
      const isQuiet = !trace.some(({ rule, reason }) => /Etcd|Provider/.test(rule + reason));
      const isWhole = this.cluster.status?.etcdMembers?.length === size;
      if (isQuiet && isWhole && this.config !== undefined) return [...complaints];
      assert.ok(Date.now() < deadline, JSON.stringify(trace));
      await delay(200);
    }
  }

  post(ordinal: number, method: string, body: object): Promise<Response> {
    const url = `http://${this.addressOf(ordinal)}:2379/v3/${method}`;
    return fetch(url, { method: 'POST', body: JSON.stringify(body) });
  }

  async version(): Promise<string> {
    const response = await this.post(0, 'maintenance/status', {});
    return ((await response.json()) as { version: string }).version;
  }

  async probeLiveness(ordinal: number): Promise<number> {
    const [container] = this.etcdPods.get(`${ETCD}-${ordinal}`)?.template.spec.containers ?? [];
    const probe = container?.livenessProbe?.httpGet?.path ?? '';
    return (await fetch(`http://${this.addressOf(ordinal)}:2381${probe}`)).status;
  }

  async close(): Promise<void> {
    this.etcdPods.clear();
    await this.#keepProcesses();
    await this.#admin.close();
    rmSync(this.#folder, { recursive: true, force: true });
  }

  async #observe(): Promise<void> {
    const statuses = await observeEtcd(this.#admin, this.cluster, this.snapshot().pods);
    const named = JSON.stringify([...statuses]).replaceAll(
      new RegExp(`${this.#network}(\\d):2380`, 'g'),
      `${ETCD}-$1.${DOMAIN}:2380`,
    );
    this.statuses = new Map(JSON.parse(named) as [string, EtcdStatus][]);
  }

  async #carryOut(): Promise<void> {
    for (const { call, ...deletions } of this.#pending.splice(0)) {
      try {
        if (call?.kind === 'add-learner') {
          await this.#admin.perform({ ...call, peerUrl: this.#resolve(call.peerUrl) });
        } else if (call !== undefined) await this.#admin.perform(call);
        this.deleteObjects(deletions);
      } catch (error) {
        // As in the operator, the next round retries after an etcd error.
        if (!(error instanceof EtcdError)) throw error;
      }
    }
  }

  async #keepProcesses(): Promise<void> {
    const pods = [...this.etcdPods.values()];
    for (const [uid, child] of this.#processes) {
      if (pods.some((pod) => pod.uid === uid)) continue;
      const exit = once(child, 'exit');
      child.kill('SIGKILL');
      await exit;
    }
    for (const pod of pods) {
      if (this.#processes.has(pod.uid)) continue;
      // A pod that has exited is restarted only with a chance of one in four per round. This simulates the kubelet's
      // back-off, so the operator gets to see the container as terminated.
      if (pod.exitCode === undefined || randomInt(4) === 0) this.#start(pod);
    }
  }

  #start(pod: EtcdPod): void {
    const flags = (pod.template.spec.containers[0]?.command ?? []).slice(1).map((flag) =>
      this.#withQuota(this.#resolve(flag.replace('$(POD_NAME)', pod.name)))
        .replace(/0\.0\.0\.0|\[::\]/, this.addressOf(pod.ordinal))
        .replace('/var/lib/etcd', path.join(this.#folder, pod.volumeUid)),
    );
    const child = spawn(this.#binary, flags, { stdio: 'ignore' });
    killAtExit(child);
    pod.exitCode = undefined;
    this.#processes.set(pod.uid, child);
    child.once('exit', (code) => {
      this.#processes.delete(pod.uid);
      pod.crashes += 1;
      pod.exitCode = code ?? 137;
    });
  }

  #resolve(text: string): string {
    return text.replaceAll(new RegExp(`${ETCD}-(\\d)\\.${DOMAIN}`, 'g'), `${this.#network}$1`);
  }

  #withQuota(text: string): string {
    return text.replaceAll(/(?<=quota-backend-bytes=)\d+/g, String(this.#quotaBytes));
  }
}
