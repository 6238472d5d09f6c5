/**
 * Tracks how much memory a restart would need. Recovery replays the WAL since the newest snapshot, and so passes through
 * the largest size that the data has had since then. A new snapshot brings the need down to the present size.
 */
import {
  bytesBelowPeak,
  liveMemoryBytes,
} from '../../storage/core/memory/allocation/live-memory.ts';
import type { MemoryEngine } from '../../storage/core/memory/memory-engine.ts';

/** A snapshot is worth taking once the data is below its peak by this share, and by this many bytes. */
const SHRUNK_SHARE = 0.1;
const SHRUNK_BYTES_MIN = 4 * 1024 * 1024;

export class DataPeak {
  readonly #engine: () => MemoryEngine;
  /** The peak before the snapshot that is being taken. It still counts until that snapshot is complete. */
  #earlierBytes = 0;

  constructor(engine: () => MemoryEngine) {
    this.#engine = engine;
  }

  get bytes(): number {
    const engine = this.#engine();
    return Math.max(this.#earlierBytes, liveMemoryBytes(engine) + bytesBelowPeak(engine));
  }

  get hasShrunk(): boolean {
    const { bytes } = this;
    const below = bytes - liveMemoryBytes(this.#engine());
    return below >= Math.max(SHRUNK_BYTES_MIN, SHRUNK_SHARE * bytes);
  }

  beginSnapshot(): void {
    this.#earlierBytes = this.bytes;
    this.#engine().memory.arena.resetPeak();
  }

  completeSnapshot(): void {
    this.#earlierBytes = 0;
  }
}
