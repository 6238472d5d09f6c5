/** Follows the true state of the cluster, to name the situations that a run reaches and to tell the clients of changes. */
import {
  DECISION_SPACE,
  INTENT_SPACE,
} from '../../../runtime/src/storage/core/buckets/lock-spaces.ts';
import type { InstanceProcess } from '../world/machine/instance-process.ts';
import {
  conditionOf,
  countOf,
  isJoining,
  type Member,
  type SetTruth,
  setsOf,
  successorsOf,
} from './checks/truth.ts';
import { hasLaggard, hasOpenCommit, isPrepared } from './events.ts';
import { DEPOSING } from './faults/all.ts';
import type { Fault, Run } from './run.ts';
import type { Situation } from './situations.ts';

export interface Strike {
  hasHit(): void;
  hasEnded(): void;
}

interface Tenure {
  readonly leader: InstanceProcess | undefined;
  readonly sinceMs: number;
}

const SAMPLE_MS = 100;
const LOGGED: Readonly<Record<string, Situation>> = {
  'rows of a deposed leader were truncated from the WAL': 'a deposed leader truncates its WAL',
  'replacing the data with a snapshot of the leader': 'a member is rebuilt from its leader',
};

export class Observer {
  /** The replica sets at the last sample. */
  sets: readonly SetTruth[] = [];
  /** Since when no fault was active, and no process, leader or bucket has changed. */
  steadySinceMs = 0;
  readonly #run: Run;
  readonly #tenures = new Map<string, Tenure>();
  /** The followers that were in sync once, and whether they have dropped out since. */
  readonly #hasDropped = new WeakMap<InstanceProcess, boolean>();
  /** The replica set of each active fault that has one. */
  readonly #struck: string[] = [];
  readonly #led = new WeakSet<InstanceProcess>();
  #state: readonly unknown[] = [];

  constructor(run: Run) {
    this.#run = run;
  }

  /** `onSample` learns whether there was a failover, a move of buckets, a restart or the end of a fault since its last call. */
  async watch(onSample: (hasChanged: boolean) => void): Promise<void> {
    const run = this.#run;
    const { time, world, signal, active } = run;
    world.onLog(({ message }) => {
      if (Object.hasOwn(LOGGED, message)) run.reach(LOGGED[message]!);
    });
    while (!signal.aborted) {
      this.sets = setsOf(run);
      if (run.lifecycle.cluster.isRunning && active.length > 0) this.#noteTrouble();
      for (const set of this.sets.filter(({ isStorage }) => isStorage)) this.#follow(set);
      const state = [active.length, ...this.sets.flatMap(stateOf)];
      const isSame =
        state.length === this.#state.length && state.every((one, at) => one === this.#state[at]);
      this.#state = state;
      const isLed = this.sets.every(({ leader }) => leader !== undefined);
      if (!isSame || !isLed || active.length > 0) this.steadySinceMs = time.nowMs;
      onSample(!isSame);
      await time.root.clock.sleep(SAMPLE_MS);
    }
  }

  /** Call it before the fault takes effect. The situations count only if it then does. */
  beforeStrike(kind: Fault, target: Member & { readonly set: SetTruth }): Strike {
    const { set } = target;
    const upToDate = conditionOf(this.#run, 'UpToDate');
    const met: readonly (readonly [Situation, boolean])[] = [
      ['a fault hits a member that is joining', set.isStorage && set.members.some(isJoining)],
      ['a fault hits during a two-phase commit', set.members.some(isPrepared)],
      ['a fault hits during a rollout', /Roll|Restart|Updat/.test(upToDate?.reason ?? '')],
      ['two faults hit one replica set at once', this.#struck.includes(set.name)],
      ...(DEPOSING.has(kind.name) ? this.#lossOf(target) : []),
    ];
    this.#struck.push(set.name);
    return {
      hasHit: () => {
        for (const [situation, isMet] of met) if (isMet) this.#run.reach(situation);
      },
      hasEnded: () => void this.#struck.splice(this.#struck.indexOf(set.name), 1),
    };
  }

  /** Whether the process leads no more, but has not been told so, and another one leads its replica set. */
  isDeposed(container: InstanceProcess): boolean {
    const set = this.sets.find(({ pods }) => pods.includes(container.name));
    const storage = container.instance?.replicaSet?.storage;
    if (set?.leader === undefined || storage === undefined) return false;
    return (
      set.leader.container !== container && storage.term.seenTerm < set.leader.storage.position.term
    );
  }

  #lossOf(leader: Member & { readonly set: SetTruth }): readonly (readonly [Situation, boolean])[] {
    const { time, world, kube, lifecycle } = this.#run;
    const { set, storage, container } = leader;
    const tenure = this.#tenures.get(set.name);
    const isNew = tenure?.leader !== container || time.nowMs - tenure.sinceMs < 1000;
    const { sending = 0, receiving = 0, received = 0, sent = 0 } = storage.buckets.counts;
    const isRemoved = Number(set.name.split('-').at(-1)) > lifecycle.shape.sets;
    const lacksControl = world.etcd.outage !== undefined || !kube.operator.isRunning;
    return [
      ['a leader is lost with a commit that is not acknowledged', hasOpenCommit(leader)],
      ['a leader is lost while a follower is out of sync', hasLaggard(set)],
      ['a leader is lost within a second of its appointment', isNew],
      ['a leader is lost while it sends buckets', sending > 0],
      ['a leader is lost while it receives buckets', receiving > 0],
      ['a leader is lost at the commit point of a transfer', received + sent > 0],
      ['a leader is lost with an intent', countOf(leader, INTENT_SPACE) > 0],
      ['a leader is lost with a decision', countOf(leader, DECISION_SPACE) > 0],
      ['a replica set loses its leader while it is being removed', isRemoved],
      ['a leader is lost while etcd or the operator is down', lacksControl],
    ];
  }

  #noteTrouble(): void {
    const run = this.#run;
    if (this.sets.every(({ isStorage, members }) => isStorage || members.length === 0))
      run.reach('no router runs');
    for (const { name, members } of this.sets) {
      const tenure = this.#tenures.get(name);
      if (tenure === undefined) continue;
      if (tenure.leader === undefined && run.time.nowMs - tenure.sinceMs >= 10_000)
        run.reach('a replica set has no leader for ten seconds');
      if (members.some(({ container }) => this.#led.has(container) && this.isDeposed(container)))
        run.reach('a deposed leader runs beside its successor');
    }
  }

  #follow(set: SetTruth): void {
    const leader = set.leader?.container;
    const tenure = this.#tenures.get(set.name);
    if (tenure === undefined || tenure.leader !== leader)
      this.#tenures.set(set.name, { leader, sinceMs: this.#run.time.nowMs });
    if (leader === undefined) return;
    this.#led.add(leader);
    const inSync = successorsOf(set);
    for (const member of set.members.filter(({ container }) => container !== leader)) {
      const hasDropped = this.#hasDropped.get(member.container);
      const isInSync = inSync.includes(member);
      if (isInSync && hasDropped === true)
        this.#run.reach('a follower leaves the in-sync set and returns');
      if (isInSync || hasDropped !== undefined) this.#hasDropped.set(member.container, !isInSync);
    }
  }
}

function stateOf({ leader, members }: SetTruth): readonly unknown[] {
  return [
    leader?.container,
    leader?.storage.buckets.version,
    ...members.map(({ container, isStopping }) => (isStopping ? undefined : container)),
  ];
}
