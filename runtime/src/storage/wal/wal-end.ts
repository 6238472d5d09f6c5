/**
 * `wal-end.json` records how far the WAL has been synced, and whether the instance then stopped in an orderly way. With
 * it, recovery can tell damage from a torn tail, and a reboot from a power cut.
 *
 * Versions up to 0.4.0 append to the WAL and truncate it without updating this file. So the record names the process
 * that wrote it, and is void once another one has started. A missing, damaged or void record promises nothing.
 */
import { z } from 'zod';
import { crc32 } from '../../foundation/node/native-bytes.ts';
import type { Disk } from '../disk.ts';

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
}

const UNKNOWN_END: WalEnd = { sequence: 0, isFinal: false };

const recordSchema = z.object({
  v: z.literal(1),
  writer: z.string(),
  sequence: z.int().min(0),
  isFinal: z.boolean(),
  crc: z.int(),
});

export async function readWalEnd(disk: Disk, writer: WalWriter | undefined): Promise<WalEnd> {
  if (writer === undefined) return UNKNOWN_END;
  try {
    const text = new TextDecoder().decode(await disk.read(WAL_END_FILE));
    const { sequence, isFinal, crc } = recordSchema.parse(JSON.parse(text));
    const end = { sequence, isFinal };
    // The checksum covers the writer, so it also differs for the record of another process.
    return crc === recordOf(writer, end).crc ? end : UNKNOWN_END;
  } catch {
    // Recovery is safe without the record, so an unreadable one must not prevent the start.
    return UNKNOWN_END;
  }
}

export function writeWalEnd(disk: Disk, writer: WalWriter, end: WalEnd): Promise<void> {
  const text = `${JSON.stringify(recordOf(writer, end))}\n`;
  return disk.writeAtomic(WAL_END_FILE, new TextEncoder().encode(text));
}

function recordOf(
  { uuid = '', incarnation = 0 }: WalWriter,
  { sequence, isFinal }: WalEnd,
): z.infer<typeof recordSchema> {
  const fields = { v: 1, writer: `${uuid}/${incarnation}`, sequence, isFinal } as const;
  return { ...fields, crc: crc32(new TextEncoder().encode(JSON.stringify(fields))) };
}
