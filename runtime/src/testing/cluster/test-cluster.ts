/** A cluster of real processes on loopback, for the integration tests of an application. */
import type { InstanceStatus } from '../../contract/instance-status.ts';
import { loadYaml } from '../../contract/parsing/yaml.ts';
import { type Answer, bodyOf, COOKIE, type RequestOptions, sendAsAdmin } from '../admin-request.ts';
import type { ClusterPlan } from './cluster-options.ts';
import { waitFor } from './form-cluster.ts';
import { type InstanceProcess } from './instance-process.ts';
import { whyUnhealthy } from './judge-health.ts';
import type { TestInstance } from './test-instance.ts';

type Sections = Readonly<Record<string, unknown>>;

export type ClusterMember = InstanceProcess & Pick<TestInstance, 'replicaSet' | 'stop' | 'kill'>;

export class TestCluster<Instance extends ClusterMember = TestInstance> implements AsyncDisposable {
  /** All instances, in the order of their replica sets. */
  readonly instances: readonly Instance[];
  readonly password: string = COOKIE;
  readonly #plan: ClusterPlan;
  readonly #cleanUp: () => Promise<void>;

  constructor(plan: ClusterPlan, instances: readonly Instance[], cleanUp: () => Promise<void>) {
    this.#plan = plan;
    this.instances = instances;
    this.#cleanUp = cleanUp;
  }

  /**
   * The first running instance, which `request`, `url` and `addresses` refer to. For it to be a router, put the routers
   * first in the `replicaSets` option of `startCluster`.
   */
  get main(): Instance {
    const instance = this.instances.find(({ isRunning }) => isRunning);
    if (instance === undefined) throw new Error('no instance of the cluster is running');
    return instance;
  }

  get url(): string {
    return this.main.url;
  }

  /** The binary protocol address of `main`. Pass it to `connect` together with `password`. */
  get addresses(): string {
    return this.main.addresses;
  }

  instance(name: string): Instance {
    const instance = this.instances.find((one) => one.name === name);
    if (instance !== undefined) return instance;
    const names = this.instances.map((one) => one.name).join(', ');
    throw new Error(`there is no instance "${name}"; the cluster has ${names}`);
  }

  replicaSet(name: string): readonly Instance[] {
    const members = this.instances.filter(({ replicaSet }) => replicaSet === name);
    if (members.length > 0) return members;
    const names = this.#plan.replicaSets.map((one) => one.name).join(', ');
    throw new Error(`there is no replica set "${name}"; the cluster has ${names}`);
  }

  /** Sends an HTTP request to `main`, authenticated as `admin`, with `body` as JSON. */
  request(
    method: string,
    route: string,
    body?: unknown,
    options?: RequestOptions,
  ): Promise<Answer> {
    return this.main.request(method, route, body, options);
  }

  /** Replaces all of the application's config sections with `config`, which is an object or a YAML string. */
  async uploadConfig(config: Sections | string): Promise<void> {
    const text = typeof config === 'string' ? config : JSON.stringify(config);
    const request = { text, mediaType: 'application/yaml' };
    bodyOf(await sendAsAdmin('PUT', `${this.url}/admin/config`, request));
  }

  /** Changes the given config sections and keeps the others. A value of `null` removes a section. */
  async patchConfig(sections: Sections): Promise<void> {
    bodyOf(await this.request('PATCH', '/admin/config', { sections }));
  }

  async downloadConfig(): Promise<Sections> {
    const text = bodyOf(await this.request('GET', '/admin/config')) as string | undefined;
    return (loadYaml(Buffer.from(text ?? '')) ?? {}) as Sections;
  }

  /** Waits until the replica set has a leader that accepts writes. */
  async leader(replicaSet: string): Promise<Instance> {
    const members = this.replicaSet(replicaSet);
    let name = '';
    await this.#wait(`${replicaSet} has a leader`, async () => {
      const statuses = await statusesOf(members);
      name = statuses.find((status) => status.replicaSet?.writable === true)?.name ?? '';
      return name === '' ? 'no running instance accepts writes' : undefined;
    });
    return this.instance(name);
  }

  /** Kills the replica set's leader with SIGKILL. Resolves with that instance, which can be started again. */
  async killLeader(replicaSet: string): Promise<Instance> {
    const leader = await this.leader(replicaSet);
    await leader.kill();
    return leader;
  }

  /** Waits until every running instance runs its roles, has a leader, and is in sync with it. */
  waitUntilHealthy(): Promise<void> {
    return this.#wait('the cluster is healthy', async () => {
      const sets = this.#plan.replicaSets.map(
        async ({ name }) => [name, await statusesOf(this.replicaSet(name))] as const,
      );
      return whyUnhealthy(new Map(await Promise.all(sets)));
    });
  }

  /** Stops all instances and deletes their data. */
  async stop(): Promise<void> {
    // A killed process writes no coverage data, so instances are stopped gracefully while coverage is measured.
    const isMeasured = process.env['NODE_V8_COVERAGE'] !== undefined;
    await Promise.all(this.instances.map((one) => (isMeasured ? one.stop() : one.kill())));
    await this.#cleanUp();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  #wait(what: string, obstacle: () => Promise<string | undefined>): Promise<void> {
    return waitFor({ instances: this.instances, timeoutMs: this.#plan.timeoutMs }, what, obstacle);
  }
}

function statusesOf(instances: readonly ClusterMember[]): Promise<InstanceStatus[]> {
  return Promise.all(instances.filter(({ isRunning }) => isRunning).map((one) => one.status()));
}
