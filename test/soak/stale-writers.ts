/**
 * The writers of stale leader rounds. Each inserts its own rows over one persistent connection without waiting for
 * responses, so that requests pile up in the socket buffers of a frozen instance.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { errorNumber } from '../../runtime/src/foundation/error-numbers.ts';
import { key, requestType } from '../../runtime/src/net/core/iproto/protocol.ts';
import type { IprotoClient, IprotoReply } from '../support/clients/iproto-client.ts';

export interface StaleWrite {
  readonly row: RowKey;
  /** When the write was sent. The time is taken before the request is handed to the kernel. */
  readonly sentMs: number;
  outcome: 'open' | 'acknowledged' | 'refused';
  answeredMs?: number;
}

export type RowKey = readonly [round: number, writer: number, number: number];

const EVERY_MS = 8;
const BURST = 4;
const OUTSTANDING_MAX = 2000;
/** These errors mean that the instance is not the leader, and did not apply the request. */
const REFUSALS: ReadonlySet<number> = new Set<number>([
  errorNumber.READONLY,
  errorNumber.NONMASTER,
  errorNumber.LOADING,
]);

export class StaleWriter {
  readonly writes: StaleWrite[] = [];
  readonly surprises: string[] = [];
  readonly #client: IprotoClient;
  readonly #place: { readonly round: number; readonly writer: number; readonly space: number };
  readonly #running: Promise<void>;
  #isStopping = false;

  constructor(
    client: IprotoClient,
    place: { readonly round: number; readonly writer: number; readonly space: number },
  ) {
    this.#client = client;
    this.#place = place;
    this.#running = this.#run();
  }

  /** Whether every request has been answered, or the connection has closed. */
  get isQuiet(): boolean {
    return !this.#client.isOpen || this.#client.outstanding === 0;
  }

  /** Stops sending requests. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#running;
  }

  close(): void {
    this.#client.close();
  }

  async #run(): Promise<void> {
    while (!this.#isStopping && this.#client.isOpen) {
      const room = OUTSTANDING_MAX - this.#client.outstanding;
      for (let sent = 0; sent < Math.min(BURST, room); sent++) this.#insert();
      await sleep(EVERY_MS);
    }
  }

  #insert(): void {
    const { round, writer, space } = this.#place;
    const row: RowKey = [round, writer, this.writes.length];
    const write: StaleWrite = { row, sentMs: performance.now(), outcome: 'open' };
    this.writes.push(write);
    const body = [
      [key.SPACE_ID, space],
      [key.TUPLE, row],
    ] as const;
    this.#client.send(requestType.INSERT, body, (reply) => this.#answered(write, reply));
  }

  #answered(write: StaleWrite, { error, message }: IprotoReply): void {
    write.answeredMs = performance.now();
    if (error === 0) write.outcome = 'acknowledged';
    else if (REFUSALS.has(error)) write.outcome = 'refused';
    else if (error !== errorNumber.TIMEOUT) this.surprises.push(`error ${error}: ${message}`);
  }
}

/** Reads the keys of one round, or of all rounds, from an instance, which may be a follower. */
export async function readRowKeys(
  client: IprotoClient,
  space: number,
  round?: number,
): Promise<ReadonlySet<string>> {
  const found = await client.request(requestType.SELECT, [
    [key.SPACE_ID, space],
    [key.INDEX_ID, 0],
    [key.LIMIT, 10_000_000],
    [key.ITERATOR, 0],
    [key.KEY, round === undefined ? [] : [round]],
  ]);
  return new Set((found as readonly RowKey[]).map((row) => row.join('-')));
}
