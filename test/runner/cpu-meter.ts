/**
 * Adds up the CPU time of a process and all its descendants, from samples of the process table.
 *
 * The kernel adds a child's time to its parent only when the parent reaps it, which a killed launcher never does.
 * Samples see those orphans, but miss short commands. The meter therefore takes the larger of the two figures.
 */
import type { ProcessTimes } from '../support/process-table.ts';

export const SAMPLE_EVERY_MS = 2000;

interface Tracked {
  cpuMs: number;
  reapedMs: number;
  hasEnded: boolean;
  readonly children: Tracked[];
}

const untouched = (): Tracked => ({ cpuMs: 0, reapedMs: 0, hasEnded: false, children: [] });

export class CpuMeter {
  readonly #root = untouched();
  readonly #live = new Map<number, Tracked>();

  constructor(rootPid: number) {
    this.#live.set(rootPid, this.#root);
  }

  /** Takes a sample of all processes, and returns the milliseconds that the tree has used so far. */
  observe(table: readonly ProcessTimes[]): number {
    const byPid = new Map(table.map((row) => [row.pid, row]));
    const byParent = Map.groupBy(table, ({ parent }) => parent);
    // The loop also visits the entries that it adds, so it finds new descendants at any depth.
    for (const [pid, tracked] of this.#live) {
      const row = byPid.get(pid);
      if (row === undefined) {
        tracked.hasEnded = true;
        this.#live.delete(pid);
        continue;
      }
      tracked.cpuMs = Math.max(tracked.cpuMs, row.cpuMs);
      tracked.reapedMs = row.reapedMs;
      for (const child of byParent.get(pid) ?? []) {
        if (this.#live.has(child.pid)) continue;
        const added = untouched();
        tracked.children.push(added);
        this.#live.set(child.pid, added);
      }
    }
    return totalOf(this.#root);
  }
}

function totalOf({ cpuMs, reapedMs, children }: Tracked): number {
  const sum = (hasEnded: boolean): number =>
    children.reduce((ms, child) => ms + (child.hasEnded === hasEnded ? totalOf(child) : 0), 0);
  return cpuMs + sum(false) + Math.max(reapedMs, sum(true));
}
