/** Runs a real S3 server, SeaweedFS from conda-forge, behind a proxy that tests can stall or cut. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { homedir, tmpdir } from 'node:os';
import path from 'node:path';
import { freePorts } from '../../../runtime/src/testing/free-ports.ts';
import { isOnPath } from '../is-on-path.ts';
import { endWithTheTest } from '../processes.ts';
import { despite, ignoring, UNREACHABLE, waitUntil } from '../wait-until.ts';
import { S3_DOMAIN } from './s3-network.ts';

export const S3_BUCKET = 'backups';
export const S3_KEYS = { AWS_ACCESS_KEY_ID: 'tester', AWS_SECRET_ACCESS_KEY: 'test-secret' };
/** Every process with an S3 client needs this, so that it never looks for credentials at a cloud's metadata address. */
export const NO_METADATA = { AWS_EC2_METADATA_DISABLED: 'true' };

export interface S3Server extends AsyncDisposable {
  readonly endpoint: string;
  /** Sets the proxy's state: `up` forwards requests, and `down` closes connections. */
  set(state: 'up' | 'down'): void;
}

const PREFIX = path.join(homedir(), '.cache/tonearm/seaweedfs-4');
const WEED = path.join(PREFIX, 'bin/weed');
const INSTALLED = path.join(PREFIX, 'installed');
/** SeaweedFS opens its S3 port before its filer and its volumes are ready. */
const STARTING = /\b(InternalError|ServiceUnavailable|NoSuchBucket)\b/;

/** Returns whether the S3 server is available, after trying to install it. In CI, it throws if not. */
export function hasS3(): boolean {
  if (!existsSync(INSTALLED) && isOnPath('micromamba')) {
    rmSync(PREFIX, { recursive: true, force: true });
    const create = ['create', '--quiet', '--yes', '--prefix', PREFIX, '--channel', 'conda-forge'];
    const { status } = spawnSync('micromamba', [...create, 'seaweedfs=4'], { stdio: 'ignore' });
    if (status === 0) writeFileSync(INSTALLED, '');
  }
  if (existsSync(INSTALLED)) return true;
  if (process.env['CI'] === 'true') throw new Error('CI needs micromamba, to install SeaweedFS.');
  return false;
}

/** Starts the S3 server on loopback, behind a proxy that listens on `host`. */
export async function startS3(host = '127.0.0.1'): Promise<S3Server> {
  Object.assign(process.env, NO_METADATA);
  const folder = mkdtempSync(path.join(tmpdir(), 'tonearm-s3-'));
  const credentials = [
    { accessKey: S3_KEYS.AWS_ACCESS_KEY_ID, secretKey: S3_KEYS.AWS_SECRET_ACCESS_KEY },
  ];
  const identities = [{ name: 'tester', credentials, actions: ['Admin', 'Read', 'Write', 'List'] }];
  writeFileSync(path.join(folder, 's3.json'), JSON.stringify({ identities }));
  const ports = await freePorts(8);
  const listeners = ['s3', 'master', 'volume', 'filer'].flatMap((part, index) => [
    `-${part}.port=${ports[2 * index]}`,
    `-${part}.port.grpc=${ports[2 * index + 1]}`,
  ]);
  const flags = [
    ...['-dir=.', '-ip=127.0.0.1', '-master.peers=none', '-master.telemetry=false'],
    ...['-master.volumeSizeLimitMB=64', '-volume.max=64', '-filer.localSocket=filer.sock'],
    ...['-s3', '-s3.config=s3.json', '-s3.port.iceberg=0', '-s3.localSocket=s3.sock'],
    `-s3.domainName=${S3_DOMAIN}`,
  ];
  const child = spawn(WEED, ['server', ...flags, ...listeners], {
    cwd: folder,
    stdio: 'ignore',
    env: { HOME: folder, ...NO_METADATA },
  });
  const ended = once(child, 'exit');
  endWithTheTest(child);
  const proxy = await startProxy(host, ports[0] ?? 0);
  await createBucket(proxy.endpoint);
  return {
    ...proxy,
    async [Symbol.asyncDispose]() {
      await proxy[Symbol.asyncDispose]();
      child.ref();
      child.kill('SIGKILL');
      await ended;
      rmSync(folder, { recursive: true, force: true });
    },
  };
}

async function createBucket(endpoint: string): Promise<void> {
  const { CreateBucketCommand, PutObjectCommand, S3Client } = await import('@aws-sdk/client-s3');
  const credentials = {
    accessKeyId: S3_KEYS.AWS_ACCESS_KEY_ID,
    secretAccessKey: S3_KEYS.AWS_SECRET_ACCESS_KEY,
  };
  const client = new S3Client({ endpoint, region: 'us-east-1', forcePathStyle: true, credentials });
  const isWritable = async (): Promise<unknown> => {
    await client
      .send(new CreateBucketCommand({ Bucket: S3_BUCKET }))
      .catch(ignoring(/BucketAlready(Exists|OwnedByYou)/));
    return client.send(new PutObjectCommand({ Bucket: S3_BUCKET, Key: 'probe', Body: 'probe' }));
  };
  await waitUntil('the bucket is writable', despite([UNREACHABLE, STARTING], isWritable), 120_000);
  client.destroy();
}

async function startProxy(host: string, port: number): Promise<S3Server> {
  let state: Parameters<S3Server['set']>[0] = 'up';
  const clients = new Set<Socket>();
  const apply = (client: Socket): void => {
    if (state === 'down') client.destroy();
  };
  const server = createServer((client) => {
    const upstream = connect(port, '127.0.0.1');
    clients.add(client);
    client.on('data', (bytes) => upstream.write(bytes));
    upstream.pipe(client);
    upstream.on('error', () => client.destroy());
    client.on('error', () => undefined);
    client.on('close', () => {
      clients.delete(client);
      upstream.destroy();
    });
    apply(client);
  })
    .listen(0, host)
    .unref();
  await once(server, 'listening');
  const set: S3Server['set'] = (next) => {
    state = next;
    clients.forEach(apply);
  };
  return {
    endpoint: `http://${host}:${(server.address() as AddressInfo).port}`,
    set,
    async [Symbol.asyncDispose]() {
      set('down');
      await server[Symbol.asyncDispose]();
    },
  };
}
