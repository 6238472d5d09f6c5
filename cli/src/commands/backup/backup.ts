/**
 * Implements `tonearm backup create`, `list` and `verify`. Creating a backup needs a running cluster. Backups in a
 * directory or an S3 bucket that the user names can be listed and verified without one.
 */
import { setTimeout as delay } from 'node:timers/promises';
import {
  adminRequest,
  type BackupJob,
  type BackupOverview,
} from '@tonearm/runtime/internal/contract';
import { overviewOf, verifyArchive } from '@tonearm/runtime/internal/data';
import { CommandError } from '../../command-error.ts';
import { callAdmin } from '../../connection/admin-client.ts';
import { findTarget, type TargetOptions } from '../../connection/admin-target.ts';
import { type Console, notify } from '../../console.ts';
import { columns, printable } from '../../terminal/columns.ts';
import { locationForInstances } from './instance-location.ts';
import { loadKeyFiles } from './key-file.ts';
import { locationOf, openArchive } from './place.ts';
import { showProgress } from './progress.ts';

interface Output {
  readonly output: 'table' | 'json';
}

interface Keyed {
  readonly keyFile?: readonly string[];
}

export interface ListOptions extends TargetOptions, Output, Keyed {}

export interface CreateOptions extends TargetOptions, Output {
  readonly to?: string;
  readonly keep?: number;
}

export interface VerifyOptions extends Output, Keyed {
  readonly backup?: string;
  readonly allowUnencrypted?: boolean;
}

const POLL_MS = 100;
const USAGE = 2;

export async function createBackup(options: CreateOptions, console: Console): Promise<void> {
  const location = options.to === undefined ? undefined : locationOf(options.to, process.env);
  const target = await findTarget(options, process.env);
  const body = {
    ...(location && (await locationForInstances(location, options))),
    ...(options.keep !== undefined && { retention: { count: options.keep } }),
  };

  // Every upgrade begins with a backup, and any release rejects a request that it does not fully understand.
  let job = await callAdmin(target, {
    ...adminRequest('startBackup', body),
    suitsAnyRelease: true,
  });
  const progress = showProgress(`Backup ${job.id}`);
  while (job.state === 'running') {
    progress(job.copiedBytes, job.totalBytes);
    await delay(POLL_MS);
    job = await callAdmin(target, adminRequest('getBackup', job.id));
  }
  if (options.output === 'json') console.line(JSON.stringify(job, null, 2));
  if (job.state === 'failed') throw new CommandError(`backup ${job.id} failed: ${job.error ?? ''}`);
  if (job.warning !== undefined) notify(`Warning: ${printable(job.warning)}`);
  if (job.retentionError !== undefined)
    notify(`Warning: old backups could not be deleted: ${printable(job.retentionError)}`);
  if (options.output !== 'json') reportComplete(job, console);
}

function reportComplete(job: BackupJob, console: Console): void {
  console.line(
    `Backup ${job.id} is complete: ${sizeOf(job.bytes)}, as of ${job.finishedAt ?? ''}.`,
  );
  if (job.keyId !== undefined) console.line(`It is encrypted with the key ${job.keyId}.`);
}

export async function listBackups(
  place: string | undefined,
  options: ListOptions,
  console: Console,
): Promise<void> {
  if (place === undefined && options.keyFile !== undefined) {
    const message = '--key-file needs a location, because a running cluster uses its own keys';
    throw new CommandError(message, USAGE);
  }
  const { keys } = loadKeyFiles(options.keyFile);
  const overview =
    place === undefined
      ? await callAdmin(await findTarget(options, process.env), adminRequest('listBackups'))
      : await overviewOf(await openArchive(locationOf(place, process.env), keys), {
          nowMs: Date.now(),
        });
  const lines = options.output === 'json' ? [JSON.stringify(overview, null, 2)] : render(overview);
  for (const line of lines) console.line(line);
  const locked = overview.locked?.[0];
  if (locked !== undefined && overview.backups.every(({ state }) => state === 'incomplete'))
    throw new CommandError(`no backup can be read: ${printable(locked.error ?? '')}`);
}

export async function verifyBackups(
  place: string,
  { backup, output, keyFile, allowUnencrypted }: VerifyOptions,
  console: Console,
): Promise<void> {
  const archive = await openArchive(locationOf(place, process.env), loadKeyFiles(keyFile).keys);
  const verified = await verifyArchive(archive, {
    backup,
    allowUnencrypted,
    nowMs: Date.now(),
    onProgress: showProgress('Verifying'),
  });
  const { backups, objects, problems, warnings } = verified;
  if (output === 'json') console.line(JSON.stringify(verified, null, 2));
  else for (const warning of warnings) console.line(`Warning: ${printable(warning)}`);
  if (problems.length > 0) {
    const isDamaged = problems.some((problem) => !problem.includes('--allow-unencrypted'));
    const advice =
      backups.length > 0 && isDamaged
        ? ['If the cluster is still running, take a new backup now.']
        : [];
    throw new CommandError([...problems, ...advice].join('\n'));
  }
  if (output === 'json') return;
  console.line(
    `Verified ${backups.length} backup${backups.length === 1 ? '' : 's'} and ${objects} objects.`,
  );
}

function render(overview: BackupOverview): readonly string[] {
  const { destination, recoverable, gaps, failed = [] } = overview;
  const backups = [...overview.backups, ...(overview.locked ?? [])].filter(
    ({ id }) => !failed.some((one) => one.id === id),
  );
  const failures = failed.map(({ id, error }) => `Backup ${id} failed: ${printable(error)}`);
  if (destination === null) {
    const advice =
      'The cluster has no backup destination. Set spec.backup, or specify a directory.';
    return [advice, ...failures];
  }
  if (backups.length === 0) return [`${destination} has no backups.`, ...failures];
  const hasKeys = backups.some(({ keyId }) => keyId !== undefined);
  const rows = backups.map(({ id, cluster, state, finishedAt, rows, bytes, keyId = '-' }) => [
    ...(finishedAt === null
      ? [id, '-', state, '-', '-', '-']
      : [id, cluster, state, finishedAt, String(rows), sizeOf(bytes)]),
    ...(hasKeys ? [keyId] : []),
  ]);
  const origins = backups.flatMap(({ clusterUuid, restoredFrom: origin }) =>
    origin === undefined
      ? []
      : `Cluster ${clusterUuid} was restored from cluster ${origin.clusterUuid} as of ${origin.time}.`,
  );
  const notes = [
    ...recoverable.map(({ clusterUuid, from, to }) => {
      const times = from === to ? from : `${from} to ${to}`;
      return `Recoverable: ${times} (cluster ${clusterUuid})`;
    }),
    ...new Set(origins),
    ...[...gaps, ...backups.flatMap(({ error, warning }) => error ?? warning ?? [])].map(
      (text) => `Warning: ${text}`,
    ),
    ...failures,
  ];
  const header = [
    'ID',
    'CLUSTER',
    'STATE',
    'FINISHED',
    'ROWS',
    'SIZE',
    ...(hasKeys ? ['KEY'] : []),
  ];
  return [...columns(header, rows), '', ...notes.map(printable)];
}

function sizeOf(bytes: number): string {
  return bytes < 2 ** 20 ? `${Math.ceil(bytes / 1024)} KiB` : `${(bytes / 2 ** 20).toFixed(1)} MiB`;
}
