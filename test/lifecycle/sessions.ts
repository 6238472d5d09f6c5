/** Writes rows that expire at once and rows that expire next month, and checks that exactly the former are deleted. */
import assert from 'node:assert/strict';
import { MONTH_MS, sessions } from './fixtures/sessions.ts';
import type { OperatedCluster } from './operated-cluster.ts';
import {
  CLIENT_TIMEOUT_MS,
  isoTime,
  SHORT_TIMEOUT_MS,
  STATUS_LAG_MS,
  untilPasses,
} from './patience.ts';

const LASTING = Array.from({ length: 12 }, (_, id) => id);
const RENEWAL_MS = 60_000 + STATUS_LAG_MS;
const BRIEF = { ms: 200, ids: 50 };

export class Sessions {
  readonly #cluster: OperatedCluster;
  #turn = 0;

  constructor(cluster: OperatedCluster) {
    this.#cluster = cluster;
  }

  async openLasting(): Promise<void> {
    await Promise.all(LASTING.map((id) => this.#open(id, MONTH_MS, CLIENT_TIMEOUT_MS)));
  }

  openBrief(): Promise<void> {
    return this.#open(LASTING.length + (this.#turn++ % BRIEF.ids), BRIEF.ms, SHORT_TIMEOUT_MS);
  }

  async requireExpiry(): Promise<void> {
    const space = (await this.#cluster.client()).space(sessions);
    const first = LASTING.length + BRIEF.ids;
    const areLeft = async (): Promise<void> => {
      const rows = await space.select([], { first, mode: 'write', timeoutMs: CLIENT_TIMEOUT_MS });
      assert.deepEqual(
        rows.map(({ id }) => id),
        LASTING,
      );
    };
    await untilPasses('exactly the expired sessions to be deleted', areLeft, STATUS_LAG_MS);
  }

  /** Checks that the recurring job still runs. */
  async requireRenewal(): Promise<void> {
    const space = (await this.#cluster.client()).space(sessions);
    const isRecent = async (): Promise<void> => {
      const row = await space.get(0, { mode: 'write', timeoutMs: CLIENT_TIMEOUT_MS });
      const ranMs = (row?.expires_at ?? 0) - MONTH_MS;
      assert.ok(Math.abs(Date.now() - ranMs) < RENEWAL_MS, `It last ran at ${isoTime(ranMs)}.`);
    };
    await untilPasses('the recurring job to run', isRecent, RENEWAL_MS);
  }

  async #open(id: number, forMs: number, timeoutMs: number): Promise<void> {
    const space = (await this.#cluster.client()).space(sessions);
    await space.replace({ id, expires_at: Date.now() + forMs }, { timeoutMs });
  }
}
