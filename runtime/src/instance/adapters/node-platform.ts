/** The real world of an instance. */
import { randomBytes, scrypt } from 'node:crypto';
import { NodeStores } from '../../backup/adapters/node-stores.ts';
import { ThreadRenewals } from '../../failover/lease/adapters/thread-renewals.ts';
import { afterTick } from '../../foundation/async/after-tick.ts';
import { systemClock } from '../../foundation/clock.ts';
import { createEventPoller } from '../../foundation/node/node-event-poller.ts';
import { nodeFiles } from '../../foundation/node/node-files.ts';
import { nodeMachine } from '../../foundation/node/node-machine.ts';
import { systemRandom } from '../../foundation/random.ts';
import { connectToLauncher } from '../../launcher/adapters/parent.ts';
import { listenForOwner } from '../../server/adapters/owner-socket.ts';
import { createStateProvider } from '../../state-provider/adapters/create-state-provider.ts';
import { openDataDirectory } from '../../storage/adapters/node-data-directory.ts';
import type { Platform } from '../platform.ts';
import { startWatchdog, takeLastStall } from '../watchdog/adapters/watchdog.ts';
import { nodeNetwork } from './node-network.ts';
import { profileCpu } from './profile-cpu.ts';

export const nodePlatform: Platform = {
  clock: systemClock,
  defer: afterTick,
  createPoller: createEventPoller,
  random: systemRandom,
  randomBytes,
  machine: nodeMachine,
  files: nodeFiles,
  network: nodeNetwork,
  threads: {
    scrypt: (password, salt, bytes, cost) =>
      new Promise((resolve, reject) => {
        scrypt(password, salt, bytes, cost, (error, key) => (error ? reject(error) : resolve(key)));
      }),
    openRenewals: (config, tlsDir, addresses) => new ThreadRenewals(config, tlsDir, addresses),
    profileCpu,
    startWatchdog,
    takeLastStall,
  },
  openDataDirectory,
  openStateProvider: createStateProvider,
  openStores: (warn) => new NodeStores(warn),
  listenForOwner,
  connectToLauncher,
};
