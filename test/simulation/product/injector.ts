/** Starts the faults of a script: it waits for a fault's event, aims the fault, and draws another if that has no target. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { SeededRandom } from '@tonearm/runtime/testing';
import { awaitEvent } from './events.ts';
import { DEPOSING, faults, SILENCING, STAGED } from './faults/all.ts';
import type { Observer, Strike } from './observer.ts';
import type { Fault, Heal, Run } from './run.ts';
import type { PlannedFault } from './script.ts';

interface InjectorOptions {
  /** The kinds that the script has. */
  readonly kinds: readonly Fault[];
  readonly observer: Observer;
  /** The names of the faults that are not healed yet. */
  readonly active: string[];
  /** Sends many requests at once. A request takes a few milliseconds, so a fault would rarely meet one by chance. */
  readonly burst: () => void;
  /** Sends only the bank's part of a burst. */
  readonly rush: () => void;
}

/** The mutations of a burst take about this long. */
const BURST_MS = 14;
/** Their jobs take about this long, and a fault that waits for a commit may meet any commit of those. */
const JOBS_MS = 70;
/** The bank's orders of one burst may all miss the replica set, so a fault that waits for one has this many more sent. */
const RUSHES = 4;
const REDRAWS = 12;
/** The first draws keep the replica set, and the purpose of deposing its leader. */
const CLOSE_REDRAWS = 3;
const REDRAW_MS = 300;

export class Injector {
  readonly #run: Run;
  readonly #options: InjectorOptions;
  #lastSet: string | undefined;

  constructor(run: Run, options: InjectorOptions) {
    this.#run = run;
    this.#options = options;
  }

  /** Waits for the fault's moment, and resolves with the replica set to hit, if it is to be a particular one. */
  async aim({ event, isOnSameSet, salt }: PlannedFault): Promise<string | undefined> {
    const { time } = this.#run;
    const same = isOnSameSet ? this.#lastSet : undefined;
    const fraction = time.random(`burst ${salt}`).fraction();
    this.#options.burst();
    if (event === undefined) return sleep(BURST_MS * fraction, same);
    if (event === 'commit') await sleep(JOBS_MS * fraction ** 2);
    let set = await awaitEvent(this.#run, event, same);
    const rushes = event === 'hold' || event === 'apply' ? RUSHES : 0;
    for (let left = rushes; set === undefined && left > 0; left--) {
      this.#options.rush();
      set = await awaitEvent(this.#run, event, same);
    }
    time.trace(set === undefined ? `@${event} has not come` : `@${event} has come in ${set}`);
    if (set === undefined) time.count('events that did not come');
    return set ?? same;
  }

  /** Resolves when the fault has ended. */
  async inject(planned: PlannedFault, set: string | undefined): Promise<void> {
    const { time, settings } = this.#run;
    const { kind, forMs, salt } = planned;
    const random = time.random(`fault ${kind.name} ${salt}`);
    if (await this.#play(kind, forMs, set, random)) return;
    for (let draws = 0; settings.redraw !== undefined && draws < REDRAWS; draws++) {
      this.#run.reach('a fault without a target is drawn again');
      const isClose = draws < CLOSE_REDRAWS;
      const other = random.pick(isClose ? this.#kindsLike(kind) : this.#spareKinds());
      time.trace(`${other.name} is drawn instead`);
      if (await this.#play(other, forMs, isClose ? set : undefined, random)) return;
      await sleep(REDRAW_MS);
    }
    time.count('faults without a target');
  }

  #kindsLike(kind: Fault): readonly Fault[] {
    const isListed = this.#run.settings.redraw === 'listed';
    const kinds = this.#options.kinds.filter(({ name }) => isListed || !STAGED.has(name));
    const alike = kinds.filter(
      (other) => other !== kind && DEPOSING.has(other.name) === DEPOSING.has(kind.name),
    );
    return [alike, kinds].find(({ length }) => length > 0) ?? [kind];
  }

  #spareKinds(): readonly Fault[] {
    const { settings } = this.#run;
    if (settings.redraw === 'listed') return this.#options.kinds;
    return faults.filter(
      (kind) =>
        kind.suits?.(settings) !== false &&
        [DEPOSING, SILENCING].some((group) => group.has(kind.name)),
    );
  }

  /** Resolves with false if the fault has no target. */
  async #play(
    kind: Fault,
    forMs: number,
    set: string | undefined,
    random: SeededRandom,
  ): Promise<boolean> {
    const { time } = this.#run;
    const { active, observer } = this.#options;
    let strike = undefined as Strike | undefined;
    active.push(kind.name);
    const heal: Heal | undefined = await kind.inject(this.#run, random, {
      set,
      onTarget: (target) => {
        if (target.set.isStorage) this.#lastSet = target.set.name;
        strike = observer.beforeStrike(kind, target);
      },
    });
    if (heal !== undefined) {
      time.count(kind.name);
      strike?.hasHit();
      await sleep(forMs).then(heal);
    }
    strike?.hasEnded();
    time.trace(`${kind.name} ${heal === undefined ? 'has no target' : 'has ended'}`);
    active.splice(active.indexOf(kind.name), 1);
    return heal !== undefined;
  }
}
