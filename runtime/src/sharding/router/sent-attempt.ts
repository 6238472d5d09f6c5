/** One attempt of a routed call, from when it is sent to a leader until it has an answer or another leader has taken over. */
import type { KnownLeader } from '../../failover/leadership-engine.ts';
import type { Completion } from '../../foundation/async/completion.ts';
import type { BucketCall } from '../buckets/bucket-call.ts';
import type { Flight } from './replica-set-gate.ts';
import { ReplicaSetGate } from './replica-set-gate.ts';
import { type Attempt, judge, overtaken } from './router-attempt.ts';

export interface Destination {
  readonly gate: ReplicaSetGate;
  readonly leader: KnownLeader;
}

export class SentAttempt implements Flight, Completion<unknown> {
  readonly gate: ReplicaSetGate;
  readonly leader: KnownLeader;
  readonly sentMs: number;
  readonly mode: 'read' | 'write';
  readonly requestTimeoutMs: number | undefined;
  readonly #ended: (attempt: Attempt) => void;
  readonly #land: () => boolean;

  /** `ended` is called once, although a reply may still arrive after the attempt was overtaken. */
  constructor(
    call: BucketCall,
    { gate, leader }: Destination,
    sentMs: number,
    ended: (attempt: Attempt) => void,
  ) {
    this.gate = gate;
    this.leader = leader;
    this.sentMs = sentMs;
    this.mode = call.isRead === true ? 'read' : call.mode;
    this.requestTimeoutMs = call.requestTimeoutMs;
    this.#ended = ended;
    this.#land = gate.sent(this);
  }

  resolve(value: unknown): void {
    const isAwaited = this.#land();
    this.gate.heard();
    if (isAwaited) this.#ended({ kind: 'answered', value });
  }

  /** One failure can end many attempts, which the connection notifies one by one. Each is judged after that. */
  reject(error: unknown): void {
    const isAwaited = this.#land();
    void Promise.resolve().then(() => {
      const attempt = judge(error, this, this);
      if (isAwaited) this.#ended(attempt);
    });
  }

  overtaken(by: KnownLeader): void {
    if (this.#land()) this.#ended(overtaken(this, this.leader, by, this.gate.nameOf));
  }
}
