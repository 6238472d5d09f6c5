/**
 * The checkpoint file, which lets `tonearm import --resume` continue an import exactly where it stopped.
 *
 * The file is rewritten before each batch of rows is sent, and records the outcome of the one before. So every row either has a known outcome (it is
 * "settled"), belongs to the one batch in flight, or was never sent. The batch in flight is recorded with the
 * auto-increment keys that were reserved for its rows, so resending it cannot store a row under a second key.
 */
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { z } from 'zod';
import { CommandError } from '../../command-error.ts';
import { safeFileName } from './rejected-file.ts';

const count = z.int().min(0);
const prefix = { rows: count, digest: z.string() };
const stateSchema = z.object({
  version: z.literal(1),
  settled: z.object(prefix),
  /**
   * The batch that was being sent when the checkpoint was written. For each of its rows, `keys` has the auto-increment
   * key that was reserved from the space's sequence, or null if none was. A resumed import reuses these keys, so that
   * resending the batch cannot store a row twice.
   */
  inFlight: z
    .object({
      ...prefix,
      keys: z.array(
        z
          .string()
          .regex(/^-?\d+$/)
          .nullable(),
      ),
    })
    .nullable(),
  imported: count,
  skipped: count,
  rejected: count,
  rejectedFiles: z.array(z.string()),
  /**
   * Whether any rows got their keys from a sequence. If so, importing the same input again would duplicate those rows.
   */
  hasGeneratedKeys: z.boolean(),
  /**
   * The primary key of the last imported row in each recently written bucket, newest first, as base64 of MessagePack. A
   * resumed import looks these rows up to check that the cluster has not lost them.
   */
  lastKeys: z.array(z.object({ bucket: z.int(), key: z.string() })),
});
export type CheckpointState = z.infer<typeof stateSchema>;

export function initialState(): CheckpointState {
  const counts = { imported: 0, skipped: 0, rejected: 0 };
  const nothing = { inFlight: null, rejectedFiles: [], hasGeneratedKeys: false, lastKeys: [] };
  return { version: 1, settled: { rows: 0, digest: '' }, ...counts, ...nothing };
}

const ID_LENGTH = 12;

export class Checkpoint {
  readonly path: string;
  readonly #space: string;

  /**
   * The checkpoint file is named after the space and a hash of the input's first row. It is thus found again for a pipe
   * or a renamed file. Two imports into one space share a checkpoint only if their first rows are equal.
   */
  constructor(folder: string, space: string, firstRow: string) {
    const id = createHash('sha256').update(firstRow).digest('hex').slice(0, ID_LENGTH);
    this.#space = safeFileName(space);
    this.path = path.join(folder, `${this.#space}.${id}.checkpoint`);
  }

  read(): CheckpointState | undefined {
    try {
      return stateSchema.parse(JSON.parse(readFileSync(this.path, 'utf8')));
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === 'ENOENT') return undefined;
      throw new CommandError(
        `the checkpoint ${this.path} cannot be read (${code ?? 'it is damaged'}). Delete it to import from the first row.`,
      );
    }
  }

  /** The checkpoints of other imports into the same space. */
  others(): readonly string[] {
    const { dir, base } = path.parse(this.path);
    const isOther = (name: string): boolean =>
      name !== base &&
      name.length === base.length &&
      name.startsWith(`${this.#space}.`) &&
      name.endsWith('.checkpoint');
    try {
      return readdirSync(dir || '.').filter(isOther);
    } catch {
      return [];
    }
  }

  write(state: CheckpointState): void {
    const partial = `${this.path}.partial`;
    // After a power failure, an unsynced checkpoint may be outdated, so `--resume` would send some rows again. Rows
    // with their own keys then just conflict with the stored ones. Rows with generated keys would get new keys and be
    // stored twice, so the file is synced only if there are such rows.
    writeFileSync(partial, JSON.stringify(state), { flush: state.hasGeneratedKeys });
    renameSync(partial, this.path);
  }

  remove(): void {
    rmSync(this.path, { force: true });
  }
}
