/** Faults of volumes: those that pass, and damage that stays. */
import type { SeededRandom } from '@tonearm/runtime/testing';
import type { Volume } from '../../world/machine/volume.ts';
import { HISTORY_FILES, setsOf } from '../checks/truth.ts';
import type { Fault, Heal, Run } from '../run.ts';
import {
  ALL_ROLES,
  aimed,
  BRIEF,
  comesTrue,
  hasFailover,
  hasSpareCopy,
  healsItself,
  isStateful,
  LASTING,
  mayLoseProcess,
  STORAGES,
  type Target,
} from './targets.ts';

const PASSING: Readonly<Record<string, (volume: Volume) => unknown>> = {
  'fill-*-disk': (volume) => volume.fill(),
  'fail-*-writes': ({ faults }) => Object.assign(faults, { failWrites: true }),
  'fail-*-syncs': ({ faults }) => Object.assign(faults, { failSyncs: true }),
  'fail-*-reads': ({ faults }) => Object.assign(faults, { failReads: true }),
  'busy-*-disk': ({ faults }) => Object.assign(faults, { slowMs: 10 }),
  'slow-*-disk': ({ faults }) => Object.assign(faults, { slowMs: 300, blocksWrites: true }),
  'hang-*-syncs': (volume) => volume.hang('syncs'),
  'hang-*-disk': (volume) => {
    volume.faults.blocksWrites = true;
    volume.hang();
  },
};

/** Every file of a volume belongs to the first kind that matches it. */
const FILES: Readonly<Record<string, RegExp>> = {
  wal: /^log\//,
  snapshot: /^snapshot\/.*\.snap$/,
  config: /^config\//,
  identity: /^instance\.json$/,
  promises: /^promised\.json$/,
  history: HISTORY_FILES,
  'other-file': /^(?!snapshot\/)/,
};

/** Damages a volume, and returns what it did, or undefined if there was nothing to damage. */
type Harm = (volume: Volume, random: SeededRandom) => object | undefined;

function inFile(kind: string, harm: 'flipBit' | 'makeUnreadable'): Harm {
  return (volume, random) => {
    const kindOf = (path: string) => Object.keys(FILES).find((one) => FILES[one]?.test(path));
    const files = volume.files().filter(({ path, bytes }) => bytes > 0 && kindOf(path) === kind);
    // Without an older snapshot or the whole WAL to fall back on, this would be the fault for all snapshots.
    const hasWholeWal = volume.files().some(({ path }) => /^log\/0*1\.xlog$/.test(path));
    const least = kind === 'snapshot' && !hasWholeWal ? 2 : 1;
    return files.length < least ? undefined : volume[harm](random, random.pick(files).path);
  };
}

const HARMS: Readonly<Record<string, Harm>> = {
  ...Object.fromEntries(
    Object.keys(FILES).map((kind) => [`flip-*-${kind}`, inFile(kind, 'flipBit')]),
  ),
  'flip-*-all-snapshots': (volume, random) => {
    const files = volume.files().filter(({ path }) => path.endsWith('.snap'));
    return files.map(({ path }) => volume.flipBit(random, path)).at(-1);
  },
  'empty-*-small-files': (volume) => {
    const paths = volume
      .files()
      .map(({ path }) => path)
      .filter((path) => /^(config\/|[^/]+\.json$)/.test(path));
    // A spare that an earlier fault has damaged would leave no copy.
    if (volume.damage().length > 0) return undefined;
    for (const path of paths) volume.write(path, new Uint8Array());
    return paths;
  },
  'remove-*-configs': (volume) => {
    const paths = ['config', 'config.backup', 'config.history'];
    for (const path of paths) volume.remove(path);
    return paths;
  },
  'flip-*-disk-row': (volume, random) => volume.flipRowBit(random),
  'bad-sector-in-*-wal': inFile('wal', 'makeUnreadable'),
  'bad-sector-in-*-snapshot': inFile('snapshot', 'makeUnreadable'),
};

const OF_ROUTERS_TOO = /config|identity|small-files/;

const destructive = { weight: 1, forMs: BRIEF, suits: hasFailover, where: mayLoseProcess };

function damaging(name: string, harm: Harm, isAtRest: boolean): Fault[] {
  return aimed(
    name,
    OF_ROUTERS_TOO.test(name) ? ALL_ROLES : STORAGES,
    { ...destructive, weight: 0.5 },
    ({ container }, { time }, random) => {
      const damage = harm(container.volume, random);
      if (damage === undefined) return undefined;
      time.trace(`the damage is ${JSON.stringify(damage)}`);
      if (isAtRest) container.kill();
      return healsItself;
    },
  );
}

/** Restarts the instance on a copy of its volume that is a few seconds old. */
async function rewind(target: Target, run: Run): Promise<Heal | undefined> {
  const { container } = target;
  const copy = container.volume.copy();
  await run.time.root.clock.sleep(3000);
  const set = setsOf(run).find(({ name }) => name === target.set.name);
  if (set === undefined || !container.isRunning || !hasSpareCopy({ ...target, set }, run))
    return undefined;
  container.kill();
  container.volume.restore(copy);
  return healsItself;
}

/** The followers are down while the leader acknowledges more writes, and stay down after it has returned without its data. */
async function loseLastInSync({ set, container, storage }: Target, run: Run): Promise<Heal> {
  const followers = set.members.filter(({ pod }) => pod !== container.name);
  const holds = followers.map(({ pod }) => run.kube.hold(pod));
  const end = Math.max(...followers.map((one) => one.storage.position.sequence));
  for (const follower of followers) follower.container.kill();
  if (await comesTrue(run, () => storage.term.acknowledged.sequence > end + 10)) {
    await run.time.root.clock.sleep(1000);
    container.kill();
    container.volume.lose();
  }
  return () => {
    for (const release of holds) release();
  };
}

export const diskFaults: readonly Fault[] = [
  ...Object.entries(PASSING).flatMap(([name, begin]) =>
    aimed(name, STORAGES, { weight: 1.5, forMs: LASTING }, ({ container: { volume } }) => {
      begin(volume);
      return () => volume.heal();
    }),
  ),
  ...Object.entries(HARMS).flatMap(([name, harm]) => [
    ...damaging(name, harm, false),
    ...damaging(`${name}-at-rest`, harm, true),
  ]),
  ...aimed('lose-*-volume', STORAGES, { ...destructive, weight: 2 }, ({ container }) => {
    container.kill();
    container.volume.lose();
    return healsItself;
  }),
  ...aimed(
    'lose-last-in-sync-volume',
    ['leader'],
    { ...destructive, forMs: [8000, 25_000], suits: (one) => isStateful(one) && one.replicas > 1 },
    loseLastInSync,
  ),
  ...aimed('rewind-*-volume', STORAGES, destructive, rewind),
  ...aimed(
    'rewind-*-volume-while-alone',
    ['leader'],
    { ...destructive, forMs: [8000, 15_000] },
    async (target, run) => {
      if ((await rewind(target, run)) === undefined) return undefined;
      const others = target.set.members.filter(({ pod }) => pod !== target.pod);
      for (const { container } of others) container.pause();
      return () => {
        for (const { container } of others) container.resume();
      };
    },
  ),
];
