/** Defines the interfaces between a cluster run and the workloads and checkers of one replica set. */
import type {
  ProviderOutcome,
  ProviderTransaction,
} from '../../../runtime/src/state-provider/state-provider.ts';
import type { Exchange } from '../../../runtime/src/test-doubles/simulated/simulated-peers.ts';
import type { SimulatedStore } from '../../../runtime/src/test-doubles/simulated/simulated-store.ts';
import type { SeededRandom } from '../../../runtime/src/testing/seeded-random.ts';
import type { SimulatedClock } from '../../../runtime/src/testing/simulated-clock.ts';
import type { Machine } from './cluster-machine.ts';
import type { ClusterScript } from './cluster-script.ts';

export interface SimulatedSet {
  readonly replicaSetUuid: string;
  readonly machines: readonly Machine[];
  /** Whether the instances elect their leader with Raft. */
  readonly isRaft: boolean;
  readonly clock: SimulatedClock;
  readonly store: SimulatedStore;
  readonly script: ClusterScript;
  /** Reports a violation, which ends the run. */
  readonly violate: (message: string) => void;
  readonly note: (message: string) => void;
  readonly count: (what: string, times?: number) => void;
  /** Tells every checker that the whole in-sync set is lost, so acknowledged rows may be lost too. */
  readonly allSeatsLost: () => void;
}

/** Identifies a client of the state provider: a process, or the launcher of a dead process. */
export interface ProviderClient {
  readonly uuid: string;
  readonly incarnation: number;
  /** How long the process has known that failover is paused, or 0 if failover is not paused. */
  readonly pausedMs: number;
}

/** Checks invariants of one replica set through optional hooks. */
export interface ClusterChecker {
  /** Called after every event of the run, with the set's machines that are writable at that moment. */
  moment?(writable: readonly Machine[]): void;
  /** Called when an instance becomes writable. */
  leads?(machine: Machine): void;
  /** Called with the appointment records after every change of the store. */
  stored?(entries: ReadonlyMap<string, string>): void;
  /** Called when one machine responds to another. */
  exchanged?(exchange: Exchange): void;
  /** Called when the state provider executes a machine's transaction. */
  transacted?(by: ProviderClient, transaction: ProviderTransaction, outcome: ProviderOutcome): void;
  allSeatsLost?(): void;
  /** Returns a count of completed client operations, which must increase again after the faults. */
  progress?(): number;
  /** Describes what has not yet recovered after the faults, or returns undefined if everything has. */
  whatIsMissing?(): string | undefined;
  end?(): void;
}

/** One kind of client. Each client sends requests until the run ends, using its own random stream. */
export interface Workload {
  readonly checker?: ClusterChecker;
  client(name: string, random: SeededRandom): Promise<void>;
}

/** The storage's timeout for a write. A client waits twice as long. */
export const WRITE_TIMEOUT_MS = 3000;

/** Usually picks a writable machine, and occasionally any machine. */
export function pickTarget({ machines }: SimulatedSet, random: SeededRandom): Machine {
  const writable = machines.filter(({ process }) => process?.storage.isWritable === true);
  const isBlind = writable.length === 0 || random.chance(0.1);
  return random.pick(isBlind ? machines : writable);
}

/** Resolves with the outcome of `work`, or with `unknown` if `work` takes longer than twice the write timeout. */
export async function outcomeOf(clock: SimulatedClock, work: Promise<string>): Promise<string> {
  const ended = new AbortController();
  const silence = clock.sleep(2 * WRITE_TIMEOUT_MS, ended.signal).then(
    () => 'unknown',
    // The sleep is aborted only after `work` has won the race, so this value is unused.
    () => 'unknown',
  );
  const outcome = await Promise.race([work, silence]);
  ended.abort('the answer came first');
  return outcome;
}
