/** Adds what a test needs to use the cluster `shop` under `tonearm up`: its conditions, its admin API and a client. */
import assert from 'node:assert/strict';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import type { Cluster } from '@tonearm/operator/api';
import { type Client, connect } from '@tonearm/runtime/client';
import type { InstanceStatus } from '@tonearm/runtime/contract';
import { environmentOf, processesIn } from '../support/processes.ts';
import { TonearmUp } from '../support/tonearm-up.ts';
import { despite, ignoring } from '../support/wait-until.ts';
import { FAILING_OVER, POD_DOWN } from './expected-errors.ts';
import { CLUSTER, ROUTER_POD } from './manifest.ts';
import { SETTLE_MS, untilPasses } from './patience.ts';

export type Condition = NonNullable<NonNullable<Cluster['status']>['conditions']>[number];

export interface AdminResponse {
  readonly status: number;
  readonly body: unknown;
}

interface Options {
  /** The folder of the application that the cluster runs. */
  readonly application?: string;
  readonly provider?: 'etcd' | 'stateboard';
  /** The default timeout of the client's calls. */
  readonly timeoutMs?: number;
}

const APPLICATION = path.join(import.meta.dirname, 'fixtures');
/** The timeout for requests that may go to a replica set without a leader. */
export const SHORT_TIMEOUT_MS = 3000;
const PROCESSES = 'node/processes.json';
const REQUEST_MS = 60_000;

export class RunningCluster extends TonearmUp {
  protected override patienceMs = SETTLE_MS;
  readonly #flags: readonly string[];
  readonly #timeoutMs: number | undefined;
  #cookie = '';
  #uuid = '';
  #isRunning = false;
  #connection: { readonly port: number; readonly client: Promise<Client> } | undefined;

  constructor({ application = APPLICATION, provider = 'etcd', timeoutMs }: Options = {}) {
    super();
    this.#flags = [`--${provider}`, '--app', application];
    this.#timeoutMs = timeoutMs;
  }

  /** The address of the router's binary port. */
  get routerAddress(): string {
    return `127.0.0.1:${this.#port('iproto')}`;
  }

  /** A `fetch` for the browser client, which sends a path to the router wherever that listens now. */
  readonly fetchFromRouter = async (url: unknown, request?: RequestInit): Promise<Response> =>
    fetch(`http://127.0.0.1:${this.#port('http')}${String(url)}`, request);

  get uuid(): string {
    return this.#uuid;
  }

  /** Whether `tonearm up` has begun to serve, and has not been stopped since. */
  get isRunning(): boolean {
    return this.#isRunning;
  }

  async serve(manifest: object, ...flags: readonly string[]): Promise<void> {
    assert.ok(await this.tryToServe(manifest, ...flags), this.output);
  }

