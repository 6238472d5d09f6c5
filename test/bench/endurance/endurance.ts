/**
 * Runs the shop under `tonearm up` for hours, at a modest load, with a backup, a config change and a switchover every
 * three minutes. Alarms and memory are printed as the run goes, so that one that is cut short still has a result.
 */
import { mkdirSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { CLIENT_TIMEOUT_MS, messageOf, untilPasses } from '../../lifecycle/patience.ts';
import { RunningCluster } from '../../lifecycle/running-cluster.ts';
import { useBundles } from '../../runner/bundles.ts';
import type { BenchOptions } from '../arguments.ts';
import { renderTable } from '../render.ts';
import type { Session } from '../session.ts';
import { Alarms } from './alarms.ts';
import { Books } from './books.ts';
import { CHORES, shopManifest } from './chores.ts';
import { type Memory, MemoryLog } from './memory-log.ts';

const SHOP = path.resolve(import.meta.dirname, '../../../examples/shop');
const CALLS_PER_SECOND = 30;
const MINUTE_MS = 60_000;
/** In this time, each storage has been both a leader and a follower. */
const CYCLE_MINUTES = 12;

export interface EnduranceReport {
  readonly calls: number;
  readonly failedCalls: Readonly<Record<string, number>>;
  readonly alarms: readonly string[];
  /** Operations that failed, and books that do not balance. */
  readonly faults: readonly string[];
  /** The memory at the end of each third of the run. */
  readonly thirds: readonly { readonly minute: number; readonly memory: Memory }[];
}

export async function runEndurance({ options, resources }: Session): Promise<EnduranceReport> {
  process.env['KEEP_STARTUP_GARBAGE'] = 'false';
  if (!options.sources) useBundles();
  const cluster = resources.use(
    new RunningCluster({ application: SHOP, timeoutMs: CLIENT_TIMEOUT_MS }),
  );
  process.stderr.write(`Starting the shop in ${cluster.folder}.\n`);
  mkdirSync(path.join(cluster.folder, 'backups'));
  await cluster.serve(shopManifest(cluster.folder));
  await cluster.awaitConditions({ Ready: 'True', UpToDate: 'True', WalArchived: 'True' });
  const books = new Books(await cluster.client());
  await books.open(options.rows);
  return new Run(cluster, books, await MemoryLog.of(cluster)).play(options);
}

class Run {
  readonly #cluster: RunningCluster;
  readonly #books: Books;
  readonly #memory: MemoryLog;
  readonly #alarms: Alarms;
  readonly #faults: string[] = [];
  readonly #startMs = performance.now();
  #chores = 0;

  constructor(cluster: RunningCluster, books: Books, memory: MemoryLog) {
    this.#cluster = cluster;
    this.#books = books;
    this.#memory = memory;
    this.#alarms = new Alarms(cluster, (line) => this.#tell(line));
  }

  async play({ minutes, speed }: BenchOptions): Promise<EnduranceReport> {
    const signal = AbortSignal.timeout(minutes * MINUTE_MS);
    await Promise.all([
      this.#alarms.watch(signal),
      repeat(1000, signal, () => this.#books.send(CALLS_PER_SECOND * speed)),
      repeat(MINUTE_MS / speed, signal, () => this.#doChore()),
      repeat(2000, signal, () => this.#memory.sample(this.#minute)),
      repeat(MINUTE_MS, signal, () => this.#report()),
    ]);
    await this.#attempt(() => untilPasses('the books to balance', () => this.#books.check()));
    await this.#attempt(() => this.#alarms.readTimeline());
    const window = Math.min(CYCLE_MINUTES / speed, minutes / 3);
    return {
      calls: this.#books.calls,
      failedCalls: this.#books.failures,
      alarms: this.#alarms.raised,
      faults: this.#faults,
      thirds: [1, 2, 3]
        .map((third) => (third * minutes) / 3)
        .map((minute) => ({ minute, memory: this.#memory.between(minute - window, minute) })),
    };
  }

  get #minute(): number {
    return (performance.now() - this.#startMs) / MINUTE_MS;
  }

  #doChore(): Promise<void> {
    const number = this.#chores++;
    const chore = CHORES[number % CHORES.length]!;
    return this.#attempt(() => chore(this.#cluster, Math.floor(number / CHORES.length)));
  }

  async #report(): Promise<void> {
    const { calls, failures } = this.#books;
    const failed = Object.values(failures).reduce((sum, count) => sum + count, 0);
    const memory = Object.entries(this.#memory.between(this.#minute - 1, this.#minute));
    const sizes = memory.map(([name, mib]) => `${name} ${mib.toFixed(1)}`).join(', ');
    this.#tell(`${calls} calls, ${failed} failed; MiB: ${sizes}`);
    await this.#attempt(() => this.#alarms.readTimeline());
  }

  async #attempt(action: () => Promise<void>): Promise<void> {
    try {
      await action();
    } catch (error) {
      this.#faults.push(messageOf(error));
      this.#tell(`FAULT ${messageOf(error)}`);
    }
  }

  #tell(line: string): void {
    process.stderr.write(`${this.#minute.toFixed(1).padStart(6)} min  ${line}\n`);
  }
}

async function repeat(everyMs: number, signal: AbortSignal, action: () => unknown): Promise<void> {
  while (!signal.aborted)
    await Promise.all([action(), sleep(everyMs, undefined, { signal }).catch(() => undefined)]);
}

export function renderEndurance(report: EnduranceReport): string {
  const { calls, failedCalls, alarms, faults, thirds } = report;
  const header = ['anonymous MiB', ...thirds.map(({ minute }) => `${minute.toFixed(0)} min`)];
  const rows = Object.keys(thirds[0]?.memory ?? {}).map((name) => {
    const [first = 0, second = 0, last = 0] = thirds.map(({ memory }) => memory[name]);
    return [name, ...[first, second, last, last - second].map((mib) => mib.toFixed(1))];
  });
  return [
    renderTable([[...header, 'growth in the last third'], ...rows], 1),
    `${calls} calls were made.`,
    ...Object.entries(failedCalls).map(([code, count]) => `${count} failed with ${code}.`),
    `${alarms.length} alarms were raised.`,
    ...alarms,
    ...(faults.length === 0 ? ['Every operation succeeded, and the books balance.'] : faults),
    '',
  ].join('\n');
}
