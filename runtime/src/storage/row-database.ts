import type { OrderedStore } from './core/disk/ordered-store.ts';

/**
 * The database that holds the rows of disk spaces. Changes survive a process crash. They need not survive a machine
 * crash, after which the database is rebuilt from a snapshot and the WAL.
 */
export interface RowDatabase extends OrderedStore {
  /**
   * Opens the database unless it is already open. If a machine crash may have damaged it, it is emptied first. One that
   * is marked as damaged is set aside. It is deleted instead only if there is no room, and `canRebuild` returns true.
   */
  open(canRebuild?: () => Promise<boolean>): Promise<void>;
  /** Makes the database start empty when it is next opened, also by another process. */
  markDamaged(): void;
  /** Deletes all content. */
  wipe(): Promise<void>;
  /** Syncs and closes the database, so that its content survives a machine crash. */
  close(): Promise<void>;
}