  /** Starts `tonearm up`. Resolves with true once the cluster serves requests, or with false if the command exits. */
  async tryToServe(manifest: object, ...flags: readonly string[]): Promise<boolean> {
    writeFileSync(path.join(this.folder, 'cluster.yaml'), JSON.stringify(manifest));
    this.start(...this.#flags, ...flags);
    await this.wait('the router', () => this.hasExited || /-router +http:/.test(this.output));
    if (this.hasExited) return false;
    const secret = await this.get<{ data: { cookie: string } }>(`secrets/${CLUSTER}-cookie`);
    this.#cookie = atob(secret.data.cookie);
    this.#uuid = (await this.resource()).status?.uuid ?? '';
    this.#isRunning = true;
    return true;
  }

  override async stop(signal?: NodeJS.Signals): Promise<number | null> {
    this.#isRunning = false;
    await this.#disconnect();
    return super.stop(signal);
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    this.#isRunning = false;
    await this.#disconnect();
    this.remove();
  }

  resource(): Promise<Cluster> {
    return this.get(`clusters/${CLUSTER}`);
  }

  /** Returns a condition of the Cluster, or undefined until the operator has reported it for the current spec. */
  async condition(type: string): Promise<Condition | undefined> {
    return conditionOf(await this.resource(), type);
  }

  /** Waits until all conditions have the given status and, if one is given, the reason, as in `True Serving`. */
  async awaitConditions(wanted: Readonly<Record<string, string>>): Promise<void> {
    await untilPasses(JSON.stringify(wanted), () => this.requireConditions(wanted));
  }

  async requireConditions(wanted: Readonly<Record<string, string>>): Promise<void> {
    const resource = await this.resource();
    for (const [type, state] of Object.entries(wanted)) {
      const found = conditionOf(resource, type);
      const isMet = [found?.status, `${found?.status} ${found?.reason}`].includes(state);
      assert.ok(isMet, `${type}: ${describeCondition(found)}`);
    }
  }

  adminResponse(method: string, url: string, body?: object): Promise<AdminResponse> {
    return this.#request(ROUTER_POD, method, url, body);
  }

  /** Returns the body of the response. A rejection is not a failed assertion, so a wait retries it only if it is named. */
  async admin(method: string, url: string, body?: object): Promise<unknown> {
    const response = await this.adminResponse(method, url, body);
    if (response.status >= 300)
      throw new Error(`${method} ${url}: ${JSON.stringify(response.body)}`);
    return response.body;
  }

  /**
   * Returns a client connected to the router. It is reused across router restarts, unless the router's port changes.
   */
  client(): Promise<Client> {
    const port = this.#port('iproto');
    if (this.#connection?.port === port) return this.#connection.client;
    void this.#disconnect();
    const client = connect({
      addresses: `127.0.0.1:${port}`,
      password: this.#cookie,
      timeoutMs: this.#timeoutMs,
    });
    client.catch(() => {
      if (this.#connection?.client === client) this.#connection = undefined;
    });
    this.#connection = { port, client };
    return client;
  }

  /**
   * Returns the PID of the process that `tonearm up` started for the pod `name`, or for etcd if `name` is `etcd`. The
   * PID is also the ID of that process's group.
   */
  pidOf(name: string): number {
    const found = this.pids().find((pid) =>
      name === 'etcd'
        ? processesIn(path.join(this.state, 'etcd/data')).includes(pid)
        : environmentOf(pid)['TONEARM_INSTANCE_NAME'] === name,
    );
    if (found === undefined) throw new Error(`${name} has no process.`);
    return found;
  }

  /** Returns the PIDs of the processes that `tonearm up` has started. */
  pids(): readonly number[] {
    if (!existsSync(path.join(this.state, PROCESSES))) return [];
    return (JSON.parse(this.#read(PROCESSES)) as readonly { pid: number }[]).map(({ pid }) => pid);
  }

  /** Returns the name and PID of each pod. */
  async processes(): Promise<ReadonlyMap<string, number>> {
    const pods = await this.api.list<{ metadata: { name: string } }>('pods');
    return new Map(pods.map(({ metadata: { name } }) => [name, this.pidOf(name)]));
  }

  /** Asks each pod for its status. */
  async statuses(): Promise<readonly InstanceStatus[]> {
    const statuses = [...(await this.processes()).keys()].map(async (pod) => {
      const { status, body } = await this.#request(pod, 'GET', '/admin/status?extended=true');
      assert.equal(status, 200, JSON.stringify(body));
      return body as InstanceStatus;
    });
    return Promise.all(statuses);
  }

  /** Waits for the pod's snapshot in progress, and takes another if anything was written since that one began. */
  async takeSnapshot(pod: string): Promise<void> {
    const { status, body } = await this.#request(pod, 'POST', '/admin/snapshot', {});
    assert.equal(status, 200, JSON.stringify(body));
  }

  /** Returns the folder of the pod's data volume. */
  async volumeOf(pod: string): Promise<string> {
    const { spec } = await this.get<{ spec: { volumeName: string } }>(`pvc/data-${pod}`);
    return path.join(this.state, 'volumes', spec.volumeName);
  }

  /** Waits until the pod has another process than `pid`. */
  async awaitRestart(pod: string, pid: number): Promise<void> {
    await this.wait(
      `${pod} to restart`,
      despite([POD_DOWN], () => this.pidOf(pod) !== pid),
    );
  }

  async #request(pod: string, method: string, url: string, body?: object): Promise<AdminResponse> {
    const type = url === '/admin/schema' ? 'application/yaml' : 'application/json';
    const response = await fetch(`http://127.0.0.1:${this.#port('http', pod)}${url}`, {
      method,
      headers: { authorization: `Basic ${btoa(`admin:${this.#cookie}`)}`, 'content-type': type },
      body: JSON.stringify(body),
      signal: AbortSignal.timeout(REQUEST_MS),
    });
    return { status: response.status, body: await response.json() };
  }

  async #disconnect(): Promise<void> {
    const connection = this.#connection;
    this.#connection = undefined;
    const client = await connection?.client.catch(ignoring(FAILING_OVER));
    await client?.close();
  }

  #port(name: string, pod = ROUTER_POD): number {
    const ports = JSON.parse(this.#read('node/ports.json')) as Record<string, number>;
    const port = ports[`default/${pod}/${name}`];
    if (port === undefined) throw new Error(`${pod} has no port.`);
    return port;
  }

  #read(file: string): string {
    return readFileSync(path.join(this.state, file), 'utf8');
  }
}

function conditionOf({ metadata, status }: Cluster, wanted: string): Condition | undefined {
  return status?.conditions?.find(
    ({ type, observedGeneration }) => type === wanted && observedGeneration === metadata.generation,
  );
}

export function describeCondition(condition: Condition | undefined): string {
  if (condition === undefined) return 'The condition is not reported for this generation.';
  return `${condition.type} is ${condition.status} (${condition.reason}): ${condition.message}`;
}
