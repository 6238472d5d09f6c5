/** A backup directory that the lifecycle test can make unavailable, like a network share that is not mounted. */
import { mkdirSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import type { BackupOverview } from '@tonearm/runtime/contract';
import { Archive, NodeStores, overviewOf, verifyArchive } from '@tonearm/runtime/data';
import { cachedCodec } from '../support/cached-codec.ts';

export interface Range {
  readonly fromMs: number;
  readonly toMs: number;
}

export class Destination {
  /** The path that the cluster uses. It is a symbolic link, so that an outage can begin and end atomically. */
  readonly path: string;
  readonly #objects: string;
  readonly #obstacle: string;
  readonly #stores = new NodeStores();
  readonly #codec = cachedCodec(this.#stores.codec);

  constructor(folder: string) {
    this.path = path.join(folder, 'mount');
    this.#objects = path.join(folder, 'objects');
    this.#obstacle = path.join(folder, 'not-a-directory');
    mkdirSync(this.#objects, { recursive: true });
    writeFileSync(this.#obstacle, '');
    this.setAvailable(true);
  }

  setAvailable(isAvailable: boolean): void {
    symlinkSync(isAvailable ? this.#objects : this.#obstacle, `${this.path}.new`);
    renameSync(`${this.path}.new`, this.path);
  }

  /** Returns what `tonearm backup list` shows. It works during a simulated outage too. */
  async list(): Promise<BackupOverview> {
    return overviewOf(await this.open());
  }

  /** Returns the problems that `tonearm backup verify` reports. */
  async verify(): Promise<readonly string[]> {
    return (await verifyArchive(await this.open())).problems;
  }

  /** Returns the latest time to which the cluster can be restored, or 0 if there is none. */
  async reachMs(clusterUuid: string): Promise<number> {
    const ranges = rangesOf(await this.list(), clusterUuid);
    return Math.max(0, ...ranges.map(({ toMs }) => toMs));
  }

  async open(): Promise<Archive> {
    const destination = { kind: 'directory', path: this.#objects } as const;
    return new Archive(await this.#stores.open({ destination }), this.#codec);
  }
}

export function rangesOf({ recoverable }: BackupOverview, clusterUuid: string): readonly Range[] {
  return recoverable
    .filter((range) => range.clusterUuid === clusterUuid)
    .map(({ from, to }) => ({ fromMs: Date.parse(from), toMs: Date.parse(to) }));
}
