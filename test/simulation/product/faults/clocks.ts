/** Faults of a node's wall clock, which end when NTP corrects it in one step. Monotonic clocks stay right. */
import type { Machine } from '../../world/machine/machine.ts';
import type { Fault } from '../run.ts';
import { aimed, LASTING } from './targets.ts';

const JUMPS_MS: Readonly<Record<string, number>> = {
  slightly: 400,
  seconds: 8000,
  hour: 3_600_000,
  year: 365 * 86_400_000,
};

/** The node of a leader also has followers and routers, so the other roles need no faults of their own. */
function wrongClock(name: string, set: (machine: Machine) => void): Fault[] {
  return aimed(
    name,
    ['leader'],
    { weight: 1, forMs: LASTING, where: ({ node }) => node.machine.clockErrorMs === 0 },
    ({ node: { machine } }) => {
      set(machine);
      return () => machine.correctClock();
    },
  );
}

export const clockFaults: readonly Fault[] = [
  ...Object.entries(JUMPS_MS).flatMap(([size, ms]) => [
    ...wrongClock(`clock-${size}-ahead`, (machine) => machine.jumpClock(ms)),
    ...wrongClock(`clock-${size}-behind`, (machine) => machine.jumpClock(-ms)),
  ]),
  ...wrongClock('clock-drifts-ahead', (machine) => machine.driftClock(10)),
  ...wrongClock('clock-drifts-behind', (machine) => machine.driftClock(-10)),
];
