/**
 * Tracks which instances are alive, and spreads a small payload from each, by running the SWIM state machine in
 * `core/gossip.ts`. The view is eventually consistent, so no safety property may depend on it alone.
 *
 * The service needs only datagrams and a clock, so it works before the instance has a config or has loaded its rows.
 */

import { hostPortSchema } from '../contract/cluster-config.ts';
import { WakeUp } from '../foundation/async/wake-up.ts';
import { within } from '../foundation/async/within.ts';
import type { Clock } from '../foundation/clock.ts';
import type { Logger } from '../foundation/logger.ts';
import type { Random } from '../foundation/random.ts';
import type { Datagrams } from '../net/datagrams.ts';
import { firstIncarnation, type GossipEntry } from './core/entry.ts';
import { type GossipInput, type GossipStep, stepGossip } from './core/gossip.ts';
import {
  type GossipState,
  type GossipTimes,
  type Heard,
  nextTickMs,
  startGossip,
} from './core/gossip-state.ts';
import type { Answered, GossipDatagram } from './core/gossip-work.ts';
import type { Membership } from './membership.ts';

export interface MembershipServiceOptions {
  /** The `host:port` of this instance, as the others know it. */
  readonly uri: string;
  /** The number of times that the process has started. */
  readonly incarnation: number;
  readonly clusterUuid: string;
  readonly datagrams: Datagrams;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

export type ProbeAnswer =
  | { readonly kind: 'answered'; readonly uri: string }
  | {
      readonly kind: 'failed';
      readonly why: 'parse error' | 'ping was not sent' | 'no response';
    };

/** Longer payload values are truncated, because the payload is part of every packet. */
const VALUE_LENGTH_MAX = 128;

const SENDERS_MAX = 1000;

export class MembershipService implements Membership {
  readonly #options: MembershipServiceOptions;
  readonly #wakeUp: WakeUp;
  readonly #listeners = new Set<() => void>();
  readonly #probes = new Map<number, (answer: Answered) => void>();
  readonly #refused = new Map<string, number>();
  /** The recent senders by `uri`, oldest first. */
  readonly #senders = new Map<string, { readonly entry: GossipEntry; readonly atMs: number }>();
  #onClock: ((wallMs: number) => void) | undefined;
  #state: GossipState;
  #entries: readonly GossipEntry[] | undefined;

