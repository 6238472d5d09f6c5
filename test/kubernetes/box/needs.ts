/** Checks the requirements for creating a cluster on this machine. As root, it installs missing Debian packages. */
import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { hasBinaries } from './binaries.ts';
import { run } from './processes.ts';

interface Need {
  readonly package: string;
  readonly isMet: () => boolean;
}

const needs: readonly Need[] = [
  { package: 'containerd', isMet: () => onPath('containerd') && onPath('ctr') },
  { package: 'runc', isMet: () => onPath('runc') },
  { package: 'containernetworking-plugins', isMet: () => existsSync('/usr/lib/cni/bridge') },
  { package: 'iptables', isMet: () => onPath('iptables') },
  { package: 'nftables', isMet: () => onPath('nft') },
  { package: 'busybox-static', isMet: () => isStaticBusybox() },
  { package: 'iproute2', isMet: () => onPath('ip') },
  { package: 'openssl', isMet: () => onPath('openssl') },
  { package: 'tcpdump', isMet: () => onPath('tcpdump') },
  { package: 'buildah', isMet: () => onPath('buildah') },
  { package: 'curl', isMet: () => onPath('curl') },
  { package: 'util-linux', isMet: () => ['unshare', 'nsenter', 'setpriv', 'flock'].every(onPath) },
];

/**
 * Installs missing Debian packages. Returns the reason why no cluster can be created here, or undefined if one can.
 * `binaries` is the folder for the Kubernetes programs. If they are already there, micromamba is not required.
 */
export async function missingNeeds(
  binaries: string,
  report: (line: string) => void,
): Promise<string | undefined> {
  if (process.platform !== 'linux') return 'it needs Linux';
  if (process.getuid?.() !== 0) return 'it needs root, for namespaces and cgroups';
  const missing = needs.filter((need) => !need.isMet()).map((need) => need.package);
  if (missing.length > 0) {
    if (!onPath('apt-get')) return `it needs ${missing.join(', ')} (names of Debian's packages)`;
    report(`installing ${missing.join(', ')} …`);
    const failure = await install(missing);
    if (failure !== undefined) return failure;
  }
  if (hasBinaries(binaries) || onPath('micromamba')) return undefined;
  return 'it needs micromamba (https://mamba.readthedocs.io), to install Kubernetes from conda-forge';
}

async function install(packages: readonly string[]): Promise<string | undefined> {
  const options = { env: { DEBIAN_FRONTEND: 'noninteractive' }, deadlineMs: 10 * 60_000 };
  try {
    await run('apt-get', ['update', '-qq'], options);
    // Recommended packages are skipped, because they include services that start automatically.
    await run(
      'apt-get',
      ['install', '-qq', '-o', 'DPkg::Lock::Timeout=300', '--no-install-recommends', ...packages],
      options,
    );
  } catch (error) {
    return `installing ${packages.join(', ')} failed: ${(error as Error).message}`;
  }
  const still = needs.filter((need) => !need.isMet()).map((need) => need.package);
  return still.length === 0
    ? undefined
    : `it needs ${still.join(', ')}, also after installing them`;
}

function onPath(command: string): boolean {
  const folders = (process.env['PATH'] ?? '').split(path.delimiter);
  return folders.some((folder) => existsSync(path.join(folder, command)));
}

/** Returns whether busybox is statically linked. It must be, because the base image has no dynamic loader. */
function isStaticBusybox(): boolean {
  if (!existsSync('/bin/busybox')) return false;
  // Only the start of the file is searched, because a dynamic program names its loader right after the ELF headers. A
  // static program may contain the same string further on.
  return !readFileSync('/bin/busybox').subarray(0, 4096).includes('/ld-');
}
