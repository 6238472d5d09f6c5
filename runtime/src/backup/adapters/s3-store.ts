/**
 * Stores backup objects in an S3-compatible bucket. An object is a few MiB, far below the 5 GB limit of a single PUT,
 * so multipart uploads are not used. The client retries throttling, server errors and broken connections with backoff.
 */
import { hash } from 'node:crypto';
import { isIP } from 'node:net';
import {
  DeleteObjectCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  type ListObjectsV2CommandInput,
  NoSuchKey,
  PutObjectCommand,
  S3Client,
  S3ServiceException,
} from '@aws-sdk/client-s3';
import type { BackupCredentials, S3Destination } from '../../contract/recovery/backup.ts';
import { backupFailed, messageOf } from '../core/failure.ts';
import { joinPages, type ListHints, type ObjectStore } from '../object-store.ts';
import { adviceFor } from './s3-advice.ts';
import { IDLE_TIMEOUT_MS, openAgents } from './s3-agents.ts';
import { regionOf, serverOf } from './s3-network.ts';
import { type Connection, S3Route } from './s3-route.ts';

const ATTEMPTS = 5;

export class S3Store implements ObjectStore {
  readonly name: string;
  readonly #route: S3Route<S3Client>;
  readonly #bucket: string;
  readonly #prefix: string;

  /** Without credentials, the SDK finds the pod's identity or reads its environment variables. */
  constructor(
    destination: S3Destination,
    credentials: BackupCredentials | undefined,
    environment: NodeJS.ProcessEnv = process.env,
    onBypass: (warning: string) => void = () => undefined,
  ) {
    const { bucket, path = '', addressing_style: style } = destination;
    const folders = path.split('/').filter((part) => part !== '');
    this.name = `s3://${[bucket, ...folders].join('/')}`;
    this.#bucket = bucket;
    this.#prefix = folders.map((folder) => `${folder}/`).join('');
    if (style === 'virtual') requireVirtualHost(bucket, serverOf(destination, environment));
    this.#route = new S3Route({
      destination,
      environment,
      onBypass,
      connect: (variables) => connect(destination, credentials, variables),
    });
  }

  async put(key: string, bytes: Uint8Array, signal?: AbortSignal): Promise<void> {
    const command = new PutObjectCommand({
      ...this.#object(key),
      Body: bytes,
      ContentMD5: md5Of(bytes),
    });
    await this.#try('written', key, (client) => client.send(command, abortedBy(signal)));
  }

  get(key: string, signal?: AbortSignal): Promise<Uint8Array | undefined> {
    return this.#try('read', key, async (client) => {
      for (let attempt = 1; ; attempt++) {
        const response = await client
          .send(new GetObjectCommand(this.#object(key)), abortedBy(signal))
          .catch((error: unknown) => {
            if (!(error instanceof NoSuchKey)) throw error;
          });
        try {
          return await response?.Body?.transformToByteArray();
        } catch (error) {
          // A failure while reading the body is retried here, because the SDK retries only until the headers arrive.
          if (attempt === ATTEMPTS) throw error;
        }
      }
    });
  }

  async list(prefix: string, signal?: AbortSignal, hints?: ListHints): Promise<readonly string[]> {
    return (await joinPages(this.pages(prefix, signal, hints))).sort();
  }

  async *pages(
    prefix: string,
    signal?: AbortSignal,
    hints: ListHints = {},
  ): AsyncGenerator<readonly string[], void> {
    const input: ListObjectsV2CommandInput = {
      Bucket: this.#bucket,
      Prefix: `${this.#prefix}${prefix}`,
      ...(hints.after !== undefined && { StartAfter: `${this.#prefix}${hints.after}` }),
      ...(hints.isShallow === true && { Delimiter: '/' }),
    };
    do {
      const page = await this.#try('listed', prefix, (client) =>
        client.send(new ListObjectsV2Command(input), abortedBy(signal)),
      );
      const { Contents = [], CommonPrefixes = [] } = page;
      const found = [
        ...Contents.map(({ Key }) => Key),
        ...CommonPrefixes.map(({ Prefix }) => Prefix),
      ];
      // A substring keeps the text of the whole response in memory, so each key is copied.
      yield structuredClone(found.map((key = '') => key.slice(this.#prefix.length))).sort();
      input.ContinuationToken = page.NextContinuationToken;
    } while ((input.ContinuationToken ?? '') !== '');
  }

  async remove(key: string, signal?: AbortSignal): Promise<void> {
    const command = new DeleteObjectCommand(this.#object(key));
    await this.#try('deleted', key, async (client) => {
      try {
        await client.send(command, abortedBy(signal));
      } catch (error) {
        // Amazon responds with 204 if the key is missing, and Google Cloud Storage with 404.
        if (!(error instanceof S3ServiceException)) throw error;
        if (error.name === 'NoSuchKey') return;
        // A 404 without a code may also mean that the bucket is missing, in which case the read fails.
        if (error.name !== 'NotFound' || (await this.get(key, signal)) !== undefined) throw error;
      }
    });
  }

  #object(key: string): { Bucket: string; Key: string } {
    return { Bucket: this.#bucket, Key: `${this.#prefix}${key}` };
  }

  async #try<T>(done: string, key: string, work: (client: S3Client) => Promise<T>): Promise<T> {
    const attempt = await this.#route.send(work);
    if ('value' in attempt) return attempt.value;
    const { error, proxy } = attempt;
    const route = proxy === undefined ? '' : ` through the proxy ${proxy}`;
    const cause = `${messageOf(error)}${adviceFor(error)}`;
    throw backupFailed(`${this.name}/${key} cannot be ${done}${route}: ${cause}`, error);
  }
}

