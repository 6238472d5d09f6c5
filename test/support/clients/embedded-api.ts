/** A client of the Kubernetes API that `tonearm up` serves. It needs no kubectl, and a request starts no process. */

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { get, type IncomingMessage } from 'node:http';
import { createInterface } from 'node:readline';
import { parseArgs } from 'node:util';

const SHORT_NAMES: Readonly<Record<string, string>> = {
  tcl: 'clusters',
  trs: 'replicasets',
  tbk: 'backups',
  tsb: 'scheduledbackups',
  pvc: 'persistentvolumeclaims',
  sts: 'statefulsets',
};
const REQUEST_MS = 60_000;
const WATCH_SECONDS = 14 * 24 * 3600;

interface Manifest {
  readonly kind: string;
  readonly metadata: { readonly name: string };
}

/**
 * A `target` is a path with kubectl's names, such as `pods`, `tcl/shop` or `trs/shop-storage-1/scale`, and may have a
 * query. The error of a rejected request contains the API's reason, such as `NotFound`. Before the API serves, requests
 * fail with `ENOENT` or `ECONNREFUSED`.
 */
export class EmbeddedApi {
  readonly #kubeconfig: string;
  readonly #namespace: string;

  constructor(kubeconfig: string, namespace = 'default') {
    this.#kubeconfig = kubeconfig;
    this.#namespace = namespace;
  }

  in(namespace: string): EmbeddedApi {
    return new EmbeddedApi(this.#kubeconfig, namespace);
  }

  /** Takes the arguments of `kubectl get` for one kind, with the flags `-n` and `-l`. */
  get<T>(...args: readonly string[]): Promise<T> {
    const { positionals, values } = parseArgs({
      args: [...args],
      allowPositionals: true,
      options: {
        namespace: { type: 'string', short: 'n', default: this.#namespace },
        selector: { type: 'string', short: 'l' },
      },
    });
    const { namespace, selector } = values;
    const query = selector === undefined ? '' : `?labelSelector=${encodeURIComponent(selector)}`;
    return this.in(namespace).request('GET', positionals.join('/') + query);
  }

  async list<T>(...args: readonly string[]): Promise<readonly T[]> {
    return (await this.get<{ readonly items: readonly T[] }>(...args)).items;
  }

  /** Yields each object of a kind whenever it is created or changed, from now until the signal aborts. */
  async *changes<T>(kind: string, signal: AbortSignal): AsyncGenerator<T> {
    const { metadata } = await this.get<{ metadata: { resourceVersion: string } }>(kind);
    const query = `watch=true&timeoutSeconds=${WATCH_SECONDS}&resourceVersion=${metadata.resourceVersion}`;
    const request = get(this.#urlOf(`${kind}?${query}`));
    const [input] = (await once(request, 'response')) as [IncomingMessage];
    for await (const line of createInterface({ input, signal })) {
      const { type, object } = JSON.parse(line) as { type: string; object: T };
      if (type === 'ADDED' || type === 'MODIFIED') yield object;
    }
    input.destroy();
    if (!signal.aborted) throw new Error(`The watch of ${kind} has ended early.`);
  }

  /** Sends an array as a JSON patch, and an object as a merge patch. */
  async patch(target: string, patch: object): Promise<void> {
    const type = Array.isArray(patch) ? 'json-patch+json' : 'merge-patch+json';
    await this.request('PATCH', target, patch, type);
  }

  /** Applies a manifest on the server, with the field manager of `tonearm up -f`. */
  async apply(manifest: object): Promise<void> {
    const { kind, metadata } = manifest as Manifest;
    const target = `${kind.toLowerCase()}/${metadata.name}?fieldManager=tonearm-up&force=true`;
    await this.request('PATCH', target, manifest, 'apply-patch+yaml');
  }

  /** Starts the deletion, and does not wait for the object to go. */
  async delete(target: string, options: { gracePeriodSeconds?: number } = {}): Promise<void> {
    await this.request('DELETE', target, options);
  }

  async request<T>(method: string, target: string, body?: object, type = 'json'): Promise<T> {
    const response = await fetch(this.#urlOf(target), {
      method,
      // A connection that was kept open could be one to an earlier run of the command.
      headers: { 'content-type': `application/${type}`, connection: 'close' },
      body: JSON.stringify(body),
      signal: AbortSignal.timeout(REQUEST_MS),
    });
    const text = await response.text();
    if (!response.ok) throw new Error(`${method} ${target} returned ${response.status}: ${text}`);
    return JSON.parse(text) as T;
  }

  #urlOf(target: string): string {
    const server = /server: "?([^"\s]+)/.exec(readFileSync(this.#kubeconfig, 'utf8'))?.[1];
    if (server === undefined) throw new Error(`ENOENT: ${this.#kubeconfig} is not written yet`);
    const [kind = ''] = target.split(/[/?]/);
    const plural = SHORT_NAMES[kind] ?? kind.replace(/s?$/, 's');
    return `${server}/${groupOf(plural)}/namespaces/${this.#namespace}/${plural}${target.slice(kind.length)}`;
  }
}

function groupOf(plural: string): string {
  if (plural === 'statefulsets') return 'apis/apps/v1';
  const isOwn = ['clusters', 'replicasets', 'backups', 'scheduledbackups'].includes(plural);
  return isOwn ? 'apis/tonearm.dev/v1alpha1' : 'api/v1';
}
