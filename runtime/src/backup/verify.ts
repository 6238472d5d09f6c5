/**
 * Verifies a backup destination. It reads every object that a restore could need, and checks that a restore can be
 * planned from every backup. A missing key is no finding about the objects, so it is thrown.
 */

import { z } from 'zod';
import type { RestorePlan } from '../contract/recovery/backup.ts';
import { ClusterError } from '../foundation/errors.ts';
import type { Archive } from './archive.ts';
import { Catalog, describeIncomplete, isFinished } from './catalog.ts';
import { disputeWarnings } from './core/disputed-rows.ts';
import { isDamage } from './core/failure.ts';
import { describeGap } from './core/gap.ts';
import { chunksOf, configsOf, type Manifest, objectsOf } from './core/layout.ts';
import { type Allowance, requireAuthentic } from './encryption/downgrade-guard.ts';
import { inParallel } from './in-parallel.ts';
import { type Listing, readPeriods } from './overview.ts';
import { planBackup, planRestore } from './restore/plan-restore.ts';

export interface Verified {
  /** IDs of the complete backups that were read. */
  readonly backups: readonly string[];
  readonly objects: number;
  /** Missing, corrupt or unencrypted objects, and whatever keeps the latest point from being restored. Empty if all is well. */
  readonly problems: readonly string[];
  /** Interrupted backups, disputed rows, and earlier times that the archive never covered. */
  readonly warnings: readonly string[];
}

export interface VerifyOptions extends Allowance {
  /** The ID of a single backup to verify, without the archived WAL. By default, everything is verified. */
  readonly backup?: string | undefined;
  readonly onProgress?: (objects: number, total: number) => void;
  /** The present time. Without it, the times that only wait for the next upload count as gaps too. */
  readonly nowMs?: number;
}

export async function verifyArchive(
  archive: Archive,
  { backup, onProgress, allowUnencrypted, nowMs }: VerifyOptions = {},
): Promise<Verified> {
  const catalog = await Catalog.open(archive);
  const found = await catalog.readAll(({ id }) => (backup ?? id) === id);
  const manifests = found.flatMap(({ manifest }) => manifest ?? []);
  const problems = new Set(found.flatMap(({ damage }) => damage ?? []));
  const warnings = new Set(manifests.flatMap((manifest) => disputeWarnings(manifest)));
  for (const one of found.filter((each) => !isFinished(each))) {
    (manifests.length === 0 ? problems : warnings).add(describeIncomplete(archive, one));
  }
  if (found.length === 0) problems.add(`${archive.name} has no backup ${backup ?? 'at all'}.`);
  const pages = (): AsyncIterable<readonly string[]> =>
    pagesToRead(archive, manifests, backup === undefined);
  const objects = await readAll(archive, pages, problems, onProgress);
  const findings = { problems, warnings };
  for (const manifest of manifests) {
    await attempt(() => planBackup(archive, manifest), findings);
    const options = { usesWal: false, allowUnencrypted };
    await attempt(() => requireAuthentic(archive, manifest, options), findings);
  }
  if (backup === undefined)
    await checkTimes(catalog, manifests, findings, { allowUnencrypted, nowMs });
  const backups = manifests.map(({ id }) => id);
  return { backups, objects, problems: [...problems], warnings: [...warnings] };
}

/** Reads the objects of one restore. Throws at the first that is missing or corrupt. */
export async function verifyPlan(
  archive: Archive,
  { sets }: RestorePlan,
  onProgress: VerifyOptions['onProgress'],
): Promise<void> {
  const objects = sets.flatMap(({ snapshot, wal }) => [...snapshot, ...wal]);
  let done = 0;
  await inParallel(objects, async (key) => {
    await archive.read(key, z.unknown());
    onProgress?.(++done, objects.length);
  });
}

interface Findings {
  readonly problems: Set<string>;
  readonly warnings: Set<string>;
}

/**
 * Adds the periods that cannot be restored to `findings`. Such a period is listed under `problems` if an object is
 * damaged or the period lasts until the present, and under `warnings` otherwise.
 */
async function checkTimes(
  catalog: Catalog,
  manifests: readonly Manifest[],
  findings: Findings,
  { nowMs, ...allowance }: Allowance & Listing,
): Promise<void> {
  const { problems, warnings } = findings;
  const isNew = (message: string): boolean => ![...problems].some((one) => message.includes(one));
  for (const { gaps, doubts, locked, lockedWal } of await readPeriods(catalog, { nowMs })) {
    if (locked !== undefined) throw locked;
    if (lockedWal !== undefined) throw lockedWal;
    for (const gap of gaps.filter(({ message }) => isNew(message))) {
      const isProblem = gap.kind === 'damaged' || !Number.isFinite(gap.toMs);
      (isProblem ? problems : warnings).add(describeGap(gap));
    }
    for (const doubt of doubts) warnings.add(doubt);
  }
  for (const cluster of new Set(manifests.map((manifest) => manifest.cluster))) {
    const plan = await attempt(
      () => planRestore(catalog.archive, { cluster, ...allowance }),
      findings,
    );
    for (const warning of plan?.warnings ?? []) warnings.add(warning);
  }
}

async function attempt<T>(
  step: () => Promise<T>,
  { problems, warnings }: Findings,
): Promise<T | undefined> {
  try {
    return await step();
  } catch (error) {
    const isRefusal = error instanceof ClusterError && error.code === 'REQUEST_INVALID';
    if (!isRefusal && !isDamage(error)) throw error;
    const { message, field } = error;
    const isAmbiguous = isRefusal && (field === 'cluster' || field === 'backup');
    if ([...problems].some((one) => message.includes(one))) return undefined;
    (isAmbiguous ? warnings : problems).add(message);
    return undefined;
  }
}

/** Adds a problem for each object that is missing or corrupt, and returns the number of objects. */
async function readAll(
  archive: Archive,
  pages: () => AsyncIterable<readonly string[]>,
  problems: Set<string>,
  onProgress: VerifyOptions['onProgress'],
): Promise<number> {
  let [done, total] = [0, 0];
  if (onProgress !== undefined) for await (const page of pages()) total += page.length;
  for await (const page of pages()) {
    const read = await inParallel(page, async (key) => {
      const { damage } = await archive.inspect(key, z.unknown());
      done += 1;
      onProgress?.(done, Math.max(done, total));
      return damage ?? [];
    });
    for (const damage of read.flat()) problems.add(damage);
  }
  return done;
}

async function* pagesToRead(
  archive: Archive,
  manifests: readonly Manifest[],
  withWal: boolean,
): AsyncGenerator<readonly string[], void> {
  for (const manifest of manifests) yield objectsOf(manifest);
  if (!withWal) return;
  for await (const page of archive.pages('wal/')) {
    const heads = page.filter((key) => /\/(head|checkpoint)$/.test(key));
    yield [...chunksOf(page).map(({ key }) => key), ...heads];
  }
  for await (const page of archive.pages('config/')) yield configsOf(page).map(({ key }) => key);
}
