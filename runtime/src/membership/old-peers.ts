/**
 * Tracks which instances run version 0.1.0, whose gossip is unencrypted. An unencrypted datagram does not prove that
 * its sender is old, because anyone could forge one to turn off encryption. Such a datagram only triggers a call of
 * `gossip.is-sealed` at the instance's configured HTTP address. The instance counts as old if it lacks that method.
 */
import type { Clock } from '../foundation/clock.ts';
import { ClusterError } from '../foundation/errors.ts';
import type { Logger } from '../foundation/logger.ts';

export interface OldPeersOptions {
  /** Asks an instance whether it encrypts its gossip, by calling `instanceMethods.isSealed`. */
  readonly ask: (httpUri: string) => Promise<unknown>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly logger: Logger;
}

interface Peer {
  readonly httpUri: string;
  kind: 'unknown' | 'old' | 'sealing';
  askedMs: number;
  confirmedMs: number;
  /**
   * Defined only while the peer is being asked whether it encrypts. These callbacks run if the outcome changes whether
   * the peer counts as old.
   */
  waiting: (() => void)[] | undefined;
}

const ASK_INTERVAL_MS = 500;
/** An old instance that is silent for this long is forgotten, so that plaintext is not accepted forever. */
const SILENCE_MS = 60_000;
const WAITING_MAX = 4;
/** Once this many peers encrypt their gossip and none is known not to, the others are assumed to encrypt it too. */
const SAMPLE = 8;

export class OldPeers {
  readonly #options: OldPeersOptions;
  #peers: ReadonlyMap<string, Peer> = new Map();

  constructor(options: OldPeersOptions) {
    this.#options = options;
  }

  /** `httpUris` maps the `uri` of each other instance to its HTTP address. */
  configure(httpUris: ReadonlyMap<string, string>): void {
    const peerAt = (uri: string, httpUri: string): Peer => {
      const known = this.#peers.get(uri);
      if (known?.httpUri === httpUri) return known;
      return { httpUri, kind: 'unknown', askedMs: -Infinity, confirmedMs: 0, waiting: undefined };
    };
    this.#peers = new Map([...httpUris].map(([uri, httpUri]) => [uri, peerAt(uri, httpUri)]));
  }

  get exist(): boolean {
    return [...this.#peers.values()].some(({ kind }) => kind === 'old');
  }

  /**
   * Whether a peer of unknown version should be asked before it has failed to respond. Each question opens an HTTP
   * connection, so asking all peers would connect every instance of a large cluster to every other.
   */
  get areLikely(): boolean {
    const sealing = [...this.#peers.values()].filter(({ kind }) => kind === 'sealing');
    return sealing.length < SAMPLE || this.exist;
  }

  kindOf(uri: string): Peer['kind'] | undefined {
    return this.#peers.get(uri)?.kind;
  }

  /** Records that an encrypted packet came from this instance. */
  noteSealing(uri: string): void {
    const peer = this.#peers.get(uri);
    if (peer !== undefined) peer.kind = 'sealing';
  }

  /**
   * Asks the instance whether it encrypts its gossip, unless it was asked a moment ago. `onChange` is called if the
   * answer changes whether the instance counts as running version 0.1.0.
   */
  check(uri: string, onChange: () => void): void {
    const peer = this.#peers.get(uri);
    const nowMs = this.#options.clock.monotonicMs();
    if (peer === undefined) return;
    if (peer.waiting === undefined && nowMs - peer.askedMs >= ASK_INTERVAL_MS) {
      peer.askedMs = nowMs;
      peer.waiting = [];
      void this.#ask(uri, peer);
    }
    if (peer.waiting !== undefined && peer.waiting.length < WAITING_MAX)
      peer.waiting.push(onChange);
  }

  async #ask(uri: string, peer: Peer): Promise<void> {
    const { ask, clock, logger } = this.#options;
    const answer = await ask(peer.httpUri).then(
      () => 'sealing' as const,
      (error: unknown) =>
        error instanceof ClusterError && error.code === 'NOT_FOUND' ? 'old' : undefined,
    );
    const { kind: before, waiting = [] } = peer;
    peer.waiting = undefined;
    if (answer !== undefined) peer.confirmedMs = clock.monotonicMs();
    const isGone = before === 'old' && clock.monotonicMs() - peer.confirmedMs > SILENCE_MS;
    peer.kind = answer ?? (isGone ? 'unknown' : before);
    if ((before === 'old') === (peer.kind === 'old')) return;
    if (peer.kind === 'old')
      logger.warn(
        { uri },
        'an instance runs version 0.1.0; gossip is unauthenticated until it is upgraded',
      );
    for (const run of waiting) run();
  }
}
