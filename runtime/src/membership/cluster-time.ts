/**
 * Keeps the wall time of an instance right when the clock of its machine is wrong.
 *
 * The instance reads its peers' clocks after a start, after a jump, and when gossip shows a difference. While its own clock
 * is in doubt, it stores the time that it had before or that most machines have, and `core/safe-times.ts` decides what
 * may go on. While the clocks agree, this service has no timer and sends nothing.
 *
 * - An instance reads up to eight peers' clocks with ordinary gossip pings. Each machine has one vote, unless all
 *   instances share one. A tie goes to the clock that has not jumped, and then to the earlier one.
 * - In a tie, a peer that falls silent keeps its vote, and an unconfirmed time must also outvote the missing machines.
 *   A candidate that lies before the archive's end is skipped, which the gossip key `clock_past` spreads. For one that
 *   is less than 10 s behind, the archive's time stands still. Archive heads record ties in `tie` and `misdated`.
 *   Dating by the latest clock would leave backups in the future.
 * - In gossip, the payload key `clock` has six characters of the boot ID's hash, and `?` while the clock is
 *   unconfirmed.
 */
import { createHash } from 'node:crypto';
import { type RaisedIssue, raise } from '../contract/issues/issue-codes.ts';
import { Condition } from '../foundation/async/condition.ts';
import type { Clock } from '../foundation/clock.ts';
import type { ClockTrust, Tie, TimedTask } from '../foundation/clock-trust.ts';
import type { Logger } from '../foundation/logger.ts';
import { SteadyClock } from '../foundation/steady-clock.ts';
import {
  agree,
  type Ballot,
  CLOCK_DELTA_MAX_MS,
  type ClockReading,
  type ClockVerdict,
  ruleOutPast,
  voteOnTime,
} from './core/clock-vote.ts';
import type { GossipEntry } from './core/entry.ts';
import {
  ALONE_MS,
  type Doubt,
  describeDoubt,
  keepsReceiptsLonger,
  lagOf,
  STEP_HOLD_MS,
  type TimeStanding,
  waitingTasks,
} from './core/safe-times.ts';
import type { MembershipService } from './membership-service.ts';

export interface ClusterTimeOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly bootId: string;
  readonly gossip: Pick<MembershipService, 'entries' | 'setPayload' | 'readClock' | 'onClock'>;
}

/** The gossip payload has the ID of the machine, followed by `UNSTEADY` unless its clock has been confirmed. */
const PAYLOAD_KEY = 'clock';
const MACHINE_LENGTH = 6;
const UNSTEADY = '?';
/** During a tie, this key has the number of earliest candidates that are in the past. */
const RULED_OUT_KEY = 'clock_past';
const WITNESSES_MAX = 8;
/** The time limit of a reading, which also bounds its error, and the pause between two comparisons. */
const ROUND_MS = 1000;
/** A doubt that is resolved sooner raises no issue. */
const QUIET_MS = { started: 15_000, jumped: 2000, disputed: 2000 };
/** After this long, gossip has told whether a peer's clock has jumped. */
const LASTING_MS = 15_000;
const OWN_CLOCK: ClockVerdict = { offsetMs: undefined, isKnown: true, isTrusted: true, rivals: [] };

export class ClusterTime implements ClockTrust {
  readonly clock: SteadyClock;
  readonly #options: ClusterTimeOptions;
  readonly #machine: string;
  readonly #changes: Condition;
  /** The other enabled instances, or undefined until there is a config. */
  #peers: ReadonlySet<string> | undefined;
  #doubt: Doubt | undefined;
  #isKnown = false;
  /** The offsets of the other candidates of a tie. They stay while their machines are silent, because that settles nothing. */
  #rivals: readonly number[] = [];
  /** The last reading of each peer's clock, by its address. Only a tie keeps it beyond the next comparison. */
  #readings: ReadonlyMap<string, ClockReading> = new Map();
  #isForced = false;
  #ruledOut = 0;
  /** The last step ahead of the agreed time. */
  #step: { readonly byMs: number; readonly atMs: number } | undefined;
  #isQuestioned = false;
  #isLogged = false;
  #onChange = (): void => undefined;

