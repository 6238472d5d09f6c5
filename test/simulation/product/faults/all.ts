/** The catalogue of faults, from which seeds draw and scripts choose. */
import type { Fault } from '../run.ts';
import { clockFaults } from './clocks.ts';
import { diskFaults } from './disks.ts';
import { flappingFaults } from './flapping.ts';
import { memoryFaults } from './memory.ts';
import { networkFaults } from './network.ts';
import { nodeFaults } from './nodes.ts';
import { powerFaults } from './power.ts';
import { processFaults } from './processes.ts';
import { providerFaults } from './provider.ts';
import { repairFaults } from './repairs.ts';
import { tieFaults } from './ties.ts';
import { volumeMoveFaults } from './volume-moves.ts';
import { volumeFaults } from './volumes.ts';

/** These faults need a moment of their own, so seeds draw them only for a round of their own. */
const staged = [
  ...volumeFaults,
  ...repairFaults,
  ...flappingFaults,
  ...tieFaults,
  ...volumeMoveFaults,
  ...providerFaults,
];
export const STAGED: ReadonlySet<string> = new Set(staged.map(({ name }) => name));

const kinds = [
  ...processFaults,
  ...networkFaults,
  ...diskFaults,
  ...memoryFaults,
  ...nodeFaults,
  ...powerFaults,
  ...clockFaults,
  ...staged,
];

function named(pattern: RegExp): ReadonlySet<string> {
  return new Set(kinds.map(({ name }) => name).filter((name) => pattern.test(name)));
}

/** These faults justify no alarm. */
export const HARMLESS_FAULTS = named(
  /^(switchover|restart-operator|reset-|busy-|clock-(slightly|drifts))/,
);

/** These faults stop a leader and leave the rest of the world working, so the documented failover time applies. */
export const LEADER_LOSSES = named(
  /^(crash|kill|pause|power-cut|lose|lose-lock-renewal-and)-leader/,
);

/** These faults drop the packets of one storage in one direction, so its replica set must still have a leader. */
export const ONE_WAY = named(/^(deafen|mute)-(leader|follower)/);

/** A failover does not depend on what these faults affect. */
export const UNRELATED_TO_FAILOVER = named(/^(destination|clock|api-server)-|-operator/);

/** These faults make a replica set change its leader, if they last. */
export const DEPOSING = named(
  /^((crash|pause|isolate|mute|delete|partition)-leader|kill-leader-.*|partition-leader-.*|switchover|(power-cut|reboot|lose)-leader-(node|volume)|lose-lock-.*)$/,
);

/** These faults leave a replica set without any member that could take over. */
export const DARKENING = named(/-replica-set$|^reboot-only-copy/);

export const POWER_CUTS = named(/^power-cut-/);

/** These faults keep a follower from getting its leader's rows. */
export const HINDERING = named(
  /-(from|to)-peers$|^(crash|kill|pause|isolate|delete|fill|hang|slow|lose|rewind)-follower(-and-launcher|-disk|-volume)?$/,
);

/** These faults lose the replies to calls that have run. */
export const SILENCING = named(
  /^reset-(leader|router)-|^cut-leader-from-routers|^(crash|pause|deafen|mute|delete)-router$/,
);

/** These faults keep a whole replica set from the others, in both directions or in one. */
export const OUTAGES = named(/^(partition-replica-set|deafen-all-members)$/);

/** These faults destroy acknowledged writes, so the cluster must wait for a person to accept that. */
export const DISASTERS = named(/^lose-last-in-sync-/);

const KEEP_LEADERS = new Set([
  ...named(/^(destination|clock|delete|evict|drain)-/),
  ...HARMLESS_FAULTS,
]);

export const faults: readonly Fault[] = kinds.map((kind) => ({
  ...kind,
  inject(run, random, sights) {
    if (run.settings.mode === 'eventual' && !KEEP_LEADERS.has(kind.name))
      run.allowLoss('in mode eventual, a leader alone acknowledges writes');
    return kind.inject(run, random, sights);
  },
}));
