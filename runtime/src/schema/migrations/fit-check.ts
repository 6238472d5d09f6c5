/**
 * Finds out whether migrations that have not begun are certain to run out of memory on this instance.
 *
 * A `remake` function may drop rows or shrink them. So if a copy of the rows as they are would not fit, the function
 * is tried on a sample of them. The function comes from a rehearsal, so that the real run gets a fresh closure.
 */
import { placeOf } from '../../crud/core/select/scan-rows.ts';
import { decodeRemembering } from '../../net/core/msgpack/decode-remembering.ts';
import { encode, MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import type { Tuple } from '../../net/core/values/values.ts';
import type { Migration } from '../../roles/api/define-migration.ts';
import type { SpaceRow } from '../../roles/api/role-context.ts';
import type { BucketStorage } from '../../sharding/buckets/bucket-storage.ts';
import { readRecords } from '../../sharding/core/migration-record.ts';
import { requireSpace, toRow, toTuple } from '../../sharding/spaces/atomic-rows.ts';
import { blockBytes } from '../../storage/core/memory/allocation/arena.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import { completeDefinition } from '../../storage/core/spaces/space-definition.ts';
import { writeTuple } from '../../storage/core/spaces/write-values.ts';
import { named } from '../spaces/core/compare-shapes.ts';
import { readSchemaState } from '../spaces/core/schema-state.ts';
import {
  type Rehearsal,
  type RehearsalOptions,
  type RehearsedStep,
  rehearseMigrations,
} from '../spaces/rehearse-migrations.ts';
import {
  judgeMemoryFit,
  type MemoryFigures,
  type MemoryFit,
  type RowsSize,
  readMemoryFigures,
} from './core/memory-fit.ts';
import { appliesTo } from './core/withdrawal.ts';
import { withDeclaration } from './declared-remake.ts';

export interface FitCheckOptions extends RehearsalOptions {
  readonly storage: BucketStorage;
}

/** Below this share of the limit, a copy of everything fits, and the application's code is not run to find that out. */
const ROOMY_SHARE = 0.4;
const SAMPLE_ROWS = 1000;
const SCAN_ROWS = 20_000;
/** Multiples of this number, modulo 1, are spread evenly and follow no period that the keys could have. */
const GOLDEN_RATIO = 0.618_033_988_749_895;
/** A sample is taken again when its space has grown or shrunk by this factor. */
const RESAMPLE_FACTOR = 1.1;
const LOCAL = { consistency: 'local' } as const;

export class FitCheck {
  readonly #options: FitCheckOptions;
  #rehearsal: { readonly key: string; readonly result: Promise<Rehearsal | undefined> } | undefined;
  /** The size of the converted rows per stored row, and the bytes that the space had when it was sampled. */
  readonly #samples = new WeakMap<RehearsedStep, { perRow: RowsSize; tupleBytes: number }>();

  constructor(options: FitCheckOptions) {
    this.#options = options;
  }

  /**
   * Returns the copy that cannot fit, or undefined if all may. `freeing` means that it is too early to tell, because
   * the memory of a dropped space is still being freed.
   */
  async misfit(migrations: readonly Migration[]): Promise<MemoryFit | 'freeing' | undefined> {
    const { figures, isFreeing } = await this.#options.storage.read(
      (reader) => ({ figures: figuresFor(reader, migrations), isFreeing: reader.isFreeingSpaces }),
      LOCAL,
    );
    if (figures.usedBytes < ROOMY_SHARE * (figures.limitBytes ?? Infinity)) return undefined;
    const steps = (await this.#rehearse(migrations))?.steps ?? [];
    if (judgeMemoryFit(figures, steps)?.fits !== false) return undefined;
    if (isFreeing) return 'freeing';
    const fit = judgeMemoryFit(figures, await this.#measureAll(steps, figures));
    return fit?.isCertain === true && !fit.fits ? fit : undefined;
  }

  async #measureAll(
    steps: readonly RehearsedStep[],
    figures: MemoryFigures,
  ): Promise<readonly RehearsedStep[]> {
    const measured: RehearsedStep[] = [];
    for (const step of steps) {
      const isAsStored = !measured.some(
        (each) => each.space === step.space || (each.kind === 'rename' && each.to === step.space),
      );
      measured.push(isAsStored ? await this.#measure(step, figures) : step);
    }
    return measured;
  }

  async #rehearse(migrations: readonly Migration[]): Promise<Rehearsal | undefined> {
    const { spaces } = await this.#options.storage.read(readSchemaState, LOCAL);
    const key = JSON.stringify([spaces, migrations.map(({ name }) => name)]);
    if (this.#rehearsal?.key !== key)
      this.#rehearsal = { key, result: rehearseMigrations(spaces, migrations, this.#options) };
    return this.#rehearsal.result;
  }

  async #measure(step: RehearsedStep, figures: MemoryFigures): Promise<RehearsedStep> {
    if (step.kind !== 'remake' || step.given === undefined) return step;
    const { rows = 0, tupleBytes = 0 } = named(figures.spaces, step.space) ?? {};
    if (rows === 0) return { ...step, measured: { rows: 0, bytes: 0 } };
    let sample = this.#samples.get(step);
    const growth = tupleBytes / (sample?.tupleBytes ?? 0);
    if (sample === undefined || growth > RESAMPLE_FACTOR || growth < 1 / RESAMPLE_FACTOR) {
      const remake = withDeclaration(step.given.definition, step.given.remake);
      const copy = completeDefinition(step.shape);
      const sizes = (await this.#sample(step.space, SAMPLE_ROWS / rows)).map((row) =>
        convertedBytes(copy, () => remake(row)),
      );
      const perRow = { rows: leastMean(sizes.map(Math.sign)), bytes: leastMean(sizes) };
      sample = { perRow, tupleBytes };
      this.#samples.set(step, sample);
    }
    const { perRow } = sample;
    return { ...step, measured: { rows: rows * perRow.rows, bytes: rows * perRow.bytes } };
  }

  /** Returns this share of the rows, from all over the space. */
  async #sample(name: string, share: number): Promise<readonly SpaceRow[]> {
    const { storage, clock } = this.#options;
    const found: SpaceRow[] = [];
    let seen = 0;
    let after: Uint8Array | undefined;
    const scan = (reader: MemoryTransaction): void => {
      const space = requireSpace(reader, name);
      const { name: index = '', parts = [] } = space.indexes[0] ?? {};
      const range = { index, iterator: 'ALL', key: encode([]), limit: SCAN_ROWS, after } as const;
      after = undefined;
      reader.visit(name, range, (bytes, start) => {
        seen += 1;
        if ((seen * GOLDEN_RATIO) % 1 < share)
          found.push(toRow(space, decodeRemembering(bytes, start) as Tuple));
        if (seen % SCAN_ROWS === 0) after = placeOf(parts, bytes, start);
      });
    };
    do {
      await storage.read(scan, LOCAL);
      await clock.sleep(1);
    } while (after !== undefined);
    return found;
  }
}

