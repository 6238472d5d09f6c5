/**
 * Removes ports from the client addresses that proxies report. Azure's Application Gateway, for one, writes `IP:port`
 * into `X-Forwarded-For`. Fastify keeps the port, so each connection would count as another client, and a trusted proxy
 * further along the chain would not be recognized.
 */
import type { onRequestHookHandler } from 'fastify';
import { z } from 'zod';

const HEADER = 'x-forwarded-for';

/** Corrects `request.ip` and `request.ips`. Roles still see the header as it was sent. */
export const dropForwardedPorts: onRequestHookHandler = (request, _reply, done) => {
  const { headers } = request.raw;
  const sent = headers[HEADER];
  if (typeof sent !== 'string' || !sent.includes(':')) return done();
  // Fastify derives both properties from the header on every access.
  headers[HEADER] = sent.replace(/[^,\s]+/g, withoutPort);
  const { ip, ips } = request;
  headers[HEADER] = sent;
  Object.defineProperties(request, {
    ip: { value: ip, configurable: true },
    ips: { value: ips, configurable: true },
  });
  done();
};

/** Without brackets, the last group of an IPv6 address is a port only if the whole is not an address. */
function withoutPort(entry: string): string {
  const bracketed = /^\[(.+)\](?::\d+)?$/.exec(entry)?.[1];
  if (bracketed !== undefined) return bracketed;
  return z.regexes.ipv6.test(entry) ? entry : entry.replace(/:\d+$/, '');
}
