/**
 * Runs real etcd servers for integration tests, on free loopback ports and with their data in temporary folders.
 *
 * The binary is the first of: `ETCD_BIN`, `etcd` on the PATH, Debian's package (as root), and `.tools/etcd`.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { accessSync, constants, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { Etcd3 } from 'etcd3';
import { freePorts } from '../../../runtime/src/testing/free-ports.ts';
import { installWithApt } from '../debian-packages.ts';
import { killAtExit } from '../processes.ts';
import { despite, UNREACHABLE, waitUntil } from '../wait-until.ts';

export interface RealEtcd {
  readonly endpoint: string;
  /** Freezes the server, so that it accepts connections but never responds. */
  pause(): void;
  resume(): void;
  /** Discards the history so far. */
  compact(): Promise<void>;
  /** Replaces the server with an empty one at the same address. */
  wipe(): Promise<void>;
  stop(): Promise<void>;
}

export interface EtcdMember {
  readonly endpoint: string;
  pause(): void;
  resume(): void;
  kill(): Promise<void>;
  start(): Promise<void>;
}

export interface EtcdCluster {
  readonly members: readonly EtcdMember[];
  readonly endpoints: readonly string[];
  /** Returns the index of the member that leads, and fails if none does. */
  leader(): Promise<number>;
  /** Enables authentication, with `root` and this password as the only user. */
  enableAuthentication(password: string): Promise<void>;
  stop(): Promise<void>;
}

/** Returns the path of the etcd binary, or undefined if there is none. In CI, a missing binary is an error. */
export function findEtcd(): string | undefined {
  const found = fromEnvironment() ?? onPath() ?? fromDebian() ?? fromTools();
  if (found === undefined && process.env['CI'] === 'true') {
    throw new Error(
      'No etcd was found, and CI demands one: install etcd-server, or set ETCD_BIN to its binary.',
    );
  }
  return found;
}

/** Puts etcd on the PATH, because `tonearm up --etcd` looks only there. Returns false if there is no etcd. */
export function putEtcdOnPath(): boolean {
  const binary = findEtcd();
  if (binary !== undefined && binary !== onPath())
    process.env['PATH'] = `${path.dirname(binary)}${path.delimiter}${process.env['PATH'] ?? ''}`;
  return binary !== undefined;
}

/** With `tls`, the server also listens on that loopback port, with the certificate in that folder. */
export async function startEtcd(
  binary: string,
  tls?: { readonly port: number; readonly dir: string },
): Promise<RealEtcd> {
  const folder = mkdtempSync(path.join(tmpdir(), 'tonearm-etcd-'));
  const [clientPort = 0, peerPort = 0] = await freePorts(2);
  const endpoint = `http://127.0.0.1:${clientPort}`;
  const peer = `http://127.0.0.1:${peerPort}`;
  const urls = tls === undefined ? endpoint : `${endpoint},https://127.0.0.1:${tls.port}`;
  const start = (): Promise<ChildProcess> =>
    startMember(binary, endpoint, [
      ...['--name', 'one', '--data-dir', folder],
      ...(tls === undefined
        ? []
        : [`--cert-file=${tls.dir}/tls.crt`, `--key-file=${tls.dir}/tls.key`]),
      ...['--listen-client-urls', urls, '--advertise-client-urls', endpoint],
      ...['--listen-peer-urls', peer, '--initial-advertise-peer-urls', peer],
      ...['--initial-cluster', `one=${peer}`],
    ]);
  const stop = async (): Promise<void> => {
    await ended(child);
    rmSync(folder, { recursive: true, force: true });
  };
  let child = await start();
  return {
    endpoint,
    pause: () => child.kill('SIGSTOP'),
    resume: () => child.kill('SIGCONT'),
    compact: () => compact(endpoint),
    wipe: async () => {
      await stop();
      child = await start();
    },
    stop,
  };
}

