/**
 * Runs the lifecycle test's cluster with `tonearm up` and a real etcd. The test reaches the cluster through the
 * Kubernetes API, the admin API and the client library.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import type { Cluster } from '@tonearm/operator/api';
import { type Client, connect } from '@tonearm/runtime/client';
import { TonearmUp } from '../support/tonearm-up.ts';
import { API_VERSION, CLUSTER, ROUTER_POD } from './manifest.ts';
import { eventually } from './patience.ts';

export type Condition = NonNullable<NonNullable<Cluster['status']>['conditions']>[number];

export interface AdminResponse {
  readonly status: number;
  readonly body: unknown;
}

const APPLICATION = path.join(import.meta.dirname, 'fixtures');
/** The timeout for requests that may go to a replica set without a leader. */
export const SHORT_TIMEOUT_MS = 3000;
const REQUEST_MS = 60_000;
const CORE_RESOURCES = /^(pods|secrets|persistentvolumeclaims|events)\b/;

export class RunningCluster {
  readonly up = new TonearmUp();
  readonly #application: string;
  #cookie = '';
  #uuid = '';
  #isRunning = false;
  #connection: { readonly port: number; readonly client: Promise<Client> } | undefined;

  /** `application` is the folder of the application that the cluster runs. */
  constructor(application = APPLICATION) {
    this.#application = application;
  }

  /** The address of the router's binary port. */
  get address(): string {
    return `127.0.0.1:${this.#routerPort('iproto')}`;
  }

  get uuid(): string {
    return this.#uuid;
  }

  /** Whether `tonearm up` has begun to serve, and has not been stopped since. */
  get isRunning(): boolean {
    return this.#isRunning;
  }

  get state(): string {
    return path.join(this.up.folder, 'state');
  }

  /** Starts `tonearm up`. Resolves with true once the cluster serves requests, or with false if the command exits. */
  async start(manifest: object, ...flags: readonly string[]): Promise<boolean> {
    writeFileSync(path.join(this.up.folder, 'cluster.yaml'), JSON.stringify(manifest));
    this.up.start('--etcd', '--app', this.#application, ...flags);
    await eventually('"tonearm up" to serve', () => {
      assert.ok(this.up.hasExited || /-router +http:/.test(this.up.output), this.up.output);
    });
    if (this.up.hasExited) return false;
    const secret = await this.get<{ data: { cookie: string } }>(`secrets/${CLUSTER}-cookie`);
    this.#cookie = atob(secret.data.cookie);
    this.#uuid = (await this.resource()).status?.uuid ?? '';
    this.#isRunning = true;
    return true;
  }

  async stop(): Promise<void> {
    this.#isRunning = false;
    await this.#disconnect();
    await this.up.stop();
  }

  /** Sends a request to the Kubernetes API. `resource` is a path such as `pods` or `replicasets/shop-storage-1`. */
  async kubernetes<T>(method: string, resource: string, body?: object, type = 'json'): Promise<T> {
    const server = /server: "?([^"\s]+)/.exec(this.#read('kubeconfig'))?.[1] ?? '';
    const group = CORE_RESOURCES.test(resource) ? 'api/v1' : `apis/${API_VERSION}`;
    const response = await fetch(`${server}/${group}/namespaces/default/${resource}`, {
      method,
      headers: { 'content-type': `application/${type}` },
      body: JSON.stringify(body),
      signal: AbortSignal.timeout(REQUEST_MS),
    });
    const text = await response.text();
    assert.ok(response.ok, `${method} ${resource}: ${text}`);
    return JSON.parse(text) as T;
  }

  get<T>(resource: string): Promise<T> {
    return this.kubernetes('GET', resource);
  }

  async list<T>(plural: string): Promise<readonly T[]> {
    return (await this.get<{ items: readonly T[] }>(plural)).items;
  }

  async patch(resource: string, body: object): Promise<void> {
    await this.kubernetes('PATCH', resource, body, 'merge-patch+json');
  }

  async apply(manifest: object): Promise<void> {
    const resource = `clusters/${CLUSTER}?fieldManager=tonearm-up&force=true`;
    await this.kubernetes('PATCH', resource, manifest, 'apply-patch+yaml');
  }

  resource(): Promise<Cluster> {
    return this.get(`clusters/${CLUSTER}`);
  }

  /** Returns a condition of the Cluster, or undefined until the operator has reported it for the current spec. */
  async condition(type: string): Promise<Condition | undefined> {
    return conditionOf(await this.resource(), type);
  }

  async adminResponse(method: string, url: string, body?: object): Promise<AdminResponse> {
    const type = url === '/admin/schema' ? 'application/yaml' : 'application/json';
    const response = await fetch(`http://127.0.0.1:${this.#routerPort('http')}${url}`, {
      method,
      headers: { authorization: `Basic ${btoa(`admin:${this.#cookie}`)}`, 'content-type': type },
      body: JSON.stringify(body),
      signal: AbortSignal.timeout(REQUEST_MS),
    });
    return { status: response.status, body: await response.json() };
  }

  async admin(method: string, url: string, body?: object): Promise<unknown> {
    const response = await this.adminResponse(method, url, body);
    assert.ok(response.status < 300, `${method} ${url}: ${JSON.stringify(response.body)}`);
    return response.body;
  }

  /**
   * Returns a client connected to the router. It is reused across router restarts, unless the router's port changes.
   */
  client(): Promise<Client> {
    const port = this.#routerPort('iproto');
    if (this.#connection?.port === port) return this.#connection.client;
    void this.#disconnect();
    const client = connect({ addresses: `127.0.0.1:${port}`, password: this.#cookie });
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
    const records = JSON.parse(this.#read('node/processes.json')) as readonly { pid: number }[];
    const found = records.find(({ pid }) =>
      name === 'etcd'
        ? readProcess(pid, 'comm').trim() === 'etcd'
        : readProcess(pid, 'environ').split('\0').includes(`TONEARM_INSTANCE_NAME=${name}`),
    );
    assert.ok(found !== undefined, `${name} has no process.`);
    return found.pid;
  }

  async #disconnect(): Promise<void> {
    const connection = this.#connection;
    this.#connection = undefined;
    await connection?.client.then((client) => client.close()).catch(() => undefined);
  }

  #routerPort(name: string): number {
    const ports = JSON.parse(this.#read('node/ports.json')) as Record<string, number>;
    const port = ports[`default/${ROUTER_POD}/${name}`];
    assert.ok(port !== undefined, `${ROUTER_POD} has no port.`);
    return port;
  }

  #read(file: string): string {
    return readFileSync(path.join(this.state, file), 'utf8');
  }
}

export function conditionOf({ metadata, status }: Cluster, wanted: string): Condition | undefined {
  return status?.conditions?.find(
    ({ type, observedGeneration }) => type === wanted && observedGeneration === metadata.generation,
  );
}

export function describeCondition(condition: Condition | undefined): string {
  if (condition === undefined) return 'The condition is not reported for this generation.';
  return `${condition.type} is ${condition.status} (${condition.reason}): ${condition.message}`;
}

function readProcess(pid: number, file: string): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, 'utf8');
  } catch {
    // The process has just ended.
    return '';
  }
}
