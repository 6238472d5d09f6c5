/** Creates single-use links that log a browser in to the Web UI, as `admin` or with the session of `tonearm login`. */
import { adminRequest } from '@tonearm/runtime/internal/contract';
import { callAdmin } from '../connection/admin-client.ts';
import { type AdminTarget, findTarget, type TargetOptions } from '../connection/admin-target.ts';
import type { Console } from '../console.ts';

export interface UiOptions extends TargetOptions {
  readonly output?: 'table' | 'json';
}

export async function printLoginLink(options: UiOptions, console: Console): Promise<void> {
  const link = await loginLink(options);
  console.line(options.output === 'json' ? JSON.stringify(link, null, 2) : link.url);
}

/** Prints a Web UI login link during `tonearm up`. It never throws, because the cluster works without the link. */
export async function announceWebUi(
  options: TargetOptions & { readonly cluster: string },
  console: Console,
): Promise<void> {
  const link = await loginLink(options).catch(() => undefined);
  console.line(
    link === undefined
      ? `Run "tonearm ui" for a link to the Web UI of ${options.cluster}.`
      : `Web UI of ${options.cluster} (logs you in once; "tonearm ui" prints another link):\n  ${link.url}`,
  );
}

async function loginLink(options: TargetOptions): Promise<{ url: string; expiresAt: string }> {
  return loginLinkAt(await findTarget(options, process.env));
}

export async function loginLinkAt(
  target: AdminTarget,
): Promise<{ url: string; expiresAt: string }> {
  const { session } = target;
  const url = await browserUrlOf(target);
  if (session !== undefined) {
    const request = adminRequest('createSsoLoginCode', { ticket: await session.ticket() });
    const { code, expiresAt } = await callAdmin(target, request);
    return { url: `${url}/admin#/login?sso=${code}`, expiresAt };
  }
  const { code, expiresAt } = await callAdmin(target, adminRequest('createLoginCode'));
  // The login code is in the URL fragment, which a browser does not send, so it stays out of access logs.
  return { url: `${url}/admin#/login?code=${code}`, expiresAt };
}

/** A browser cannot open the Unix socket of an instance that `tonearm start` runs. */
async function browserUrlOf(target: AdminTarget): Promise<string> {
  if (!target.url.startsWith('unix:')) return target.url;
  const { httpUri, tls } = await callAdmin(target, adminRequest('getStatus', { extended: true }));
  return `${tls === undefined ? 'http' : 'https'}://${httpUri}`;
}