/** Leaves out the spaces that one of the migrations skips. */
function figuresFor(reader: MemoryTransaction, migrations: readonly Migration[]): MemoryFigures {
  const figures = readMemoryFigures(reader);
  const records = readRecords(reader).filter(({ name }) => named(migrations, name));
  const spaces = figures.spaces.filter(({ name }) =>
    records.every((record) => appliesTo(reader, record, requireSpace(reader, name))),
  );
  return { ...figures, spaces };
}

/** Returns 0 for a row that is dropped. A row that cannot be converted counts as dropped: the real run reports it. */
function convertedBytes(
  copy: ReturnType<typeof completeDefinition>,
  convert: () => SpaceRow | null,
): number {
  try {
    const row = convert();
    if (row === null) return 0;
    const writer = new MsgpackWriter();
    writeTuple(copy.format, toTuple(copy, row), writer);
    return blockBytes(writer.length);
  } catch {
    return 0;
  }
}

/** Returns the mean of a sample less three standard errors, which the true mean is very unlikely to be below. */
function leastMean(values: readonly number[]): number {
  const count = Math.max(1, values.length);
  const mean = values.reduce((sum, value) => sum + value, 0) / count;
  const variance = values.reduce((sum, value) => sum + (value - mean) ** 2, 0) / count;
  return Math.max(0, mean - 3 * Math.sqrt(variance / count));
}
