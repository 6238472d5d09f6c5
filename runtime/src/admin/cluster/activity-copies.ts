/**
 * Keeps an instance's activity history (periodic load measurements, called points) across its restart. Otherwise the
 * cluster-wide totals would lack that instance's load before the restart, and show a jump that never happened.
 *
 * The instances form a ring, sorted by name. Each instance keeps a copy of the next instance's points. After a restart,
 * an instance fetches its earlier points from the previous instance in the ring. The ring uses names because a pod
 * without a volume restarts with a new UUID.
 */
import {
  ACTIVITY_POINTS_MAX,
  ACTIVITY_STEP_MS,
  type ActivityPoint,
} from '../../contract/admin/activity.ts';
import type { Clock } from '../../foundation/clock.ts';

export interface Member {
  readonly uuid: string;
  readonly alias: string;
  readonly http_uri: string;
}

type Points = readonly ActivityPoint[];

interface Options {
  readonly uuid: string;
  readonly clock: Clock;
  /** Returns the enabled instances. */
  readonly members: () => readonly Member[];
  /** Returns the activity points (load measurements) that this process has recorded since `sinceMs`. */
  readonly measured: (sinceMs: number) => Points;
  /**
   * `askOwn` fetches a member's own points, and `askCopy` the copy that `keeper` holds for the instance `name`. Both
   * resolve with undefined if the instance does not respond.
   */
  readonly askOwn: (member: Member, sinceMs: number) => Promise<Points | undefined>;
  readonly askCopy: (keeper: Member, name: string, sinceMs: number) => Promise<Points | undefined>;
}

const KEPT_MS = ACTIVITY_POINTS_MAX * ACTIVITY_STEP_MS;
/** Instances measure at multiples of `ACTIVITY_STEP_MS`. A new point is copied this long after it is measured. */
const COPY_AFTER_MS = 500;
/**
 * An instance normally copies the next instance's activity points once per measurement. Just after a start it has no
 * copy yet, and in a rolling restart the next instance may be about to restart and lose its points. So up to this many
 * attempts to get the first copy are made without waiting for a measurement.
 */
const QUICK_ROUNDS = 4;
/**
 * How many times a restarted instance tries to fetch its earlier activity points from the neighbour that has a copy.
 * The number is limited because that neighbour may be down, or run a release that keeps no copies.
 */
const RESTORE_ATTEMPTS = 12;

export class ActivityCopies {
  readonly #options: Options;
  readonly #copies = new Map<string, Points>();
  #restored: Points = [];
  #attemptsLeft = RESTORE_ATTEMPTS;
  #restoring: Promise<void> | undefined;

  constructor(options: Options) {
    this.#options = options;
  }

  /** Returns this instance's activity points (load measurements), including those from before its restart. */
  async own(sinceMs: number): Promise<Points> {
    if (this.#attemptsLeft === RESTORE_ATTEMPTS) await this.#restore();
    const measured = this.#options.measured(sinceMs);
    const firstMs = measured[0]?.time ?? Number.POSITIVE_INFINITY;
    const earlier = this.#restored.filter(({ time }) => time > sinceMs && time < firstMs);
    return [...earlier, ...measured];
  }

  copyOf(name: string, sinceMs: number): Points {
    return (this.#copies.get(name) ?? []).filter(({ time }) => time > sinceMs);
  }

  /**
   * Returns the activity points of `member` from the copy that the previous instance in the ring keeps, or undefined if
   * that instance does not respond.
   */
  async kept(member: Member, sinceMs: number): Promise<Points | undefined> {
    const keeper = this.#neighbour(member.uuid, -1);
    if (keeper?.uuid === this.#options.uuid) return this.copyOf(member.alias, sinceMs);
    return keeper && this.#options.askCopy(keeper, member.alias, sinceMs);
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    for (let round = 0; ; round++) {
      const leftMs = ACTIVITY_STEP_MS - (clock.wallMs() % ACTIVITY_STEP_MS);
      const isQuick = round < QUICK_ROUNDS && this.#copies.size === 0;
      await clock.sleep((isQuick ? 0 : leftMs) + COPY_AFTER_MS, signal);
      await Promise.all([this.#restore(), this.#copyNext()]);
      this.#forget(clock.wallMs() - KEPT_MS);
    }
  }

  async #restore(): Promise<void> {
    const { members, uuid } = this.#options;
    const self = members().find((member) => member.uuid === uuid);
    if (self === undefined || this.#attemptsLeft === 0) return;
    this.#restoring ??= this.kept(self, 0).then((points) => {
      this.#restored = points ?? [];
      this.#attemptsLeft = points === undefined ? this.#attemptsLeft - 1 : 0;
      this.#restoring = undefined;
    });
    await this.#restoring;
  }

  async #copyNext(): Promise<void> {
    const next = this.#neighbour(this.#options.uuid, 1);
    if (next === undefined) return;
    const known = this.#copies.get(next.alias) ?? [];
    const added = await this.#options.askOwn(next, known.at(-1)?.time ?? 0);
    this.#copies.set(next.alias, [...known, ...(added ?? [])]);
  }

  #forget(beforeMs: number): void {
    this.#restored = this.#restored.filter(({ time }) => time > beforeMs);
    for (const name of this.#copies.keys()) {
      const recent = this.copyOf(name, beforeMs);
      if (recent.length > 0) this.#copies.set(name, recent);
      else this.#copies.delete(name);
    }
  }

  #neighbour(uuid: string, step: 1 | -1): Member | undefined {
    const ring = this.#options.members().toSorted((a, b) => (a.alias < b.alias ? -1 : 1));
    const at = ring.findIndex((member) => member.uuid === uuid);
    return at < 0 || ring.length < 2 ? undefined : ring.at((at + step) % ring.length);
  }
}
