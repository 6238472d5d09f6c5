/** Samples the anonymous memory of `tonearm up`, which contains the operator, and of the processes that it starts. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { CLUSTER } from '../../lifecycle/manifest.ts';
import type { RunningCluster } from '../../lifecycle/running-cluster.ts';
import { anonymousBytes, childrenOf } from '../../support/processes.ts';

/** MiB by the name of the process. */
export type Memory = Readonly<Record<string, number>>;

export class MemoryLog {
  readonly #pids: ReadonlyMap<string, readonly number[]>;
  readonly #samples: { readonly minute: number; readonly memory: Memory }[] = [];

  private constructor(pids: ReadonlyMap<string, readonly number[]>) {
    this.#pids = pids;
  }

  static async of(cluster: RunningCluster): Promise<MemoryLog> {
    const launchers = await cluster.processes();
    const up = readFileSync(path.join(cluster.state, 'tonearm.pid'), 'utf8');
    const instances = [...launchers].map(
      ([pod, pid]) => [pod.slice(CLUSTER.length + 1), childrenOf(pid)] as const,
    );
    return new MemoryLog(
      new Map([
        ...instances,
        ['launchers', [...launchers.values()]],
        ['operator', [(JSON.parse(up) as { pid: number }).pid]],
        ['etcd', [cluster.pidOf('etcd')]],
      ]),
    );
  }

  sample(minute: number): void {
    const memory: Record<string, number> = {};
    for (const [name, pids] of this.#pids) {
      const sizes = pids.map(anonymousBytes);
      // A restart would make the process seem not to grow.
      if (sizes.includes(0)) throw new Error(`The process ${name} has exited.`);
      memory[name] = sizes.reduce((sum, bytes) => sum + bytes, 0) / 2 ** 20;
    }
    this.#samples.push({ minute, memory });
  }

  /** Returns means, because a sample depends on when garbage was last collected, and on which instances lead. */
  between(fromMinute: number, toMinute: number): Memory {
    const samples = this.#samples.filter(
      ({ minute }) => fromMinute <= minute && minute <= toMinute,
    );
    const meanOf = (name: string): number =>
      samples.reduce((sum, { memory }) => sum + memory[name]!, 0) / samples.length;
    return Object.fromEntries([...this.#pids.keys()].map((name) => [name, meanOf(name)]));
  }
}
