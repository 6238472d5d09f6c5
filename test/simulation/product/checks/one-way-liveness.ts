/** Requires a leader that routers reach while a one-way partition lasts, if the replica set had a successor at its start. */
import assert from 'node:assert/strict';
import { ONE_WAY } from '../faults/all.ts';
import type { Run } from '../run.ts';
import { isAnyExpelled, runs } from './failover-times.ts';
import { canTakeOver, type Member, type SetTruth, successorsOf } from './truth.ts';

/** Mode `eventual` is the slowest, because gossip must first suspect the leader. */
const LIMIT_MS = 15_000;

interface Led {
  /** When the replica set was last seen with a leader that routers reach. */
  ledMs: number;
  /** The members and the routers before the partition. The requirement ends if one of them stops. */
  readonly needed: readonly Member[];
}

export class OneWayLiveness {
  readonly #run: Run;
  readonly #led = new Map<string, Led>();

  constructor(run: Run) {
    this.#run = run;
  }

  observe(sets: readonly SetTruth[]): void {
    const { active, settings, time } = this.#run;
    const routers = sets.flatMap(({ isStorage, members }) => (isStorage ? [] : members));
    const storages = sets.filter(({ isStorage }) => isStorage);
    if (active.length === 1 && active.every((fault) => ONE_WAY.has(fault))) {
      for (const set of storages) this.#judge(set, routers);
      return;
    }
    this.#led.clear();
    if (active.length > 0 || settings.mode === 'disabled' || routers.length === 0) return;
    for (const set of storages) {
      if (canTakeOver(this.#run, successorsOf(set)))
        this.#led.set(set.name, { ledMs: time.nowMs, needed: [...set.members, ...routers] });
    }
  }

  #judge({ name, members }: SetTruth, routers: readonly Member[]): void {
    const { time, world, active } = this.#run;
    const led = this.#led.get(name);
    if (led === undefined) return;
    if (!led.needed.every(runs) || isAnyExpelled(led.needed)) {
      this.#led.delete(name);
      return;
    }
    const isReached = ({ container }: Member): boolean =>
      routers.some((one) => world.network.reachesBothWays(one.container.host, container.host));
    if (members.some((one) => one.storage.isWritable && isReached(one))) led.ledMs = time.nowMs;
    assert.ok(
      time.nowMs - led.ledMs <= LIMIT_MS,
      `${name} has had no leader for ${LIMIT_MS} ms of ${active[0]}, although a follower was in sync.`,
    );
  }
}
