/**
 * Implements `kubectl tonearm ui`. It forwards a port to the Web UI, and logs the browser in without showing the
 * cluster cookie, which is the password of `admin`.
 */

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { adminRequest } from '@tonearm/runtime/internal/contract';
import { CommandError } from '../command-error.ts';
import { loginLinkAt } from '../commands/ui.ts';
import { send } from '../connection/admin-client.ts';
import type { AdminTarget } from '../connection/admin-credentials.ts';
import type { Console } from '../console.ts';
import { openBrowser } from '../terminal/open-browser.ts';
import { findScope } from './find-scope.ts';
import { Kubectl, type KubectlOptions } from './kubectl.ts';
import { reachScope, readAccess } from './reach-pod.ts';

export interface UiOptions extends KubectlOptions {
  readonly port?: number;
  readonly open: boolean;
}

export async function openUi(
  name: string | undefined,
  options: UiOptions,
  console: Console,
): Promise<void> {
  const kubectl = new Kubectl(options);
  const scope = await findScope(kubectl, name);
  const access = await readAccess(kubectl, scope.cluster);
  using reached = await reachScope(kubectl, scope, access, options.port);
  const page = `${reached.target.url}/admin`;
  const link =
    access.cookie === undefined
      ? (await loginLinkAt(reached.target)).url
      : await serveLoginLink(page, await logIn(reached.target, access.cookie));
  const who = access.cookie === undefined ? 'with your session' : 'as admin';
  console.line(`The Web UI is at ${page} until you press Ctrl-C.`);
  console.line(`This link logs you in ${who}, once: ${link}`);
  if (options.open) openBrowser(link);
  // Under `tonearm up` there is no port forward, so nothing else may keep this process running.
  const keepAlive = setInterval(() => undefined, 60_000);
  await reached.ended;
  clearInterval(keepAlive);
  throw new CommandError(
    'the port forward has ended, perhaps because the pod restarted: run this again',
  );
}

/** Returns the `Set-Cookie` headers of a new session, or none if the cluster does not let `admin` log in. */
async function logIn(target: AdminTarget, password: string): Promise<readonly string[]> {
  const { method, path, body } = adminRequest('logIn', { username: 'admin', password });
  const response = await send(target, path, {
    method,
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
  });
  await response.bytes();
  return response.headers['set-cookie'] ?? [];
}

/**
 * Serves a single-use link that sets the session cookies and redirects to the Web UI. The link is on a different local
 * port than the Web UI, but browsers share cookies between all ports of a host.
 */
async function serveLoginLink(page: string, cookies: readonly string[]): Promise<string> {
  const secret = `/${randomBytes(24).toString('base64url')}`;
  let isUsed = false;
  const server = createServer((request, response) => {
    const isValid = request.url === secret && !isUsed;
    isUsed ||= isValid;
    response
      .writeHead(302, {
        location: page,
        'cache-control': 'no-store',
        ...(isValid ? { 'set-cookie': [...cookies] } : {}),
      })
      .end();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}${secret}`;
}
