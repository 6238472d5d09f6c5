/** Steps that begin and end outages of the backup destination and of etcd. At least one other step runs during each. */
import { setTimeout as sleep } from 'node:timers/promises';
import { FAILING_OVER } from '../expected-errors.ts';
import { LEASE_SECONDS } from '../manifest.ts';
import { onlyIf, type Step } from '../step.ts';

export const destinationDown: Step = {
  name: 'destination-down',
  weight: 9,
  choices: ({ isDestinationDown }) => onlyIf(!isDestinationDown),
  next: () => ({ isDestinationDown: true }),
  run: (world) => world.setDestinationAvailable(false),
};

export const destinationUp: Step = {
  name: 'destination-up',
  weight: 18,
  choices: ({ isDestinationDown, last }) =>
    onlyIf(isDestinationDown && last !== 'destination-down'),
  next: () => ({ isDestinationDown: false }),
  run: (world) => world.setDestinationAvailable(true),
};

/** Freezes etcd, because `tonearm up` would restart one that is killed. */
export const etcdDown: Step = {
  name: 'etcd-down',
  causes: () => [FAILING_OVER],
  weight: 6,
  choices: ({ isEtcdDown }) => onlyIf(!isEtcdDown),
  next: () => ({ isEtcdDown: true }),
  async run({ cluster, random }) {
    cluster.signal('etcd', 'pause');
    // Half of the time, the step waits for the leader leases to expire, so that the next step is tested with both valid
    // and expired leases.
    if (random.chance(0.5)) await sleep(1000 * (LEASE_SECONDS + 2));
  },
};

/** Ends the etcd outage. etcd either resumes and handles the queued requests, or restarts and loses them. */
export const etcdUp: Step = {
  name: 'etcd-up',
  weight: 26,
  choices: ({ isEtcdDown, last }) =>
    onlyIf(isEtcdDown && last !== 'etcd-down', ['resume', 'restart']),
  next: () => ({ isEtcdDown: false }),
  run: ({ cluster }, how) => cluster.signal('etcd', how === 'resume' ? 'resume' : 'kill'),
};
