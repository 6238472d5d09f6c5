/**
 * The SWIM membership protocol, as a state machine.
 *
 *     alive ── no ack in a period, directly or through relays ──▶ suspect ── no refutation in time ──▶ dead
 *       ▲                                                            │                                   │
 *       └───────── a higher incarnation from the instance itself ────┴───────────────────────────────────┘
 *
 * In each period, one other instance is pinged, in rounds of random order. Dead instances are pinged too, so that they
 * can return. Known entries are piggybacked on pings and acks. Every packet includes the sender's view of the
 * recipient, which is how a live instance learns that it must refute a suspicion.
 *
 * The result is only an estimate, and no safety property may depend on it. Two rules reduce false suspicions: an
 * instance is suspected only if relays could not reach it either, and time in which this process was stalled is not
 * counted.
 *
 * The module does no I/O: `stepGossip` takes one input and the current time, and returns the datagrams to send. It
 * never throws because of a received datagram.
 */
import { unreachable } from '../../foundation/assert.ts';
import { type GossipEntry, INCARNATION_MAX, unheardEntry } from './entry.ts';
import { type GossipState, type GossipTimes, nextTickMs } from './gossip-state.ts';
import {
  type Answered,
  type GossipDatagram,
  GossipWork,
  type Moment,
  shuffled,
} from './gossip-work.ts';
import { receive } from './receive.ts';

export type GossipInput =
  | { readonly kind: 'tick' }
  /** `from` is the source address, to which a response goes. */
  | { readonly kind: 'datagram'; readonly bytes: Uint8Array; readonly from: string }
  | { readonly kind: 'payload'; readonly key: string; readonly value: string }
  /** Sets the members from the cluster config. With an empty list, every instance that is heard of is accepted. */
  | {
      readonly kind: 'configure';
      readonly uris: readonly string[];
      readonly suspectTimeoutMs: number;
      /** The timing from the next period on. If omitted, it stays as it is. */
      readonly times?: GossipTimes | undefined;
    }
  /** Pings whichever instance is at this address. */
  | { readonly kind: 'probe'; readonly uri: string }
  | { readonly kind: 'leave' };

export interface GossipStep {
  readonly state: GossipState;
  readonly datagrams: readonly GossipDatagram[];
  /** True if any entry has changed. */
  readonly isChanged: boolean;
  /** The acks that this step received. */
  readonly answered: readonly Answered[];
  /** The sender of the datagram, whether or not the config lists it. */
  readonly sender: GossipEntry | undefined;
  /** Why the datagram was ignored, if it was. */
  readonly refusal: string | undefined;
}

/**
 * When the config adds members, this instance immediately exchanges its full gossip state with at most this many of
 * them. It learns about the other new members from those exchanges.
 */
const GREETED = 8;

export function stepGossip(state: GossipState, input: GossipInput, moment: Moment): GossipStep {
  const work = new GossipWork(state, moment);
  const refusal = apply(work, input);
  const { datagrams, isChanged, answered, sender } = work;
  return { state: work.state, datagrams, isChanged, answered, sender, refusal };
}

function apply(work: GossipWork, input: GossipInput): string | undefined {
  switch (input.kind) {
    case 'tick':
      tick(work);
      return undefined;
    case 'datagram':
      return receive(work, input.bytes, input.from);
    case 'payload':
      setPayload(work, input.key, input.value);
      return undefined;
    case 'configure':
      work.times = input.times ?? work.times;
      configure(work, input.uris, input.suspectTimeoutMs);
      return undefined;
    case 'probe':
      work.sequence += 1;
      work.send({ to: input.uri, kind: 'ping', sequence: work.sequence, recipient: undefined });
      return undefined;
    case 'leave':
      leave(work);
      return undefined;
    default:
      return unreachable(input);
  }
}

function setPayload(work: GossipWork, key: string, value: string): void {
  const { own } = work;
  if (own.payload[key] === value) return;
  work.put({
    ...own,
    incarnation: Math.min(own.incarnation + 1, INCARNATION_MAX),
    payload: { ...own.payload, [key]: value },
  });
}

function configure(work: GossipWork, uris: readonly string[], suspectTimeoutMs: number): void {
  const { self } = work.before;
  work.suspectTimeoutMs = suspectTimeoutMs;
  work.allowed = uris.length === 0 ? undefined : new Set([self, ...uris]);
  for (const uri of [...work.heard.keys()]) {
    if (!work.isAllowed(uri)) forget(work, uri);
  }
  const added = uris.filter((uri) => !work.heard.has(uri));
  // The new members' entries are stored but not gossiped, because the other instances get them from the same config.
  for (const uri of added) work.put(unheardEntry(uri));
  for (const uri of shuffled(added, work.moment.chance).slice(0, GREETED)) sync(work, uri);
  // The round of pings is restarted, because the new members would otherwise not be pinged until the next round.
  if (added.length > 0) work.round = [];
}

function forget(work: GossipWork, uri: string): void {
  work.heard.delete(uri);
  work.news.delete(uri);
  if (work.pending?.uri === uri) work.pending = undefined;
  work.isChanged = true;
}

