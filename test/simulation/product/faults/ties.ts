/** Wrong clocks on so many nodes that no time has a majority. */
import { readHead } from '../../../../runtime/src/backup/read-evidence.ts';
import { hasCode } from '../../../../runtime/src/contract/issues/issue-codes.ts';
import { SHORT_TIMEOUT_MS } from '../../../lifecycle/patience.ts';
import { ACCOUNTS, PROBES } from '../../../lifecycle/workload.ts';
import type { Machine } from '../../world/machine/machine.ts';
import { issuesOf, membersOf, missingCopiesOf, setsOf } from '../checks/truth.ts';
import type { Fault, Heal, Run } from '../run.ts';
import { JUMPS_MS } from './clocks.ts';
import { expectThat } from './expectations.ts';
import { rebootAll } from './nodes.ts';
import { type Aim, aimed, isWhole } from './targets.ts';

const AIM: Aim = {
  weight: 1,
  forMs: [4000, 12_000],
  where(_, run) {
    const machines = machinesOf(run);
    return isWhole(run) && machines.length > 1 && machines.every((one) => one.clockErrorMs === 0);
  },
};

function machinesOf(run: Run): readonly Machine[] {
  return [...new Set(membersOf(run).map(({ container }) => container.machine))];
}

/** Makes half of the clocks wrong. Of an odd number, the one that is left over gets a third time. */
function split(machines: readonly Machine[], errorMs: number, run: Run): void {
  const half = Math.floor(machines.length / 2);
  for (const [at, machine] of machines.slice(half).entries()) {
    machine.jumpClock(at < half ? errorMs : 2 * errorMs);
    run.time.trace(`the clock of ${machine.name} is off by ${machine.clockErrorMs} ms`);
  }
}

function isTied(run: Run): boolean {
  const camps = Map.groupBy(machinesOf(run), ({ clockErrorMs }) => clockErrorMs);
  const [most, next] = [...camps.values()].map(({ length }) => length).sort((a, b) => b - a);
  return most === next;
}

/** The tie lasts until it is reported, and mutations made after that are in the archive. */
async function expectWork(run: Run): Promise<void> {
  const { workload } = run.lifecycle;
  const isDue = (): boolean =>
    isTied(run) && setsOf(run).every((set) => missingCopiesOf(set).length === 0);
  await expectThat(run, 'a tie between clocks raises its issue', {
    isDue,
    async isMet() {
      const issues = await Promise.all(membersOf(run).map((member) => issuesOf(run, member)));
      return issues.flat().some((issue) => hasCode(issue, 'clocks-tied'));
    },
  });
  await expectThat(run, 'mutations succeed during a tie', {
    isDue,
    isMet: async () =>
      isWhole(run) && (await workload.writeMany(PROBES, SHORT_TIMEOUT_MS, ACCOUNTS)).length === 0,
  });
  await expectThat(run, 'the archive grows during a tie', { isDue, isMet: watchArchive(run) });
}

/** Returns a test of whether the archive has all rows that are acknowledged now. It compares no times, which are in doubt. */
function watchArchive(run: Run): () => Promise<boolean> {
  const { destination, cluster } = run.lifecycle;
  const ends = setsOf(run)
    .flatMap(({ isStorage, leader }) => (isStorage && leader) || [])
    .map(({ storage }) => [storage.replicaSetUuid, storage.term.acknowledged.sequence] as const);
  return async () => {
    const archive = await destination.open();
    for (const [set, sequence] of ends) {
      const { head } = await readHead(archive, cluster.uuid, set);
      if ((head?.position.sequence ?? 0) < sequence) return false;
    }
    return ends.length > 0;
  };
}

/** Running instances see their clocks jump. After a reboot, none knows which time was right before. */
function tie(name: string, errorMs: number, reboots: boolean): Fault[] {
  return aimed(name, ['leader'], AIM, async (_, run, random): Promise<Heal> => {
    const machines = machinesOf(run)
      .map((machine) => ({ machine, order: random.fraction() }))
      .sort((a, b) => a.order - b.order)
      .map(({ machine }) => machine);
    const boot = reboots ? await rebootAll(run) : undefined;
    split(machines, errorMs, run);
    boot?.();
    return async () => {
      await expectWork(run);
      for (const machine of machines) machine.correctClock();
    };
  });
}

export const tieFaults: readonly Fault[] = (['seconds', 'hour', 'year'] as const).flatMap((size) =>
  Object.entries({ ahead: JUMPS_MS[size], behind: -JUMPS_MS[size] }).flatMap(([way, errorMs]) => [
    ...tie(`clock-tie-${size}-${way}`, errorMs, false),
    ...tie(`reboot-into-clock-tie-${size}-${way}`, errorMs, true),
  ]),
);
