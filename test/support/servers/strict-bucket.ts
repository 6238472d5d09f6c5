/**
 * Serves the fake S3 bucket `backups` on loopback, with the strictest rules of several real servers. An upload needs the
 * checksum of Object Lock. Deleting a missing key is an error, as in Google Cloud Storage. Requests to `S3_DOMAIN` must
 * name the bucket in the host name, not in the path. Keys must start with `shop/`.
 */
import { hash } from 'node:crypto';
import { createServer, type IncomingMessage } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { type Listening, listenOnLoopback, S3_DOMAIN } from './s3-network.ts';

interface Contents {
  readonly objects: Map<string, Buffer>;
  /** The keys that cannot be deleted. */
  readonly held: Set<string>;
  isDown: boolean;
}

type Answer = readonly [status: number, body: Buffer | string];

export async function startStrictBucket(): Promise<Contents & Listening> {
  const contents: Contents = { objects: new Map(), held: new Set(), isDown: false };
  const server = createServer((request, response) => {
    buffer(request).then(
      (sent) => {
        if (contents.isDown) return response.destroy();
        const [status, body] = answer(contents, request, sent);
        const isBare =
          request.method === 'DELETE' && request.url?.includes('without-code') === true;
        return response.writeHead(status).end(isBare ? '' : body);
      },
      () => response.destroy(),
    );
  });
  return Object.assign(contents, await listenOnLoopback(server));
}

function answer(contents: Contents, request: IncomingMessage, body: Buffer): Answer {
  const { hostname, pathname, searchParams } = new URL(
    `http://${request.headers.host}${request.url}`,
  );
  if (hostname === S3_DOMAIN) return error(403, 'SecondLevelDomainForbidden');
  const name = hostname === `backups.${S3_DOMAIN}` ? `/backups${pathname}` : pathname;
  if (name === '/backups/') return list(contents, searchParams.get('prefix') ?? '');
  if (!name.startsWith('/backups/shop/')) return error(404, 'NoSuchBucket');
  const key = name.slice('/backups/'.length);
  if (request.method !== 'PUT') return readOrDelete(contents, request, key);
  if (request.headers['content-md5'] !== hash('md5', body, 'base64'))
    return error(400, 'InvalidRequest');
  contents.objects.set(key, body);
  return [200, ''];
}

function readOrDelete(
  { objects, held }: Contents,
  { method }: IncomingMessage,
  key: string,
): Answer {
  const stored = objects.get(key);
  if (stored === undefined) return error(404, 'NoSuchKey');
  if (method === 'GET') return [200, stored];
  if (held.has(key)) return error(403, 'AccessDenied');
  objects.delete(key);
  return [204, ''];
}

function list({ objects }: Contents, prefix: string): Answer {
  const entries = [...objects.keys()]
    .filter((key) => key.startsWith(prefix))
    .map((key) => `<Contents><Key>${key}</Key></Contents>`);
  return [200, `<ListBucketResult>${entries.join('')}</ListBucketResult>`];
}

function error(status: number, code: string): Answer {
  return [status, `<Error><Code>${code}</Code><Message>${code}</Message></Error>`];
}
