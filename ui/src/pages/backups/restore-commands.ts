/** Builds the commands that restore a new cluster to a chosen time. */
import type { BackupOverview } from '@tonearm/runtime/internal/contract';
import { kubectl, quote, type Scope } from '../../kubectl.ts';

export type Range = BackupOverview['recoverable'][number];

export interface Restore {
  readonly clusterUuid: string;
  /** In ISO 8601. */
  readonly time: string;
  readonly isEncrypted: boolean;
}

const ZONED_TIME = /^\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:\d\d(\.\d+)?)? ?(Z|UTC|[+-]\d\d:\d\d)$/;

/** Returns what to restore for the time that a user has typed, or why that time cannot be restored. */
export function restoreOf(
  typed: string,
  { clusterUuid, from, to }: Range,
  { backups }: Pick<BackupOverview, 'backups'>,
): Restore | string {
  const text = typed.trim();
  const ms = ZONED_TIME.test(text)
    ? Date.parse(
        text
          .replace(/ ?UTC$/, 'Z')
          .replace(/ (?=[Z+-])/, '')
          .replace(' ', 'T'),
      )
    : Number.NaN;
  if (Number.isNaN(ms)) return `Enter a time with a zone, such as ${to}.`;
  if (ms < Date.parse(from) || ms > Date.parse(to)) return `Enter a time from ${from} to ${to}.`;
  const base = backups.find(
    (one) => one.clusterUuid === clusterUuid && Date.parse(one.finishedAt ?? '') <= ms,
  );
  return { clusterUuid, time: new Date(ms).toISOString(), isEncrypted: base?.keyId !== undefined };
}

/** Returns the command that starts the restored cluster on the user's machine, which cannot mount a PVC. */
export function localRestore(
  { destination, source }: Pick<BackupOverview, 'destination' | 'source'>,
  { clusterUuid, time, isEncrypted }: Restore,
): string | undefined {
  if (destination === null || source?.kind === 'volume') return undefined;
  const variables = Object.entries({
    AWS_ENDPOINT_URL: source?.endpoint,
    AWS_REGION: source?.region,
    AWS_S3_ADDRESSING_STYLE: source?.addressingStyle,
  }).flatMap(([name, value]) => (value === undefined ? [] : `${name}=${quote(value)}`));
  const words = [
    ...['tonearm', 'up', '--state', './restored', '--restore', destination],
    ...['--restore-cluster', clusterUuid, '--restore-time', time],
    ...(isEncrypted ? ['--restore-key-file', 'backup.key'] : []),
  ];
  return [...variables, ...words.map(quote)].join(' ');
}

/**
 * Returns the commands that write the manifest of a restored copy of the Cluster, and create it. The copy reads from the
 * original's destination, with the same Secrets, and has none of its own.
 */
export function kubernetesRestore(
  scope: Scope,
  { clusterUuid, time, isEncrypted }: Restore,
): { readonly write: string; readonly create: string } {
  const { namespace, cluster } = scope;
  const name = `${cluster}-copy`;
  const restore = '/spec/bootstrap/restore';
  const bootstrap = { mode: 'Restore', restore: { cluster: clusterUuid, time } };
  // A restore has no field `enabled`, and a patch can remove only a field that exists.
  const keys = [
    { op: 'move', from: '/spec/backup/encryption', path: `${restore}/encryption` },
    { op: 'add', path: `${restore}/encryption/enabled`, value: true },
    { op: 'remove', path: `${restore}/encryption/enabled` },
  ];
  const patch = [
    { op: 'add', path: '/metadata', value: { name, namespace } },
    { op: 'add', path: '/spec/bootstrap', value: bootstrap },
    { op: 'move', from: '/spec/backup/destination', path: `${restore}/source` },
    ...(isEncrypted ? keys : []),
    { op: 'remove', path: '/spec/backup' },
    { op: 'remove', path: '/status' },
  ];
  const words = [
    ...['patch', `tcl/${cluster}`, '--dry-run=client', '-o', 'yaml'],
    ...['--type=json', '-p', JSON.stringify(patch)],
  ];
  const file = `${name}.yaml`;
  return {
    write: `${kubectl(scope, ...words)} > ${quote(file)}`,
    create: kubectl(scope, 'apply', '-f', file),
  };
}
