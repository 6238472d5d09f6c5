/**
 * Checks two rules for the replication messages of a simulation run:
 * - When an instance promises to reject leaders of older terms, that promise must be on disk before it responds.
 * - When a follower accepts rows as coming from the leader of a term, that leader must really have sent them.
 *
 * It also delivers old responses to followers again, late and out of order, to test that duplicates do no harm.
 */

import type { Clock } from '../../../runtime/src/foundation/clock.ts';
import {
  type PullAnswer,
  type PullRequest,
  promiseAnswerSchema,
  pullAnswerSchema,
  pullRequestSchema,
} from '../../../runtime/src/replication/core/messages.ts';
import type { StorageService } from '../../../runtime/src/replication/storage-service.ts';
import type { SimulatedDisk } from '../../../runtime/src/test-doubles/simulated/simulated-disk.ts';
import type { Exchange } from '../../../runtime/src/test-doubles/simulated/simulated-peers.ts';
import { SeededRandom } from '../../../runtime/src/testing/seeded-random.ts';

const LATE_MS_MAX = 300;
const LATE_KEPT = 8;

export interface StreamWatchOptions {
  readonly seed: number;
  readonly violate: (text: string) => void;
  readonly diskOf: (uuid: string) => SimulatedDisk | undefined;
}

export class StreamWatch {
  readonly #options: StreamWatchOptions;
  /** A separate random number generator, so that replaying responses does not change which faults a seed produces. */
  readonly #random: SeededRandom;
  readonly #again: number;
  /**
   * The WAL batches that leaders have sent. The outer key is the sending leader's term. The inner map goes from a
   * batch's first sequence number to the term in which the batch was written.
   */
  readonly #given = new Map<number, Map<number, number>>();
  late = 0;

  constructor(options: StreamWatchOptions) {
    this.#options = options;
    this.#random = new SeededRandom(options.seed + 0x5ca1e);
    this.#again = this.#random.pick([0, 0.05, 0.3]);
  }

  /** Observes a response when it is produced. */
  answered({ to, method, body, answer }: Exchange): void {
    if (method === 'leadership.promise') this.#promised(to, answer);
    if (method !== 'replication.pull') return;
    const { term } = pullRequestSchema.parse(body);
    const rows = pullAnswerSchema.parse(answer);
    if (rows.kind !== 'rows') return;
    const given = this.#given.get(term) ?? new Map<number, number>();
    this.#given.set(term, given);
    for (const batch of rows.batches) given.set(batch.firstSequence, batch.term);
  }

  /** Observes the rows that a follower accepts. `clock` is the clock of the follower's process. */
  follow(uuid: string, storage: StorageService, clock: Clock): void {
    const receive = storage.intake.receive.bind(storage.intake);
    const receiveNow = storage.intake.receiveNow.bind(storage.intake);
    const recent: (readonly [PullRequest, PullAnswer])[] = [];
    const again = async (): Promise<void> => {
      const [request, answer] = this.#random.pick(recent);
      await clock.sleep(this.#random.fraction() * LATE_MS_MAX);
      this.late += 1;
      this.#received(uuid, answer, await receive(request, answer));
    };
    const remember = (request: PullRequest, answer: PullAnswer): void => {
      recent.push([request, answer]);
      if (recent.length > LATE_KEPT) recent.shift();
      // The replay may fail because the process has exited, which is harmless.
      if (this.#random.chance(this.#again)) again().catch(() => undefined);
    };
    storage.intake.receive = async (request, answer, ask) => {
      remember(request, answer);
      const isReceived = await receive(request, answer, ask);
      this.#received(uuid, answer, isReceived);
      return isReceived;
    };
    storage.intake.receiveNow = (request, answer, ask) => {
      const isReceived = receiveNow(request, answer, ask);
      if (isReceived) remember(request, answer);
      this.#received(uuid, answer, isReceived);
      return isReceived;
    };
  }

  #promised(uuid: string, answer: unknown): void {
    const { promisedTerm } = promiseAnswerSchema.parse(answer);
    const bytes = this.#options.diskOf(uuid)?.peek('promised.json');
    const text = new TextDecoder().decode(bytes);
    const record = (bytes === undefined ? {} : JSON.parse(text)) as { promisedTerm?: number };
    if ((record.promisedTerm ?? 0) >= promisedTerm) return;
    this.#options.violate(
      `${uuid} told its position before its promise of ${promisedTerm} was durable`,
    );
  }

  #received(uuid: string, answer: PullAnswer, isReceived: boolean): void {
    if (!isReceived || answer.kind !== 'rows') return;
    const given = this.#given.get(answer.term);
    const strange = answer.batches.find(
      ({ firstSequence, term }) => given?.get(firstSequence) !== term,
    );
    if (strange === undefined) return;
    const { firstSequence, term } = strange;
    this.#options.violate(
      `${uuid} took row ${firstSequence} of term ${term}, which no leader of ${answer.term} gave`,
    );
  }
}
