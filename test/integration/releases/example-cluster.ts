/**
 * The smallest cluster that runs an example: one replica set, whose members all run every role of the example's
 * manifest. It has two members where two releases must meet.
 */
import path from 'node:path';
import { bodyOf } from '../../../runtime/src/testing/admin-request.ts';
import {
  type ClusterLayout,
  firstSections,
} from '../../../runtime/src/testing/cluster/first-config.ts';
import { formCluster } from '../../../runtime/src/testing/cluster/form-cluster.ts';
import { whyUnhealthy } from '../../../runtime/src/testing/cluster/judge-health.ts';
import { numberedSet } from '../../support/clusters/first-config.ts';
import { LaunchedCluster, realProcesses } from '../../support/clusters/launched-cluster.ts';
import { type LocalInstance, NOT_SERVING } from '../../support/clusters/local-instance.ts';
import { despite } from '../../support/wait-until.ts';
import { root } from './release.ts';

interface ExampleOptions {
  /** The root of the release, from `extractRuntime`, or that of `extractPrograms` if `runsRelease` is false. */
  readonly tree: string;
  /** If false, a single instance runs the release's example on the runtime of this tree. */
  readonly runsRelease: boolean;
  readonly example: string;
  readonly roles: readonly string[];
  readonly config: Readonly<Record<string, unknown>>;
}

export class ExampleCluster extends LaunchedCluster<LocalInstance> {
  /** The first one is the leader. */
  readonly instances: LocalInstance[] = [];
  readonly #upgraded = new Set<string>();
  #layout: ClusterLayout | undefined;

  static start(options: ExampleOptions): Promise<ExampleCluster> {
    const cluster = new ExampleCluster(realProcesses);
    return cluster.launch(() => cluster.#bootstrap(options));
  }

  /** Restarts the follower with the example and the runtime of this tree. */
  async upgradeFollower(): Promise<void> {
    const follower = this.instances[1]!;
    await follower.stop();
    this.#upgraded.add(follower.name);
    follower.start();
    await this.#healthy();
  }

  /** Makes the initial follower the leader. */
  async switchOver(): Promise<void> {
    const layout = this.#layout!;
    const replicaSets = layout.replicaSets.map((set) => ({
      ...set,
      members: set.members.toReversed(),
    }));
    const sections = { topology: firstSections({ ...layout, replicaSets })['topology'] };
    bodyOf(await this.instances[0]!.request('PATCH', '/admin/config', { sections }));
    this.instances.reverse();
    await this.#healthy();
  }

  async #healthy(): Promise<void> {
    const isHealthy = async (): Promise<boolean> => {
      const statuses = await Promise.all(this.instances.map((one) => one.status()));
      // The operator stops a rollout at an instance that reports an error.
      const failed = statuses.find(({ state }) => state.endsWith('Error'));
      if (failed !== undefined) throw new Error(`${failed.name} has failed: ${failed.error}`);
      if (whyUnhealthy(new Map([['set', statuses]])) !== undefined) return false;
      const ready = await Promise.all(
        this.instances.map((one) => one.request('GET', '/health/ready')),
      );
      return (
        statuses[0]?.replicaSet?.writable === true && ready.every(({ status }) => status === 200)
      );
    };
    await this.wait('all instances are healthy', despite(NOT_SERVING, isHealthy), 200);
  }

  async #bootstrap({ tree, runsRelease, example, roles, config }: ExampleOptions): Promise<void> {
    const main = `examples/${example}/main.ts`;
    const args = ['runtime/dist/launcher/main.js', main].map((file) => path.join(tree, file));
    const options = {
      application: path.join(runsRelease ? root : tree, main),
      commandOf: (name: string) =>
        runsRelease && !this.#upgraded.has(name) ? { args, environment: {} } : undefined,
    };
    this.instances.push(...(await this.build(example, runsRelease ? 2 : 1, options)));
    this.#layout = await formCluster({
      instances: this.instances,
      timeoutMs: this.patienceMs,
      layout: (membersOf) => ({
        replicaSets: [{ ...numberedSet(1), roles, weight: 1, members: membersOf(this.instances) }],
        failover: { mode: 'disabled' },
        bucketCount: 30,
        config,
      }),
    });
    await this.#healthy();
  }
}
