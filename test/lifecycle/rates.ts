/** Writes the reference space, and checks that no sharding key reads an older value than it has read or been promised. */
import assert from 'node:assert/strict';
import type { ClientRole } from '@tonearm/runtime/client';
import type { Storage } from './fixtures/accounts.ts';
import type { Cut } from './ledger.ts';
import { CLIENT_TIMEOUT_MS, SHORT_TIMEOUT_MS } from './patience.ts';

/** With this many keys, every replica set has some. */
const KEYS = Array.from({ length: 24 }, (_, key) => key);

interface Write {
  readonly value: number;
  readonly acknowledgedMs: number;
}

export class Rates {
  mayGoBack = false;
  readonly #functions: () => Promise<ClientRole<Storage>>;
  /** The least value that each key may read. */
  #floors = KEYS.map(() => 0);
  /** The writes that every replica set has confirmed. */
  #writes: Write[] = [];
  #turn = 0;

  constructor(functions: () => Promise<ClientRole<Storage>>) {
    this.#functions = functions;
  }

  /** Expects what another cluster had confirmed at the cut. */
  continueFrom(other: Rates, { acknowledgedByMs }: Cut): void {
    const last = other.#writes.findLast(({ acknowledgedMs }) => acknowledgedMs <= acknowledgedByMs);
    this.#writes = [{ value: last?.value ?? 0, acknowledgedMs: 0 }];
    this.#floors = KEYS.map(() => last?.value ?? 0);
  }

  async raise(): Promise<void> {
    const options = { timeoutMs: CLIENT_TIMEOUT_MS, waitFor: 'copies' } as const;
    const value = await (await this.#functions()).raiseRate(undefined, options);
    this.#writes.push({ value, acknowledgedMs: Date.now() });
    this.#floors = KEYS.map(() => value);
  }

  /**
   * Writes while a replica set has no data, unless that is the owner. Its keys must read the write as soon as they are
   * served again, although its backup lacks it. Resolves with whether there was such a write.
   */
  async raiseDuringOutage(): Promise<boolean> {
    const functions = await this.#functions();
    const options = { timeoutMs: SHORT_TIMEOUT_MS };
    const [write, ...reads] = await Promise.allSettled([
      functions.raiseRate(undefined, options),
      ...KEYS.map((key) => functions.rate(key, options)),
    ]);
    if (write.status === 'rejected') return false;
    for (const key of KEYS) if (reads[key]?.status === 'rejected') this.#floors[key] = write.value;
    return true;
  }

  async readAll(): Promise<void> {
    await Promise.all(KEYS.map((key) => this.#read(key, CLIENT_TIMEOUT_MS)));
  }

  readNext(): Promise<void> {
    return this.#read(this.#turn++ % KEYS.length, SHORT_TIMEOUT_MS);
  }

  async #read(key: number, timeoutMs: number): Promise<void> {
    const floor = this.#floors[key] ?? 0;
    const value = await (await this.#functions()).rate(key, { timeoutMs });
    assert.ok(
      value >= floor || this.mayGoBack,
      `Key ${key} has read the reference value ${value} after ${floor}.`,
    );
    this.#floors[key] = Math.max(value, this.#floors[key] ?? 0);
  }
}
