import type { Disk } from './disk.ts';
import type { RowDatabase } from './row-database.ts';

/** The working directory of an instance, which no other process can open until it is released. */
export interface DataDirectory {
  readonly disk: Disk & { growReserve(bytes: number): void };
  /** Returns a disk whose paths are relative to a subfolder. */
  folder(name: string): Disk;
  openRowDatabase(): RowDatabase;
  release(): Promise<void>;
}