/** Announces that this instance leaves. Peers stop pinging it, and it no longer refutes claims about itself. */
function leave(work: GossipWork): void {
  if (work.own.status === 'left') return;
  work.put({ ...work.own, status: 'left' });
  work.pending = undefined;
  for (const entry of work.others(({ status }) => status === 'alive' || status === 'suspect')) {
    work.send({ to: entry.uri, kind: 'word', sequence: 0, recipient: entry });
  }
}

function tick(work: GossipWork): void {
  const { nowMs } = work.moment;
  const { ackTimeoutMs, periodMs, syncPeriodMs } = work.before.times;
  const lateMs = nowMs - nextTickMs(work.before);
  if (lateMs > ackTimeoutMs) excuseLateAcks(work, lateMs);
  for (const { entry, suspectUntilMs = Number.POSITIVE_INFINITY } of [...work.heard.values()]) {
    if (nowMs >= suspectUntilMs) work.judge(entry.uri, 'dead');
  }
  const hasLeft = work.own.status === 'left';
  if (nowMs < work.periodDueMs) askHelpers(work);
  else if (hasLeft) work.periodDueMs = nowMs + periodMs;
  else beginPeriod(work);
  if (nowMs < work.syncDueMs) return;
  work.syncDueMs = nowMs + syncPeriodMs;
  const [other] = work.others(({ status }) => status === 'alive');
  if (other !== undefined && !hasLeft) sync(work, other.uri);
}

/** Extends the timeouts after this process has stalled, because acks that arrived meanwhile have not been read yet. */
function excuseLateAcks(work: GossipWork, lateMs: number): void {
  const graceMs = lateMs + work.before.times.ackTimeoutMs;
  for (const [uri, heard] of work.heard) {
    const { suspectUntilMs } = heard;
    if (suspectUntilMs !== undefined)
      work.heard.set(uri, { ...heard, suspectUntilMs: suspectUntilMs + graceMs });
  }
  if (work.pending === undefined) return;
  work.pending = { ...work.pending, sentMs: work.pending.sentMs + graceMs };
  work.periodDueMs += graceMs;
}

function askHelpers(work: GossipWork): void {
  const { pending, moment } = work;
  const { ackTimeoutMs, helpers } = work.before.times;
  if (pending === undefined || pending.isHelped || moment.nowMs < pending.sentMs + ackTimeoutMs)
    return;
  work.pending = { ...pending, isHelped: true };
  const { uri, sequence } = pending;
  const recipient = work.entryOf(uri);
  // The target may have a new IP address, so it is also pinged directly again. `isRepeated` forces a new DNS lookup.
  work.send({ to: uri, kind: 'ping', sequence, recipient, isRepeated: true });
  const able = work.others((entry) => entry.status === 'alive' && entry.uri !== uri);
  for (const helper of able.slice(0, helpers)) {
    work.send({ to: helper.uri, kind: 'ping', sequence, recipient });
  }
}

function beginPeriod(work: GossipWork): void {
  const { nowMs, wallMs } = work.moment;
  const { pending, before } = work;
  // The target of an unanswered ping becomes a suspect, unless its incarnation has changed since the ping was sent.
  // A new incarnation can mean that the target has just started or restarted. The ping may then have come too early, or
  // gone to the old IP address.
  const isSame = pending?.incarnation === work.entryOf(pending?.uri ?? '')?.incarnation;
  if (pending !== undefined && isSame && before.isSuspicious) work.judge(pending.uri, 'suspect');
  // The new period is counted from when it was due to begin, not from now, so that late ticks do not add up. But it is
  // backdated by at most `ackTimeoutMs`, so that after a long stall the new ping still has time to be answered.
  const { periodMs, ackTimeoutMs } = before.times;
  work.periodDueMs = Math.max(work.periodDueMs, nowMs - ackTimeoutMs) + periodMs;
  const next = nextOfRound(work);
  if (next === undefined) {
    work.pending = undefined;
    return;
  }
  const { uri, incarnation } = next;
  work.sequence += 1;
  const { sequence } = work;
  const sent = { sentMs: nowMs, sentWallMs: wallMs };
  work.pending = { uri, incarnation, sequence, ...sent, isHelped: false };
  work.send({ to: uri, kind: 'ping', sequence, recipient: next });
}

function nextOfRound(work: GossipWork): GossipEntry | undefined {
  for (let isNew = false; ; isNew = true) {
    while (work.round.length > 0) {
      const [uri = '', ...others] = work.round;
      work.round = others;
      const entry = work.entryOf(uri);
      if (entry !== undefined && entry.status !== 'left') return entry;
    }
    if (isNew) return undefined;
    work.round = work.others(({ status }) => status !== 'left').map(({ uri }) => uri);
  }
}

function sync(work: GossipWork, uri: string): void {
  work.sequence += 1;
  work.send({ to: uri, kind: 'sync', sequence: work.sequence, recipient: work.entryOf(uri) });
}