  constructor(options: ClusterTimeOptions) {
    this.#options = options;
    const { clock, gossip, bootId } = options;
    this.#machine = createHash('sha256').update(bootId).digest('base64').slice(0, MACHINE_LENGTH);
    this.#changes = new Condition(clock);
    this.clock = new SteadyClock(clock, CLOCK_DELTA_MAX_MS, () => this.#distrust('jumped'));
    gossip.setPayload(PAYLOAD_KEY, this.#machine + UNSTEADY);
    gossip.onClock((wallMs) => {
      if (agree(wallMs, this.clock.wallMs())) return;
      this.#isQuestioned = true;
      this.#changes.notify();
    });
  }

  get isKnown(): boolean {
    return this.#isKnown;
  }

  get isTrusted(): boolean {
    // The reading detects a jump.
    this.clock.wallMs();
    return this.#isKnown && this.#doubt === undefined;
  }

  get tie(): Tie | undefined {
    if (this.#rivals.length === 0) return undefined;
    const { usedMs } = this.clock.offsets();
    return {
      lagMs: Math.round(usedMs - Math.min(usedMs, ...this.#rivals)),
      leadMs: Math.round(Math.max(usedMs, ...this.#rivals) - usedMs),
    };
  }

  get keepsReceiptsLonger(): boolean {
    return keepsReceiptsLonger(this.#standing);
  }

  timeFor(task: TimedTask, lifetimeMs = 0): number | undefined {
    const nowMs = this.clock.wallMs();
    const lagMs = lagOf(task, this.#standingFor(lifetimeMs));
    return lagMs === undefined ? undefined : nowMs - lagMs;
  }

  settled(task: TimedTask, signal: AbortSignal): Promise<void> {
    return this.#changes.until(() => this.timeFor(task) !== undefined, signal, 3 * ROUND_MS);
  }

  notBefore(wallMs: number): void {
    const seenMs = wallMs - this.clock.monotonicMs();
    const verdict = ruleOutPast(this.clock.offsets(), this.#rivals, seenMs);
    if (verdict !== undefined) this.#adopt(verdict);
  }

  configure(peers: readonly string[]): void {
    const isFirst = this.#peers === undefined;
    this.#peers = new Set(peers);
    if (peers.length === 0 && this.#doubt === undefined) this.#rivals = [];
    if (isFirst && peers.length === 0) this.#adopt(OWN_CLOCK);
    else if (isFirst || (peers.length === 0 && this.#doubt?.kind === 'disputed'))
      this.#distrust('started');
  }

  issues(): readonly RaisedIssue[] {
    const { machineMs, usedMs } = this.clock.offsets();
    const doubt = this.#doubt;
    if (doubt === undefined || this.#peers === undefined) return [];
    if (this.clock.monotonicMs() - doubt.sinceMs < QUIET_MS[doubt.kind]) return [];
    const level = doubt.kind === 'started' ? 'warning' : 'critical';
    const code = this.#rivals.length > 0 ? 'clocks-tied' : 'clock-doubted';
    return [raise(level, code, describeDoubt(doubt, this.#standing, machineMs - usedMs))];
  }

  /** `onChange` is called when the time has been set, or paused work may resume. */
  async run(onChange: () => void, signal: AbortSignal): Promise<void> {
    this.#onChange = onChange;
    const isDue = (): boolean =>
      this.#peers !== undefined &&
      (this.#isQuestioned || this.#doubt !== undefined || this.#rivals.length > 0);
    for (;;) {
      await this.#changes.until(isDue, signal);
      if (signal.aborted) return;
      await this.#compare(signal);
      this.#log();
      this.#isQuestioned = false;
      const doubt = this.#doubt;
      await this.#changes.until(() => this.#doubt !== doubt, signal, ROUND_MS);
    }
  }

  get #standing(): TimeStanding {
    return this.#standingFor(0);
  }

  #standingFor(lifetimeMs: number): TimeStanding {
    const step = this.#step;
    const holdMs = Math.max(STEP_HOLD_MS, lifetimeMs);
    const isRecent = step !== undefined && this.clock.monotonicMs() < step.atMs + holdMs;
    const { isKnown, isTrusted, tie } = this;
    return { isKnown, isTrusted, tie, stepMs: isRecent ? step.byMs : 0 };
  }

  #distrust(kind: Doubt['kind']): void {
    this.#doubt = { kind, sinceMs: this.clock.monotonicMs() };
    this.#changes.notify();
  }

  async #compare(signal: AbortSignal): Promise<void> {
    const doubt = this.#doubt;
    const answers = await this.#readPeers(signal);
    const { machineMs, usedMs } = this.clock.offsets();
    // Readings from before a jump say nothing about the time after it.
    if (doubt !== this.#doubt || signal.aborted) return;
    const isSteady = this.#isKnown && agree(machineMs, usedMs);
    const own = { offsetMs: machineMs, machine: this.#machine, isSteady };
    const keptMs = this.#isKnown ? usedMs : undefined;
    const verdict = voteOnTime({ ...answers, ...this.#age, own, keptMs, isForced: this.#isForced });
    if (verdict !== undefined) this.#adopt(verdict);
    else if (doubt !== undefined) this.#decideAlone(doubt, isSteady);
  }

  get #age(): Pick<Ballot, 'hasLasted' | 'isStarting'> {
    const { kind, sinceMs = 0 } = this.#doubt ?? {};
    const doubtMs = this.clock.monotonicMs() - sinceMs;
    return {
      hasLasted: kind === 'disputed' && doubtMs >= LASTING_MS,
      isStarting: kind === 'started' && doubtMs < ALONE_MS.started,
    };
  }

  #decideAlone(doubt: Doubt, isSteady: boolean): void {
    const { machineMs, usedMs } = this.clock.offsets();
    const hasWaited = this.clock.monotonicMs() - doubt.sinceMs >= ALONE_MS[doubt.kind];
    const rivals =
      this.#peers?.size === 0 ? [] : this.#rivals.filter((ms) => !agree(ms, machineMs));
    if (hasWaited || (isSteady && doubt.kind === 'jumped')) this.#adopt({ ...OWN_CLOCK, rivals });
    // The peer that disputed this clock is gone, and had not outvoted it.
    else if (doubt.kind === 'disputed' && machineMs === usedMs) this.#distrust('started');
  }

  async #readPeers(
    signal: AbortSignal,
  ): Promise<Pick<Ballot, 'witnesses' | 'remembered' | 'missing' | 'silent'>> {
    const { gossip } = this.#options;
    const peers = () => gossip.entries().filter(({ uri }) => this.#peers?.has(uri));
    const read = chooseWitnesses(peers()).map(
      async ({ uri }) => [uri, await gossip.readClock(uri, ROUND_MS, signal)] as const,
    );
    const offsets = new Map(await Promise.all(read));
    const fresh = peers().flatMap((entry) => {
      const offsetMs = offsets.get(entry.uri);
      const isSteady = entry.payload[PAYLOAD_KEY]?.endsWith(UNSTEADY) !== true;
      const machine = machineOf(entry) ?? entry.uri;
      const ruledOut = Number(entry.payload[RULED_OUT_KEY]) || 0;
      return offsetMs === undefined
        ? []
        : [[entry.uri, { offsetMs, machine, isSteady, ruledOut }] as const];
    });
    const silent = peers().filter(({ uri }) => offsets.get(uri) === undefined);
    const isTied = this.#rivals.length > 0;
    const kept = [...this.#readings].filter(
      ([uri]) => isTied && silent.some((entry) => entry.uri === uri),
    );
    this.#readings = new Map([...kept, ...fresh]);
    return {
      witnesses: fresh.map(([, reading]) => reading),
      remembered: kept.map(([, reading]) => reading),
      missing: silent
        .filter((entry) => offsets.has(entry.uri) || !isRunning(entry))
        .map((entry) => machineOf(entry) ?? entry.uri),
      silent: silent.map(machineOf),
    };
  }

  #adopt({ offsetMs, isKnown, isTrusted, rivals, isForced }: ClockVerdict): void {
    const { usedMs, machineMs } = this.clock.offsets();
    const before = this.#summary;
    const stepMs = Math.round((offsetMs ?? machineMs) - usedMs);
    // Readings scatter, and the time must not move back and forth with them.
    const isSame = Math.abs(stepMs) <= ROUND_MS;
    if (stepMs > CLOCK_DELTA_MAX_MS) this.#step = { byMs: stepMs, atMs: this.clock.monotonicMs() };
    this.clock.use(isSame && offsetMs !== undefined ? usedMs : offsetMs);
    this.#isKnown = isKnown;
    this.#rivals = rivals;
    this.#isForced = isForced === true;
    if (isTrusted) this.#doubt = undefined;
    else if (this.#doubt?.kind !== 'disputed') this.#distrust('disputed');
    this.#advertise(isKnown && offsetMs === undefined);
    this.#changes.notify();
    if (!isSame || before !== this.#summary) this.#onChange();
  }

  /** It changes when a task may resume or must wait, and when a tie begins or ends. */
  get #summary(): string {
    return `${this.#rivals.length} ${waitingTasks(this.#standing).join()}`;
  }

  #advertise(isSteady: boolean): void {
    const { gossip } = this.#options;
    const { usedMs } = this.clock.offsets();
    const ruledOut = this.#isForced ? this.#rivals.filter((ms) => ms < usedMs).length : 0;
    if (ruledOut !== this.#ruledOut) gossip.setPayload(RULED_OUT_KEY, String(ruledOut));
    this.#ruledOut = ruledOut;
    gossip.setPayload(PAYLOAD_KEY, this.#machine + (isSteady ? '' : UNSTEADY));
  }

  #log(): void {
    const { logger } = this.#options;
    const [issue] = this.issues();
    if (issue !== undefined && !this.#isLogged) logger.warn({}, issue.message);
    if (this.#isLogged && this.isTrusted)
      logger.info({}, 'the clock is trusted again, so expiry, timers and backup retention resume');
    this.#isLogged = !this.isTrusted && (this.#isLogged || issue !== undefined);
  }
}

function machineOf({ payload }: GossipEntry): string | undefined {
  return payload[PAYLOAD_KEY]?.slice(0, MACHINE_LENGTH);
}

function isRunning({ status }: GossipEntry): boolean {
  return status === 'alive' || status === 'suspect';
}

/** Chooses running peers on as many machines as possible, and then those that have not been heard from. */
function chooseWitnesses(peers: readonly GossipEntry[]): readonly GossipEntry[] {
  const running = peers.filter(isRunning);
  return [...Map.groupBy(running, machineOf)]
    .flatMap(([machine, entries]) =>
      entries.map((entry, at) => ({ entry, rank: machine === undefined ? peers.length : at })),
    )
    .sort((a, b) => a.rank - b.rank)
    .slice(0, WITNESSES_MAX)
    .map(({ entry }) => entry);
}
