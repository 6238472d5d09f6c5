/**
 * Sends requests to the API server over connections that stay open. Tests poll it, and each start of kubectl costs
 * 0.1 s of CPU time.
 */
import { readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { Agent, request as send } from 'node:https';
import { text } from 'node:stream/consumers';
import type { Json } from '../../contract/kubernetes-connection.ts';
import { apiServer, type Layout, pkiFile } from './layout.ts';

export interface Api {
  request(method: string, path: string, body?: object): Promise<{ code: number; body: Json }>;
  /** Returns the object or list, or undefined if it does not exist. */
  read(path: string): Promise<unknown>;
}

export function connectAsAdmin(layout: Layout): Api {
  const file = (name: string): string => readFileSync(pkiFile(layout, name), 'utf8');
  const tls = { ca: file('ca.crt'), cert: file('admin.crt'), key: file('admin.key') };
  // An idle connection is closed here first, so that no request is sent while the server closes it.
  const agent = new Agent({ ...tls, keepAlive: true, timeout: 10_000 });
  const headers = { accept: 'application/json', 'content-type': 'application/json' };
  const request: Api['request'] = async (method, path, body) => {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      send(`${apiServer}${path}`, { method, headers, agent }, resolve)
        .on('error', reject)
        .end(JSON.stringify(body));
    });
    const content = await text(response);
    const parsed = content.startsWith('{') ? (JSON.parse(content) as Json) : { text: content };
    return { code: response.statusCode ?? 0, body: parsed };
  };
  return {
    request,
    read: async (path) => {
      const { code, body } = await request('GET', path);
      if (code === 404) return undefined;
      if (code !== 200) throw new Error(`GET ${path}: ${JSON.stringify(body)}`);
      return body;
    },
  };
}

const core = '/api/v1';
const collections: Readonly<Record<string, readonly [string, string]>> = {
  pod: [core, 'pods'],
  pvc: [core, 'persistentvolumeclaims'],
  secret: [core, 'secrets'],
  tbk: ['/apis/tonearm.dev/v1alpha1', 'backups'],
  tcl: ['/apis/tonearm.dev/v1alpha1', 'clusters'],
  trs: ['/apis/tonearm.dev/v1alpha1', 'replicasets'],
};

/** Returns the API path of the collection of `kind`, or undefined if `kind` is not one of those in `collections`. */
export function collectionPath(kind: string, namespace: string): string | undefined {
  const [group, plural] = collections[kind] ?? [];
  return group === undefined ? undefined : `${group}/namespaces/${namespace}/${plural}`;
}
