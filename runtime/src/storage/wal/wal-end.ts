/**
 * `wal-end.json` records how far the WAL has been synced, and whether the instance then stopped in an orderly way. With
 * it, recovery can tell damage from a torn tail, and a reboot from a power cut.
 *
 * The record names the process that wrote it, and is void once another one has started, which may have changed the WAL
 * without updating this file. A missing, damaged or void record promises nothing.
 *
 * A final record keeps the in-sync set entry across a reboot. It stops being final before the next append.
 *
 * Damage up to `sequence` fails the recovery. There is one exception, after a power cut: a WAL that merely ends early, or
 * in zeros, is accepted. Some disks lose synced writes, and on those no copy would start. The member is then out of sync.
 *
 * The record also says which rows may have been acknowledged, in case a later leader lacks them.
 */
import { z } from 'zod';
import type { Position } from '../../contract/instance-status.ts';
import { Exclusive } from '../../foundation/async/exclusive.ts';
import type { Disk } from '../disk.ts';
import { JsonFile } from '../small-files/json-file.ts';

export const WAL_END_FILE = 'wal-end.json';

/** Identifies one process of an instance. */
export interface WalWriter {
  readonly uuid?: string;
  readonly incarnation?: number;
}

export interface WalEnd {
  /** Every row up to this one is durable. */
  readonly sequence: number;
  /** True if no row was appended after that one. */
  readonly isFinal: boolean;
  /** The rows up to this one were acknowledged, and later ones may have been. */
  readonly acknowledged?: number | undefined;
  /** In no later term has this instance acknowledged a request with `ack: 'local'`. The WAL does not show such requests. */
  readonly relaxedTerm?: number | undefined;
}

const UNKNOWN_END: WalEnd = { sequence: 0, isFinal: false };

const recordSchema = z.object({
  v: z.literal(1),
  writer: z.string(),
  sequence: z.int().min(0),
  isFinal: z.boolean(),
  acknowledged: z.int().min(0).optional(),
  relaxedTerm: z.int().min(0).optional(),
});

/** Recovery is safe without the record, so an unreadable one must not prevent the start. */
const FILE = new JsonFile(WAL_END_FILE, { schema: recordSchema, ifDamaged: 'never-fail' });

export async function readWalEnd(disk: Disk, writer: WalWriter | undefined): Promise<WalEnd> {
  if (writer === undefined) return UNKNOWN_END;
  const record = await FILE.read(disk);
  if (record?.writer !== nameOf(writer)) return UNKNOWN_END;
  const { v: _version, writer: _writer, ...end } = record;
  return end;
}

export function writeWalEnd(disk: Disk, writer: WalWriter, end: WalEnd): Promise<void> {
  return FILE.write(disk, { v: 1, writer: nameOf(writer), ...end });
}

/** The record of an open WAL. Without a writer, it is kept only in memory. */
export class WalEndRecord {
  readonly #disk: Disk;
  readonly #writer: WalWriter | undefined;
  readonly #writes = new Exclusive();
  #stored = UNKNOWN_END;
  #isClosed = false;

  constructor(disk: Disk, writer: WalWriter | undefined) {
    this.#disk = disk;
    this.#writer = writer;
  }

  /** The record as it is on disk. */
  get stored(): WalEnd {
    return this.#stored;
  }

  async load(): Promise<WalEnd> {
    this.#stored = await readWalEnd(this.#disk, this.#writer);
    return this.#stored;
  }

  /** Prepares for appends after `end`. Without a record of it, any term in the WAL may have been relaxed. */
  begin(end: Position): Promise<void> {
    const { relaxedTerm = end.term } = this.#stored;
    return this.#update((stored) => ({ ...upTo(stored, end.sequence), relaxedTerm }));
  }

  /** `read` runs after all earlier changes are stored, so that it cannot undo a truncation. */
  advance(read: () => WalEnd): Promise<void> {
    return this.#update((stored) => {
      const { sequence, isFinal, acknowledged = 0 } = read();
      const highest = Math.max(acknowledged, stored.acknowledged ?? 0);
      return { ...stored, sequence, isFinal, acknowledged: Math.min(sequence, highest) };
    });
  }

  truncate(sequence: number): Promise<void> {
    return this.#update((stored) => upTo(stored, sequence));
  }

  setRelaxedTerm(relaxedTerm: number): Promise<void> {
    return this.#update((stored) => ({ ...stored, relaxedTerm }));
  }

  close(): Promise<void> {
    return this.#writes.run(async () => {
      this.#isClosed = true;
    });
  }

  #update(change: (stored: WalEnd) => WalEnd): Promise<void> {
    return this.#writes.run(async () => {
      const next = change(this.#stored);
      if (this.#isClosed || JSON.stringify(next) === JSON.stringify(this.#stored)) return;
      if (this.#writer !== undefined) await writeWalEnd(this.#disk, this.#writer, next);
      this.#stored = next;
    });
  }
}

function upTo(end: WalEnd, sequence: number): WalEnd {
  return {
    ...end,
    sequence: Math.min(end.sequence, sequence),
    isFinal: false,
    acknowledged: Math.min(end.acknowledged ?? 0, sequence),
  };
}

function nameOf({ uuid = '', incarnation = 0 }: WalWriter): string {
  return `${uuid}/${incarnation}`;
}
