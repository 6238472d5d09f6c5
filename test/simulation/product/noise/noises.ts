/** What a busy machine does to a cluster without harming it. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { SeededRandom } from '@tonearm/runtime/testing';
import type { Run } from '../run.ts';

export interface NoisyRun extends Pick<Run, 'time' | 'world' | 'kube' | 'settings' | 'lifecycle'> {
  readonly random: SeededRandom;
  readonly leaseMs: number;
  phase: 'first start' | 'restart' | 'calm';
}

/** A lease is renewed three times per TTL, so a frozen process may have only two thirds of it left. */
const LEASE_LEFT = 0.6;
/** The operator loses one or two polls in this time. */
const CUT_MS = 4500;
const START_MS = [2000, 10_000, 18_000];
/** This outlasts the shortest alerts. It is rare, because it doubles the cost of a seed. */
const LONG_START = { ms: 80_000, chance: 0.04 };

export const noises: Readonly<Record<string, (run: NoisyRun, pod: string) => Promise<void>>> = {
  async stall({ kube, random, leaseMs }, pod) {
    const forMs = leaseMs * (0.5 + 0.45 * random.fraction());
    kube.processOf(pod)?.stall(forMs);
    await sleep(forMs);
  },
  freeze: ({ kube, leaseMs }, pod) => freeze([kube.processOf(pod)], LEASE_LEFT * leaseMs),
  'freeze of everything': ({ kube, world, leaseMs }) =>
    freeze([...world.instances, kube.operator.process], LEASE_LEFT * leaseMs),
  'lost polls': (run, pod) => losePolls(run, [pod]),
  'all polls lost': (run) =>
    losePolls(
      run,
      [...run.world.instances].map(({ name }) => name),
    ),
  async 'operator restart'({ kube, leaseMs }, pod) {
    kube.operator.kill();
    kube.operator.start();
    await freeze([kube.processOf(pod)], LEASE_LEFT * leaseMs);
  },
  async 'slow etcd'({ world, leaseMs }) {
    await sleep(leaseMs / 4).then(world.network.cut(world.etcd.host, '*'));
  },
  async 'slow restart, unless it leads'(run, pod) {
    const isFollower = run.kube.processOf(pod)?.instance?.replicaSet?.storage.isWritable === false;
    if (!isFollower) return;
    run.phase = 'restart';
    if (run.kube.evict(pod)) await sleep(delayStart(run, pod) + 5000);
    await awaitCalm(run);
  },
};

async function freeze(
  processes: readonly ({ pause(): void; resume(): void } | undefined)[],
  forMs: number,
): Promise<void> {
  for (const process of processes) process?.pause();
  await sleep(forMs);
  for (const process of processes) process?.resume();
}

async function losePolls({ kube, world }: NoisyRun, pods: readonly string[]): Promise<void> {
  const heals = pods.map((pod) => world.network.cut(kube.operator.host, pod));
  await sleep(CUT_MS);
  for (const heal of heals) heal();
}

/** Keeps the pod's container from starting, as an image pull does, and returns for how long. */
export function delayStart({ kube, random, time }: NoisyRun, pod: string): number {
  const forMs = random.chance(LONG_START.chance) ? LONG_START.ms : random.pick(START_MS);
  time.trace(`${pod} cannot start for ${forMs / 1000} s`);
  setTimeout(kube.hold(pod), forMs);
  return forMs;
}

export async function awaitCalm(run: NoisyRun): Promise<void> {
  const { cluster } = run.lifecycle;
  await cluster.wait(
    'a calm cluster',
    async () => {
      const {
        conditions = [],
        instances,
        readyInstances,
      } = (await cluster.resource()).status ?? {};
      const reasons = conditions.map(({ reason }) => reason);
      return (
        instances === readyInstances &&
        ['Serving', 'Realised', 'Healthy', 'Archiving'].every((one) => reasons.includes(one))
      );
    },
    500,
  );
  run.phase = 'calm';
}
