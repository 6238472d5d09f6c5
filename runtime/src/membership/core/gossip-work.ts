/**
 * The working state of one gossip step: a mutable copy of the state, and the step's outputs.
 *
 * Every received entry goes through `believe` or `believeFirstHand`. They update the entry, start spreading the change,
 * and refute false claims about this instance.
 */
import {
  believed,
  type GossipEntry,
  type GossipStatus,
  INCARNATION_MAX,
  isExhausted,
  samePayload,
  unheardEntry,
} from './entry.ts';
import type { GossipState, GossipTimes, Heard, PendingPing } from './gossip-state.ts';
import { encodePacket, type PacketHead, type PacketKind } from './packet.ts';

/** The time and the source of randomness for one step. */
export interface Moment {
  readonly nowMs: number;
  readonly wallMs: number;
  /** Returns a new random number from 0 (inclusive) to 1 (exclusive). */
  readonly chance: () => number;
}

export interface GossipDatagram {
  /** The destination as `host:port`. A request goes to an instance's `uri`, and a response to the request's source. */
  readonly to: string;
  readonly bytes: Uint8Array;
  /** True if the previous datagram to this destination got no response. */
  readonly isRepeated?: boolean;
}

export interface Answered {
  readonly uri: string;
  readonly sequence: number;
  /** The time of the sender's machine. */
  readonly wallMs: number;
}

export interface Letter {
  /** The address that the packet is sent to, which may be that of a relay. */
  readonly to: string;
  readonly kind: PacketKind;
  readonly sequence: number;
  /**
   * The entry of the instance that the packet is meant for. Undefined means that any instance at `to` may accept it.
   */
  readonly recipient: GossipEntry | undefined;
  /** The entries that take priority over all others in the packet. */
  readonly first?: readonly GossipEntry[];
  readonly isRepeated?: boolean;
}

export class GossipWork {
  readonly before: GossipState;
  readonly moment: Moment;
  readonly heard: Map<string, Heard>;
  readonly news: Map<string, number>;
  allowed: ReadonlySet<string> | undefined;
  times: GossipTimes;
  suspectTimeoutMs: number;
  round: readonly string[];
  pending: PendingPing | undefined;
  sequence: number;
  periodDueMs: number;
  syncDueMs: number;
  readonly datagrams: GossipDatagram[] = [];
  readonly answered: Answered[] = [];
  sender: GossipEntry | undefined;
  isChanged = false;

  constructor(before: GossipState, moment: Moment) {
    this.before = before;
    this.moment = moment;
    this.heard = new Map(before.heard);
    this.news = new Map(before.news);
    this.allowed = before.allowed;
    this.times = before.times;
    this.suspectTimeoutMs = before.suspectTimeoutMs;
    this.round = before.round;
    this.pending = before.pending;
    this.sequence = before.sequence;
    this.periodDueMs = before.periodDueMs;
    this.syncDueMs = before.syncDueMs;
  }

  get state(): GossipState {
    const { heard, news, allowed, times, suspectTimeoutMs, round } = this;
    const { pending, sequence, periodDueMs, syncDueMs } = this;
    const written = { heard, news, allowed, times, suspectTimeoutMs, round };
    return { ...this.before, ...written, pending, sequence, periodDueMs, syncDueMs };
  }

  get own(): GossipEntry {
    return this.entryOf(this.before.self) ?? unheardEntry(this.before.self);
  }

  entryOf(uri: string): GossipEntry | undefined {
    return this.heard.get(uri)?.entry;
  }

  isAllowed(uri: string): boolean {
    return this.allowed?.has(uri) ?? true;
  }

  /** Returns the matching entries of other instances, in random order. */
  others(isWanted: (entry: GossipEntry) => boolean): GossipEntry[] {
    const entries: GossipEntry[] = [];
    for (const [uri, { entry }] of this.heard) {
      if (uri !== this.before.self && isWanted(entry)) entries.push(entry);
    }
    return shuffled(entries, this.moment.chance);
  }

  believe(heard: GossipEntry): void {
    if (heard.uri === this.before.self) return this.#hearOfSelf(heard);
    if (!isExhausted(heard)) this.#merge(heard);
  }

