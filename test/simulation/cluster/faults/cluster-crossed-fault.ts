/**
 * Reproduces figure 8 of the Raft paper with three instances:
 *
 * 1. Leader A has rows that no other instance has.
 * 2. B starts a new term, and is cut off.
 * 3. A returns, replicates its rows to C, and is then cut off itself.
 * 4. B lacks those rows, but its WAL ends in a later term than C's. B can therefore win an election with C's vote.
 */
import { comparePositions } from '../../../../runtime/src/replication/core/in-sync-entries.ts';
import { endOf, logOf } from '../cluster-logs.ts';
import type { Machine } from '../cluster-machine.ts';
import type { FaultMoment, FaultWorld } from './cluster-fault-kinds.ts';

/** The poll interval is short, so that a new leader is cut off before any follower receives a row of its term. */
const POLL_MS = 1;
const LIMIT_MS = 6000;

export function crossTerms(world: FaultWorld, { forMs }: FaultMoment): void {
  const set = world.machines;
  const first = set.find(({ isWritable }) => isWritable);
  if (set.length !== 3 || first === undefined || set.some(({ isRunning }) => !isRunning)) return;
  const term = endOf(logOf(first.disk)).term;
  const until = untilMs(world, LIMIT_MS);
  cutOff(world, first);
  until(
    () => set.find(({ disk }) => endOf(logOf(disk)).term > term),
    (second) => {
      const last = endOf(logOf(first.disk));
      const third = set.find((machine) => machine !== first && machine !== second);
      cutOff(world, second);
      until(
        () => (third && comparePositions(endOf(logOf(third.disk)), last) >= 0 ? third : undefined),
        () => cutOff(world, first),
      );
    },
  );
  world.after(LIMIT_MS + forMs, () => world.network.healCuts());
}

/** Heals all earlier cuts, and isolates this machine from the others. */
function cutOff({ network, machines }: FaultWorld, machine: Machine): void {
  network.healCuts();
  for (const other of machines) if (other !== machine) network.cut(machine.uuid, other.uuid);
}

type Until = (find: () => Machine | undefined, happen: (found: Machine) => void) => void;

function untilMs({ after }: FaultWorld, limitMs: number): Until {
  let leftMs = limitMs;
  const until: Until = (find, happen) => {
    const found = find();
    leftMs -= POLL_MS;
    if (found !== undefined) happen(found);
    else if (leftMs > 0) after(POLL_MS, () => until(find, happen));
  };
  return until;
}
