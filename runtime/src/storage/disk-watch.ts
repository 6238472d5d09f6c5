/**
 * Tells the write path whether the data volume is full, so that a write is rejected before the WAL runs out of space.
 *
 * It has no timer. The free space is measured when somebody asks and the last measurement is too old to rely on.
 */
import type { Clock } from '../foundation/clock.ts';
import type { Logger } from '../foundation/logger.ts';
import { isDiskFull, nextCheckMs, wantedReserveBytes } from './core/disk-room.ts';
import type { DiskSpace } from './disk.ts';

export interface DiskWatchOptions {
  readonly disk: { space(): DiskSpace; growReserve(bytes: number): void };
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly logger: Logger;
  readonly isLeader: () => boolean;
  /** Called with the size of the volume when it is first measured, and when it has changed. */
  readonly onSize?: (totalBytes: number) => void;
}

export class DiskWatch {
  readonly #options: DiskWatchOptions;
  #isFull = false;
  #totalBytes = 0;
  #validUntilMs = Number.NEGATIVE_INFINITY;

  constructor(options: DiskWatchOptions) {
    this.#options = options;
  }

  /** With `'now'`, no earlier measurement is relied on. That is for a write that the reserve file cannot rescue. */
  isFull(when?: 'now'): boolean {
    if (when === 'now' || this.#options.clock.monotonicMs() >= this.#validUntilMs) this.measure();
    return this.#isFull;
  }

  measure(): DiskSpace {
    const { disk, clock, logger, isLeader } = this.#options;
    const space = disk.space();
    const wasFull = this.#isFull;
    this.#isFull = isDiskFull(space, { isLeader: isLeader(), wasFull });
    this.#validUntilMs = clock.monotonicMs() + nextCheckMs(space, this.#isFull);
    if (this.#isFull && !wasFull)
      logger.error({ ...space }, 'the disk is full: no rows are accepted');
    if (wasFull && !this.#isFull) logger.info({ ...space }, 'the disk has room: rows are accepted');
    if (space.totalBytes !== this.#totalBytes) this.#options.onSize?.(space.totalBytes);
    this.#totalBytes = space.totalBytes;
    disk.growReserve(wantedReserveBytes(space));
    return space;
  }
}