  /**
   * Merges what another instance reports about itself. If the known entry has an implausibly high incarnation
   * (`isExhausted`), a normal merge would keep that entry forever, so the report simply replaces it.
   */
  believeFirstHand(heard: GossipEntry): void {
    const known = this.entryOf(heard.uri);
    if (known === undefined || !isExhausted(known)) return this.#merge(heard);
    const isSame = known.incarnation === heard.incarnation && known.status === heard.status;
    if (!isSame || !samePayload(known, heard)) this.put(heard);
  }

  #merge(heard: GossipEntry): void {
    if (!this.isAllowed(heard.uri)) return;
    const known = this.entryOf(heard.uri);
    const entry = believed(known, heard);
    if (entry === known) return;
    this.put(entry);
    // The change is spread to the others, in a number of packets that grows with the logarithm of the cluster size.
    this.news.set(entry.uri, Math.floor(Math.log2(this.heard.size)) + 2);
  }

  put(entry: GossipEntry): void {
    const { nowMs, wallMs } = this.moment;
    const clockDeltaMs = this.heard.get(entry.uri)?.clockDeltaMs;
    this.heard.set(entry.uri, {
      entry,
      sinceMs: wallMs,
      ...(entry.status === 'suspect' && { suspectUntilMs: nowMs + this.suspectTimeoutMs }),
      ...(clockDeltaMs !== undefined && { clockDeltaMs }),
    });
    this.isChanged = true;
  }

  /** Sets another instance's status from this instance's own observation. */
  judge(uri: string, status: GossipStatus): void {
    const entry = this.entryOf(uri);
    if (entry !== undefined) this.#merge({ ...entry, status });
  }

  send(letter: Letter): void {
    const { self, cluster } = this.before;
    const head: PacketHead = {
      cluster,
      kind: letter.kind,
      sequence: letter.sequence,
      hops: 0,
      wallMs: this.moment.wallMs,
      from: this.own,
      to: letter.recipient,
    };
    const excluded = new Set([self, letter.recipient?.uri]);
    const first = letter.first ?? [];
    for (const { uri } of first) excluded.add(uri);
    const news = [...this.news].toSorted(([a, m], [b, n]) => n - m || (a < b ? -1 : 1));
    const fresh = news.flatMap(([uri]) => (excluded.has(uri) ? [] : (this.entryOf(uri) ?? [])));
    for (const { uri } of fresh) excluded.add(uri);
    const rest = this.others(({ uri }) => !excluded.has(uri));
    const { bytes, carried } = encodePacket(head, [...first, ...fresh, ...rest]);
    const { to, isRepeated = false } = letter;
    this.datagrams.push({ to, bytes, ...(isRepeated && { isRepeated }) });
    for (const { uri } of carried) this.#countSent(uri);
    if (letter.recipient !== undefined) this.#countSent(letter.recipient.uri);
  }

  #countSent(uri: string): void {
    const left = this.news.get(uri);
    if (left === undefined) return;
    if (left > 1) this.news.set(uri, left - 1);
    else this.news.delete(uri);
  }

  /**
   * Refutes any claim about this instance that differs from its own entry, by raising its incarnation. The refutation
   * need not be queued for spreading, because every packet carries the sender's own entry.
   */
  #hearOfSelf(heard: GossipEntry): void {
    const { own } = this;
    // An instance that has left refutes nothing, and an older incarnation needs no refutation.
    if (own.status === 'left' || heard.incarnation < own.incarnation) return;
    const isTrue = heard.status === 'alive' && samePayload(heard, own);
    if (heard.incarnation === own.incarnation && isTrue) return;
    if (heard.incarnation < INCARNATION_MAX)
      this.put({ ...own, incarnation: heard.incarnation + 1 });
  }
}

export function shuffled<T>(items: readonly T[], chance: () => number): T[] {
  const mixed = [...items];
  for (let last = mixed.length - 1; last > 0; last--) {
    const place = Math.floor(chance() * (last + 1));
    [mixed[last], mixed[place]] = [mixed[place] as T, mixed[last] as T];
  }
  return mixed;
}