function connect(
  destination: S3Destination,
  credentials: BackupCredentials | undefined,
  environment: NodeJS.ProcessEnv,
): Connection<S3Client> {
  const { endpoint, addressing_style: style } = destination;
  const { proxy, ...agents } = openAgents(destination, credentials, environment);
  const client = new S3Client({
    region: regionOf(destination, environment),
    ...(endpoint === undefined ? { followRegionRedirects: true } : { endpoint }),
    forcePathStyle: style === undefined ? endpoint !== undefined : style === 'path',
    ...(credentials && {
      credentials: {
        accessKeyId: credentials.access_key_id,
        secretAccessKey: credentials.secret_access_key,
        ...(credentials.session_token !== undefined && {
          sessionToken: credentials.session_token,
        }),
      },
    }),
    maxAttempts: ATTEMPTS,
    // The SDK's checksum headers are off, because several compatible servers reject them. Each object contains its
    // own SHA-256 anyway.
    requestChecksumCalculation: 'WHEN_REQUIRED',
    responseChecksumValidation: 'WHEN_REQUIRED',
    // The header `Expect: 100-continue` is not sent, because some proxies reject it. It would not help anyway: with
    // custom agents, the SDK sends the body without waiting for the server's "100 Continue".
    expectContinueHeader: false,
    requestHandler: { connectionTimeout: 5000, socketTimeout: IDLE_TIMEOUT_MS, ...agents },
  });
  return { client, proxy };
}

/**
 * Returns the `Content-MD5` value of an upload. A bucket with Object Lock rejects an upload without a checksum, and MD5
 * is the one that every server supports.
 */
function md5Of(bytes: Uint8Array): string | undefined {
  try {
    return hash('md5', bytes, 'base64');
  } catch {
    // OpenSSL has no MD5 in FIPS mode. The upload is then sent without a checksum, which works for buckets without
    // Object Lock.
    return undefined;
  }
}

/**
 * Throws if the endpoint or the bucket name rules out virtual-hosted addressing (`bucket.host/key`). Without this
 * check, the SDK would silently fall back to path-style addressing (`host/bucket/key`).
 */
function requireVirtualHost(bucket: string, { hostname, protocol }: URL): void {
  if (hostname.startsWith('[') || isIP(hostname) !== 0) {
    throw backupFailed(
      `Virtual-hosted addressing needs an endpoint with a host name, not ${hostname}.`,
    );
  }
  const labels = protocol === 'https:' ? [bucket] : bucket.split('.');
  if (labels.every((label) => /^[a-z0-9][a-z0-9-]{1,61}[a-z0-9]$/.test(label))) return;
  throw backupFailed(
    `Virtual-hosted addressing needs a bucket name of 3 to 63 lowercase letters, digits and hyphens, not "${bucket}".`,
  );
}

function abortedBy(signal: AbortSignal | undefined): { abortSignal?: AbortSignal } {
  return signal === undefined ? {} : { abortSignal: signal };
}
