/** Generates the script of one simulated backup run from a seed: its settings, and when each fault and event occurs. */
import type { Json } from '../../../runtime/src/contract/json.ts';
import type { NetworkFaults } from '../../../runtime/src/test-doubles/simulated/simulated-peers.ts';
import type { ClusterFocus } from '../cluster/cluster-focuses.ts';
import { type FaultEvent, stream } from '../cluster/cluster-script.ts';
import { instanceUuid } from '../cluster/cluster-topology.ts';
import { planFaults, planNetwork } from '../cluster/faults/cluster-faults.ts';
import { OUTAGES, type Outage } from '../world/machine/simulated-destination.ts';

export interface BackupScript {
  /** The number of instances in each replica set. The last set is added during the run. */
  readonly sets: readonly number[];
  /** The content of the config section `tonearm.backup`. */
  readonly settings: Readonly<Record<string, Json>>;
  readonly skewMs: number;
  readonly network: NetworkFaults;
  readonly faults: readonly FaultEvent[];
  readonly outages: readonly (Outage & { readonly atMs: number; readonly forMs: number })[];
  readonly scaleOutMs: number;
  /**
   * The times of three kinds of event: config changes other than the scale-out, backups, and disasters. At a disaster,
   * the archive is copied so that restores from it can be checked later.
   */
  readonly changes: readonly number[];
  readonly backups: readonly number[];
  readonly disasters: readonly number[];
}

export const FAULTS_MS = 8000;
export const FIRST_SETS = 2;

/** The faults of the backup scenario. None of them can lose an acknowledged row. */
export const backupFocus: ClusterFocus = {
  name: 'backup',
  faults: [
    ...['kill', 'pod-lost', 'stop', 'reboot', 'all-killed', 'pause', 'handover'],
    ...['isolate', 'cut-one-link', 'lease-lost'],
  ],
};

export function planBackupRun(seed: number): BackupScript {
  const random = stream(seed, 'set-up');
  const sets = [random.pick([1, 2, 2]), random.pick([1, 2, 2, 3]), random.pick([1, 2])];
  const machines = sets.flatMap((size, set) =>
    Array.from({ length: size }, (_, index) => instanceUuid(set, index).slice(-2)),
  );
  const times = (count: number): number[] =>
    Array.from({ length: count }, () => random.integer(FAULTS_MS)).sort((a, b) => a - b);
  const focus = { ...backupFocus, everyMs: random.pick([700, 1500, 4000]) };
  return {
    sets,
    settings: {
      archive_interval: random.pick([0.2, 0.5, 1]),
      ...(random.chance(0.4) && { retention: { count: 1 + random.integer(2) } }),
    },
    skewMs: random.pick([0, 0, 20]),
    network: planNetwork(stream(seed, 'network faults')),
    faults: planFaults(stream(seed, 'faults'), machines, { forMs: FAULTS_MS, focus }),
    outages: times(random.integer(4)).map((atMs) => ({
      atMs,
      forMs: 200 + random.integer(random.pick([1500, 5000])),
      kind: random.pick(OUTAGES),
      machine: random.chance(0.3) ? random.pick(machines) : undefined,
    })),
    scaleOutMs: random.integer(FAULTS_MS / 2),
    changes: times(1 + random.integer(4)),
    backups: times(random.integer(3)),
    disasters: times(2),
  };
}
