/** A lifecycle test run with real processes, and the folders and mounts that it must clean up. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { SmallDisk } from '../support/faults/small-disk.ts';
import { DirectoryDestination } from './directory-destination.ts';
import { messageOf } from './patience.ts';
import { RunningCluster } from './running-cluster.ts';
import { type Incarnation, World } from './world.ts';

export type LocalIncarnation = Incarnation<RunningCluster>;

export class LocalWorld extends World<RunningCluster> {
  readonly folder: string;
  /** The file systems that steps have mounted. */
  readonly disks: SmallDisk[] = [];

  readonly #unmount = (): void => {
    process.off('exit', this.#unmount);
    for (const disk of this.disks) disk.unmount();
  };

  constructor(seed: number, tell: (line: string) => void) {
    const folder = mkdtempSync(path.join(tmpdir(), 'tonearm-lifecycle-'));
    super(seed, tell, {
      newCluster: () => new RunningCluster(),
      newDestination: (name) => new DirectoryDestination(path.join(folder, name)),
    });
    this.folder = folder;
    process.once('exit', this.#unmount);
  }

  /** Ends a run that has failed, and keeps its folders. A further failure of the load is only printed. */
  async stop(): Promise<void> {
    for (const { cluster, workload } of this.incarnations) {
      await workload.stopLoad().catch((error: unknown) => this.tell(messageOf(error)));
      await cluster.stop();
    }
    this.#unmount();
  }

  async remove(): Promise<void> {
    for (const { cluster } of this.incarnations) await cluster[Symbol.asyncDispose]();
    this.#unmount();
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 5 });
  }
}

export function local(world: World): LocalWorld {
  assert.ok(world instanceof LocalWorld, 'This step needs real processes.');
  return world;
}
