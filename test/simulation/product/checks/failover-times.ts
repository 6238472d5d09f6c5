/** Times each failover from the moment at which the leader stops, for as long as nothing else is in its way. */
import assert from 'node:assert/strict';
import { topologyOf } from '../../../../runtime/src/config/core/read-sections.ts';
import { LEADER_LOSSES, UNRELATED_TO_FAILOVER } from '../faults/all.ts';
import type { Run } from '../run.ts';
import { canTakeOver, type Member, type SetTruth, successorsOf } from './truth.ts';

/** The default of both `fencing_ttl` and `failover_timeout`. */
const TIMEOUT_MS = 2000;
/** The time for the calls that follow the decision, and for the sampling. */
const SLACK_MS = 700;

/** A reboot gives a pod a new address, which the coordinator may learn only after this time. */
const NEW_ADDRESS_MS = 8000;

/** The times of docs/reference/failover.md. */
const LIMITS_MS: Readonly<Record<Run['settings']['mode'], number>> = {
  // A renewal of the coordinator's lock fails after a third of the TTL, and restarts the wait.
  stateful: TIMEOUT_MS / 3 + 1.1 * TIMEOUT_MS + SLACK_MS,
  // A split vote takes a second election.
  raft: 1.5 * TIMEOUT_MS + SLACK_MS,
  // Gossip probes members in a random order, so it can take several periods to suspect the leader.
  eventual: TIMEOUT_MS + 6000 + SLACK_MS,
  disabled: Number.POSITIVE_INFINITY,
};

interface Led {
  /** When the leader was first seen to have stopped. */
  stoppedMs?: number;
  readonly leader: Member;
  readonly successors: readonly Member[];
  /** The instances that a prompt failover depends on: the followers and the coordinators. */
  readonly needed: readonly Member[];
}

export class FailoverTimes {
  readonly #run: Run;
  readonly #led = new Map<string, Led>();
  readonly #boots = new Map<string, { readonly bootId: string; readonly sinceMs: number }>();

  constructor(run: Run) {
    this.#run = run;
  }

  observe(sets: readonly SetTruth[]): void {
    const { world } = this.#run;
    const active = this.#run.active.filter((fault) => !UNRELATED_TO_FAILOVER.has(fault));
    const rebooted = sets.flatMap(({ members }) => members).filter((one) => this.#hasRebooted(one));
    const routers = sets.find(({ isStorage }) => !isStorage);
    const isClear = active.length <= 1 && active.every((fault) => LEADER_LOSSES.has(fault));
    if (!isClear || world.etcd.outage !== undefined || routers?.leader === undefined) {
      this.#led.clear();
      return;
    }
    for (const set of sets.filter(({ isStorage }) => isStorage)) {
      this.#judge(set);
      const { name, leader } = set;
      if (leader === undefined) continue;
      const successors = successorsOf(set).filter((one) => !rebooted.includes(one));
      this.#led.set(name, { leader, successors, needed: [...successors, ...routers.members] });
    }
  }

  #hasRebooted({ pod, container: { machine } }: Member): boolean {
    const { nowMs } = this.#run.time;
    const last = this.#boots.get(pod);
    const sinceMs = last === undefined ? Number.NEGATIVE_INFINITY : nowMs;
    const boot = last?.bootId === machine.bootId ? last : { bootId: machine.bootId, sinceMs };
    this.#boots.set(pod, boot);
    return nowMs - boot.sinceMs < NEW_ADDRESS_MS;
  }

  #judge({ name, leader }: SetTruth): void {
    const { time, settings } = this.#run;
    const led = this.#led.get(name);
    if (led === undefined || runs(led.leader)) return;
    // A member may have joined since the leader was last seen, so the majority is counted now.
    const isPossible = led.needed.every(runs) && canTakeOver(this.#run, led.successors);
    if (!isPossible || isAnyExpelled(led.needed)) {
      this.#led.delete(name);
      return;
    }
    led.stoppedMs ??= time.nowMs;
    const tookMs = Math.round(time.nowMs - led.stoppedMs);
    const limitMs = Math.round(LIMITS_MS[settings.mode]);
    assert.ok(
      leader !== undefined || tookMs <= limitMs,
      `The failover of ${name} takes over ${limitMs} ms, although a follower is in sync.`,
    );
    if (leader === undefined) return;
    time.count('timed failovers');
    time.trace(`${leader.pod} leads ${tookMs} ms after ${led.leader.pod}`);
  }
}

export function runs({ container }: Member): boolean {
  return container.isRunning && !container.isPaused;
}

/** A replica set that is removed while its leader is down gets no new leader. */
export function isAnyExpelled(members: readonly Member[]): boolean {
  const instances = members.flatMap(({ container }) => container.instance ?? []);
  return instances.some(({ config }) =>
    instances.some(
      ({ identity }) => topologyOf(config.active).servers[identity.uuid] === 'expelled',
    ),
  );
}