export async function startEtcdCluster(binary: string, size: number): Promise<EtcdCluster> {
  const folder = mkdtempSync(path.join(tmpdir(), 'tonearm-etcd-'));
  const urls: { readonly endpoint: string; readonly peer: string }[] = [];
  for (let index = 0; index < size; index++) {
    const [endpoint = 0, peer = 0] = await freePorts(2);
    urls.push({ endpoint: `http://127.0.0.1:${endpoint}`, peer: `http://127.0.0.1:${peer}` });
  }
  const initial = urls.map(({ peer }, index) => `m${index}=${peer}`).join(',');
  const members = urls.map(({ endpoint, peer }, index) => {
    let child: ChildProcess | undefined;
    return {
      endpoint,
      pause: () => child?.kill('SIGSTOP'),
      resume: () => child?.kill('SIGCONT'),
      kill: async () => {
        if (child !== undefined) await ended(child);
      },
      start: async () => {
        child = await startMember(binary, endpoint, [
          ...['--name', `m${index}`, '--data-dir', path.join(folder, `m${index}`)],
          ...['--listen-client-urls', endpoint, '--advertise-client-urls', endpoint],
          ...['--listen-peer-urls', peer, '--initial-advertise-peer-urls', peer],
          // The lowest bcrypt cost is used, because the default makes every login slow on a busy machine.
          '--bcrypt-cost=4',
          ...['--initial-cluster', initial, '--initial-cluster-token', folder],
          ...['--heartbeat-interval', '50', '--election-timeout', '500'],
          ...['--auth-token-ttl', '1'],
        ]);
      },
    };
  });
  const endpoints = urls.map(({ endpoint }) => endpoint);
  const stop = async (): Promise<void> => {
    await Promise.all(members.map((member) => member.kill()));
    rmSync(folder, { recursive: true, force: true });
  };
  await Promise.all(members.map((member) => member.start())).catch(async (error: unknown) => {
    await stop();
    throw error;
  });
  return {
    members,
    endpoints,
    leader: () => leaderOf(endpoints),
    enableAuthentication: (password) => enableAuthentication(endpoints, password),
    stop,
  };
}

async function leaderOf(endpoints: readonly string[]): Promise<number> {
  for (const [index, endpoint] of endpoints.entries()) {
    const client = new Etcd3({ hosts: [endpoint] });
    try {
      const { header, leader } = await client.maintenance.status();
      if (header.member_id === leader) return index;
    } finally {
      client.close();
    }
  }
  throw new Error('no member of etcd leads');
}

async function enableAuthentication(endpoints: readonly string[], password: string): Promise<void> {
  const client = new Etcd3({ hosts: [...endpoints] });
  try {
    await client.role('root').create();
    const user = await client.user('root').create(password);
    await user.addRole('root');
    await client.auth.authEnable();
  } finally {
    client.close();
  }
}

async function startMember(
  binary: string,
  endpoint: string,
  options: readonly string[],
): Promise<ChildProcess> {
  const child = spawn(binary, ['--log-level', 'error', ...options], {
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  killAtExit(child);
  let log = '';
  child.stderr.on('data', (chunk: Buffer) => {
    log = (log + chunk.toString()).slice(-4000);
  });
  try {
    await answering(endpoint, child);
  } catch (error) {
    await ended(child);
    throw new Error(`etcd did not start:\n${log}`, { cause: error });
  }
  return child;
}

async function compact(endpoint: string): Promise<void> {
  const client = new Etcd3({ hosts: [endpoint] });
  try {
    const { header } = await client.kv.range({ key: Buffer.from('any') });
    await client.kv.compact({ revision: header.revision, physical: true });
  } finally {
    client.close();
  }
}

async function answering(endpoint: string, child: ChildProcess): Promise<void> {
  const isHealthy = async (): Promise<boolean> => {
    if (child.exitCode !== null) throw new Error(`it exited with ${child.exitCode}`);
    return (await fetch(`${endpoint}/health`)).ok;
  };
  await waitUntil('etcd is healthy', despite([UNREACHABLE], isHealthy));
}

async function ended(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const exit = new Promise((resolve) => child.once('exit', resolve));
  child.kill('SIGKILL');
  await exit;
}

function fromEnvironment(): string | undefined {
  const binary = process.env['ETCD_BIN'];
  if (binary === undefined || binary === '') return undefined;
  if (!executable(binary)) throw new Error(`ETCD_BIN names ${binary}, which cannot be executed`);
  return binary;
}

function onPath(): string | undefined {
  const folders = (process.env['PATH'] ?? '').split(path.delimiter);
  return folders.map((folder) => path.join(folder, 'etcd')).find(executable);
}

function fromDebian(): string | undefined {
  installWithApt('etcd-server', 'etcd-client');
  return onPath();
}

function fromTools(): string | undefined {
  const binary = path.resolve(import.meta.dirname, '../../../.tools/etcd');
  return executable(binary) ? binary : undefined;
}

function executable(file: string): boolean {
  try {
    accessSync(file, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
