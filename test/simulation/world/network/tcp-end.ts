/**
 * One end of a TCP connection, as a kernel keeps it. Bytes arrive in order. During a partition they are retransmitted
 * with Linux's backoff, so a connection survives a short one, and resumes only some time after it has ended.
 */
import { Queue } from '../../../../runtime/src/foundation/queue.ts';
import type { VirtualProcess } from '../process.ts';
import type { Host, Links, Owner } from './links.ts';

export type Segment = Buffer | 'FIN' | 'ECONNRESET' | 'ETIMEDOUT';

export interface TcpUser {
  readonly process: VirtualProcess;
  /** Is called in the process when `take` has something to return. */
  readable(): void;
  /** Is called in the process when `isFull` has become false. */
  writable(): void;
}

const RETRANSMIT_MIN_MS = 200;
const RETRANSMIT_MAX_MS = 120_000;
const RETRANSMITS_MAX = 15;
/** This many segments still arrive if only their acknowledgements are lost. */
const CONGESTION_WINDOW = 10;
/** The size of the send buffer and the peer's receive buffer together. */
const BUFFER_BYTES = 1 << 20;
/** Node sends ten keep-alive probes, one a second. */
const PROBES_MAX = 10;
const PROBE_INTERVAL_MS = 1000;

export class TcpEnd {
  readonly host: Host;
  keepAliveMs = Number.POSITIVE_INFINITY;
  readonly #links: Links;
  readonly #inbox = new Queue<{ readonly segment: Segment; readonly dueMs: number }>();
  #peer: TcpEnd = this;
  /** Undefined once this end is closed, so that the peer does not keep a dead process in memory. */
  #user: TcpUser | undefined;
  #unsent: Segment[] = [];
  #unacknowledged = 0;
  #bufferedBytes = 0;
  #postedMs = -1;
  #arrivedMs = 0;
  #isProbing = false;

  constructor({ links, host }: Owner, user: TcpUser, peer?: TcpEnd) {
    this.#links = links;
    this.host = host;
    this.#user = user;
    links.connections.add(this);
    if (peer === undefined) return;
    this.#peer = peer;
    peer.#peer = this;
  }

  get isFull(): boolean {
    return this.#bufferedBytes > BUFFER_BYTES;
  }

  send(segment: Segment): void {
    if (typeof segment !== 'string') {
      this.#bufferedBytes += segment.length;
      this.#links.record(this.host, this.#peer.host, segment);
    }
    if (this.#unacknowledged === 0 && this.#isLinked()) return this.#transmit(segment);
    if (this.#unacknowledged++ === 0) this.#retransmitLater(0);
    const fitsWindow = this.#unsent.length === 0 && this.#unacknowledged <= CONGESTION_WINDOW;
    if (fitsWindow && this.#reachesPeer()) this.#transmit(segment);
    else this.#unsent.push(segment);
  }

  /** Returns the next segment that has arrived. */
  take(): Segment | undefined {
    const first = this.#inbox.first;
    if (first === undefined || first.dueMs > this.#arrivedMs) return undefined;
    this.#inbox.shift();
    if (typeof first.segment !== 'string') this.#peer.#free(first.segment.length);
    return first.segment;
  }

  /** Like a kernel, it resets the connection if there is unread data, and otherwise ends it in order. */
  close(isAbrupt = false): void {
    if (!this.#links.connections.delete(this)) return;
    const hasUnread = typeof this.#inbox.first?.segment === 'object';
    this.#user = undefined;
    this.#inbox.clear();
    const hasPower = this.#links.reaches(this.host, this.host);
    if (isAbrupt || hasUnread || !hasPower) {
      this.#unsent = [];
      this.#sendReset();
    } else if (this.#peer.#user !== undefined) this.send('FIN');
  }

  reset(): void {
    this.#post('ECONNRESET');
  }

  /** Keep-alive probes are simulated only from the moment at which one could fail, so an idle connection has no events. */
  linksChanged(): void {
    if (this.#isProbing || this.keepAliveMs === Number.POSITIVE_INFINITY || this.#isLinked())
      return;
    this.#isProbing = true;
    const idleMs = (this.#links.time.nowMs - this.#arrivedMs) % this.keepAliveMs;
    this.#links.kernel.after(this.keepAliveMs - idleMs, () => this.#probe(0));
  }

  #probe(failed: number): void {
    // A kernel sends no probes while it retransmits.
    this.#isProbing = this.#user !== undefined && this.#unacknowledged === 0 && !this.#isLinked();
    if (!this.#isProbing) this.#resetIfPeerClosed();
    else if (failed === PROBES_MAX) this.#post('ETIMEDOUT');
    else this.#links.kernel.after(PROBE_INTERVAL_MS, () => this.#probe(failed + 1));
  }

  #retransmitLater(attempt: number): void {
    this.#links.kernel.after(Math.min(RETRANSMIT_MIN_MS * 2 ** attempt, RETRANSMIT_MAX_MS), () => {
      if (this.#isLinked()) {
        this.#unacknowledged = 0;
        for (const segment of this.#unsent.splice(0)) this.#transmit(segment);
        this.#resetIfPeerClosed();
      } else if (attempt < RETRANSMITS_MAX) this.#retransmitLater(attempt + 1);
      else this.#post('ETIMEDOUT');
    });
  }

  #transmit(segment: Segment): void {
    this.#peer.#post(segment);
    this.#resetIfPeerClosed();
  }

  #resetIfPeerClosed(): void {
    if (this.#peer.#user === undefined && this.#reachesPeer()) this.#peer.#sendReset();
  }

  #sendReset(): void {
    if (this.#reachesPeer()) this.#peer.reset();
  }

  /** A segment arrives together with the one before it if both were sent at once, or if it would overtake that one. */
  #post(segment: Segment): void {
    if (this.#user === undefined) return;
    const { nowMs } = this.#links.time;
    const previousMs = this.#inbox.last?.dueMs ?? -1;
    const dueMs =
      nowMs === this.#postedMs ? previousMs : Math.max(previousMs, nowMs + this.#links.latencyMs());
    this.#postedMs = nowMs;
    this.#inbox.push({ segment, dueMs });
    if (dueMs === previousMs) return;
    this.#user.process.after(dueMs - nowMs, () => {
      this.#arrivedMs = Math.max(this.#arrivedMs, dueMs);
      this.#user?.readable();
    });
  }

  #free(bytes: number): void {
    const wasFull = this.isFull;
    this.#bufferedBytes -= bytes;
    if (wasFull !== this.isFull)
      this.#user?.process.after(this.#links.latencyMs(), () => this.#user?.writable());
  }

  #reachesPeer(): boolean {
    return this.#links.reaches(this.host, this.#peer.host);
  }

  #isLinked(): boolean {
    return this.#links.reachesBothWays(this.host, this.#peer.host);
  }
}
