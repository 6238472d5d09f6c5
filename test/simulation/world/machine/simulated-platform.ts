/**
 * The platform of a simulated instance. Its network part is the real one, because the simulated network replaces Node's
 * sockets. It has no watchdog thread and no console socket, and its memory use is constant.
 */
import { randomBytes, scryptSync } from 'node:crypto';
import path from 'node:path';
import { afterTick } from '../../../../runtime/src/foundation/async/after-tick.ts';
import type { MachineFacts } from '../../../../runtime/src/foundation/machine-facts.ts';
import type { MountedFiles } from '../../../../runtime/src/foundation/mounted-files.ts';
import { systemRandom } from '../../../../runtime/src/foundation/random.ts';
import { nodeNetwork } from '../../../../runtime/src/instance/adapters/node-network.ts';
import type { Platform } from '../../../../runtime/src/instance/platform.ts';
import type { LauncherConnection } from '../../../../runtime/src/launcher/held.ts';
import type { Host } from '../network/network.ts';
import type { VirtualProcess } from '../process.ts';
import type { Etcd } from './etcd.ts';
import { LeaseThread } from './lease-thread.ts';
import { MountedVolume, type VolumeUser } from './mounted-volume.ts';
import type { ObjectStores } from './object-stores.ts';
import type { Volume } from './volume.ts';

/** Returns the present content of a mounted file, such as a key of a Secret. */
export type Files = (absolutePath: string) => string | Uint8Array | undefined;

export interface PlatformOwner extends VolumeUser {
  readonly host: Host;
  readonly volume: Volume;
  readonly files: Files;
  readonly launcher: LauncherConnection;
  startThread(name: string): VirtualProcess;
}

const MIB = 1024 * 1024;
const RESIDENT_BYTES = 64 * MIB;

export function simulatedPlatform(
  { etcd, objectStores }: { readonly etcd: Etcd; readonly objectStores: ObjectStores },
  owner: PlatformOwner,
): Platform {
  const { process, host } = owner;
  return {
    clock: process.clock,
    // These three use Node's globals, which are virtual and seeded during a run.
    defer: afterTick,
    random: systemRandom,
    randomBytes,
    machine: factsOf(owner),
    files: filesOf(owner),
    network: nodeNetwork,
    threads: {
      scrypt: async (password, salt, bytes, cost) => scryptSync(password, salt, bytes, cost),
      openRenewals: (config, _tlsDir, addresses) => ({
        start(target) {
          const thread = owner.startThread('lease');
          const known = addresses?.() ?? {};
          return new LeaseThread(
            process,
            thread,
            etcd.connect(thread, host, config, () => known),
            target,
          );
        },
      }),
      profileCpu: (during) => during().then(() => '{}'),
      startWatchdog: () => undefined,
      takeLastStall: () => undefined,
    },
    openDataDirectory: async () => new MountedVolume(owner.volume, owner),
    openStateProvider: (config, _tlsDir, addresses) =>
      etcd.connect(process, host, config, addresses),
    openStores: () => objectStores.of(process, host),
    listenForOwner: async () => ({ accepted: () => false, close: () => undefined }),
    connectToLauncher: () => owner.launcher,
  };
}

function factsOf({ machine, process: { clock } }: PlatformOwner): MachineFacts {
  const startedMs = clock.monotonicMs();
  return {
    pid: 1,
    nodeVersion: process.versions.node,
    heapLimitBytes: 2048 * MIB,
    bootId: () => machine.bootId,
    // Time passes during a call only in a busy wait, so all of it counts against the call's budget.
    cpuMs: () => clock.monotonicMs() - startedMs,
    residentBytes: () => RESIDENT_BYTES,
    stats: () => ({
      uptimeSeconds: (clock.monotonicMs() - startedMs) / 1000,
      cpuUserSeconds: 0,
      cpuSystemSeconds: 0,
      residentBytes: RESIDENT_BYTES,
      virtualBytes: undefined,
      heapUsedBytes: RESIDENT_BYTES / 2,
      loopBusySeconds: 0,
    }),
    coreWaitMs: () => 0,
    watchEventLoop: () => new DisposableStack(),
  };
}

function filesOf({ files, volume }: PlatformOwner): MountedFiles {
  // The settings read this one file of the working directory before they have decided where that is.
  const find: Files = (file) =>
    path.basename(file) === 'instance.json' ? volume.read('instance.json') : files(file);
  const read = (file: string): Uint8Array => {
    const content = find(file);
    if (content !== undefined) return Buffer.from(content);
    throw Object.assign(new Error(`ENOENT: no such file or directory, open '${file}'`), {
      code: 'ENOENT',
    });
  };
  return {
    read,
    load: async (file) => read(file),
    kindOf: (file) => (find(file) === undefined ? undefined : 'file'),
    list: () => [],
    expandHome: (file) => file,
  };
}