  constructor(options: MembershipServiceOptions) {
    this.#options = options;
    const { uri, incarnation, clusterUuid, datagrams, clock } = options;
    this.#wakeUp = new WakeUp(clock);
    this.#state = startGossip({
      uri,
      incarnation: firstIncarnation(incarnation),
      cluster: clusterUuid,
      nowMs: clock.monotonicMs(),
      wallMs: clock.wallMs(),
    });
    datagrams.onDatagram((bytes, from) => {
      this.#step({ kind: 'datagram', bytes, from });
    });
  }

  entries(): readonly GossipEntry[] {
    this.#entries ??= this.heard().map(({ entry }) => entry);
    return this.#entries;
  }

  /** Like `entries`, but with the local details of each entry, such as its age and clock skew. */
  heard(): readonly Heard[] {
    return [...this.#state.heard.values()].toSorted((a, b) => (a.entry.uri < b.entry.uri ? -1 : 1));
  }

  /** Instances that sent a datagram lately, including those that the config does not name. */
  senders(): readonly GossipEntry[] {
    const { heard, times } = this.#state;
    // A running instance pings every known member once per round. A sender that has been silent for about two rounds
    // is therefore left out.
    const sinceMs = this.#options.clock.monotonicMs() - 2 * (heard.size + 10) * times.periodMs;
    return [...this.#senders.values()]
      .filter(({ entry, atMs }) => atMs >= sinceMs && entry.status !== 'left')
      .map(({ entry }) => entry);
  }

  /** The number of ignored datagrams, by reason. */
  get refused(): ReadonlyMap<string, number> {
    return this.#refused;
  }

  setPayload(key: string, value: string): void {
    this.#step({ kind: 'payload', key, value: value.slice(0, VALUE_LENGTH_MAX) });
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Sets the members from the cluster config. */
  configure(uris: readonly string[], suspectTimeoutMs: number, times?: GossipTimes): void {
    this.#step({ kind: 'configure', uris, suspectTimeoutMs, times });
  }

  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      this.#step({ kind: 'tick' });
      const delayMs = nextTickMs(this.#state) - this.#options.clock.monotonicMs();
      await this.#wakeUp.sleep(Math.max(0, delayMs), signal);
    }
  }

  /** Checks whether an instance of this cluster is at the address, even one that the config does not list. */
  async probe(uri: string): Promise<ProbeAnswer> {
    if (!hostPortSchema.safeParse(uri).success) return { kind: 'failed', why: 'parse error' };
    const step = this.#take({ kind: 'probe', uri });
    const { sequence, times } = step.state;
    let found = '';
    const answer = new Promise<void>((resolve) => {
      this.#probes.set(sequence, (by) => {
        found = by.uri;
        resolve();
      });
    });
    try {
      const sent = await Promise.all(step.datagrams.map((datagram) => this.#send(datagram)));
      if (sent.includes(false)) return { kind: 'failed', why: 'ping was not sent' };
      const isAnswered = await within(this.#options.clock, times.ackTimeoutMs, answer);
      if (!isAnswered) return { kind: 'failed', why: 'no response' };
      return { kind: 'answered', uri: found };
    } finally {
      this.#probes.delete(sequence);
    }
  }

  /** Sets the listener for the time in each ack. An ack may have been delayed, so that time is only a hint. */
  onClock(listener: (wallMs: number) => void): void {
    this.#onClock = listener;
  }

  /** Returns a peer's wall time minus the local monotonic time, or undefined if it does not respond in time. */
  async readClock(uri: string, limitMs: number, signal: AbortSignal): Promise<number | undefined> {
    const { clock } = this.#options;
    const sentMs = clock.monotonicMs();
    const { state, datagrams } = this.#take({ kind: 'probe', uri });
    const answered = new WakeUp(clock);
    let offsetMs: number | undefined;
    this.#probes.set(state.sequence, (answer) => {
      const tookMs = clock.monotonicMs() - sentMs;
      if (answer.uri === uri && tookMs <= limitMs) offsetMs = answer.wallMs - sentMs - tookMs / 2;
      answered.wake();
    });
    // The ping is repeated, because the first after a start is dropped while the peer's name is being looked up.
    for (const share of [0.05, 0.25, 0.7]) {
      if (offsetMs !== undefined || signal.aborted) break;
      for (const datagram of datagrams) void this.#send(datagram);
      await answered.sleep(share * limitMs, signal);
    }
    this.#probes.delete(state.sequence);
    return offsetMs;
  }

  /** Announces that this instance leaves, and resolves when the datagrams are sent. */
  async leave(): Promise<void> {
    const { datagrams } = this.#take({ kind: 'leave' });
    await Promise.all(datagrams.map((datagram) => this.#send(datagram)));
  }

  async close(): Promise<void> {
    await this.#options.datagrams.close();
  }

  #step(input: GossipInput): void {
    for (const datagram of this.#take(input).datagrams) void this.#send(datagram);
  }

  #take(input: GossipInput): GossipStep {
    const { clock, random } = this.#options;
    const plannedMs = nextTickMs(this.#state);
    const step = stepGossip(this.#state, input, {
      nowMs: clock.monotonicMs(),
      wallMs: clock.wallMs(),
      chance: () => random.fraction(),
    });
    const before = this.#state;
    this.#state = step.state;
    if (step.refusal !== undefined) this.#refuse(step.refusal);
    if (step.sender !== undefined) this.#noteSender(step.sender);
    for (const answer of step.answered) this.#noteAnswer(answer);
    if (input.kind !== 'tick' && nextTickMs(step.state) < plannedMs) this.#wakeUp.wake();
    if (step.isChanged) this.#changed(before);
    return step;
  }

  #noteAnswer(answer: Answered): void {
    this.#probes.get(answer.sequence)?.(answer);
    this.#onClock?.(answer.wallMs);
  }

  #noteSender(entry: GossipEntry): void {
    this.#senders.delete(entry.uri);
    this.#senders.set(entry.uri, { entry, atMs: this.#options.clock.monotonicMs() });
    const [oldest] = this.#senders.keys();
    if (oldest !== undefined && this.#senders.size > SENDERS_MAX) this.#senders.delete(oldest);
  }

  #changed(before: GossipState): void {
    this.#entries = undefined;
    for (const { entry } of this.#state.heard.values()) {
      const { uri, status, incarnation } = entry;
      const last = before.heard.get(uri)?.entry.status;
      if (last === status || uri === this.#options.uri) continue;
      // A new member starts out as alive. That is no news, and would be one line per member on every instance.
      const level = last === undefined && status === 'alive' ? 'debug' : 'info';
      this.#options.logger[level]({ uri, status, last, incarnation }, 'gossip');
    }
    for (const listener of [...this.#listeners]) listener();
  }

  #refuse(reason: string): void {
    const times = (this.#refused.get(reason) ?? 0) + 1;
    this.#refused.set(reason, times);
    if (times === 1) this.#options.logger.warn({ reason }, 'a gossip datagram was ignored');
  }

  /** Returns whether the datagram was sent. The protocol treats an unsent datagram like a lost one. */
  async #send({ to, bytes, isRepeated = false }: GossipDatagram): Promise<boolean> {
    const { datagrams } = this.#options;
    const status = this.#state.heard.get(to)?.entry.status;
    // A target that is not responding may have a new IP address, so its cached DNS result is dropped.
    if (isRepeated || (status !== undefined && status !== 'alive')) datagrams.forget(to);
    try {
      await datagrams.send(to, bytes);
      return true;
    } catch {
      // A send error is not reported. The protocol detects the failure anyway, because no ack arrives.
      return false;
    }
  }
}
