/** Turns the backup settings of a Cluster into what instances take: config sections, and PVCs in their pods. */
import {
  BACKUP_CREDENTIALS_SECTION,
  BACKUP_SECTION,
  BACKUP_VOLUME_VARIABLES,
  type BackupCredentials,
  type BackupDestination,
} from '@tonearm/runtime/contract';
import type { PodSpec } from '../../api/kube-object.ts';
import type { BackupPlace } from '../../api/v1alpha1/backup-settings.ts';
import type { Cluster } from '../../api/v1alpha1/cluster.ts';
import { toJson } from '../config-draft.ts';
import type { ConfigSource } from '../snapshot.ts';

type Purpose = keyof typeof BACKUP_VOLUME_VARIABLES;

/** The names of the PVCs that every pod mounts. */
export type BackupClaims = Partial<Record<Purpose, string>>;

/** Undefined if the place names no Secret. */
export type Credentials =
  | { readonly secret: string; readonly value: BackupCredentials }
  | { readonly secret: string; readonly problem: string }
  | undefined;

export function destinationOf(place: BackupPlace, purpose: Purpose): BackupDestination {
  if (place.directory !== undefined) return { kind: 'directory', path: place.directory };
  if (place.s3 === undefined) return { kind: 'volume', name: purpose };
  const { credentialsSecretName: _secret, ...bucket } = place.s3;
  return { kind: 's3', ...bucket };
}

/** `data` is undefined if the Secret does not exist. A value from a file often ends with a newline. */
export function credentialsOf(
  secret: string,
  data: Readonly<Record<string, string | undefined>> | undefined,
): Credentials {
  if (data === undefined) return { secret, problem: 'does not exist: create it.' };
  const read = (key: string): string => data[key]?.trim() ?? '';
  const missing = ['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY'].find((key) => read(key) === '');
  if (missing !== undefined) return { secret, problem: `has no key ${missing}.` };
  const value = {
    access_key_id: read('AWS_ACCESS_KEY_ID'),
    secret_access_key: read('AWS_SECRET_ACCESS_KEY'),
    ...(read('AWS_SESSION_TOKEN') !== '' && { session_token: read('AWS_SESSION_TOKEN') }),
  };
  return { secret, value };
}

/** As sources of config sections, so that they are recorded, masked and removed like those of `spec.configFrom`. */
export function backupSources(
  { spec }: Cluster,
  credentials: Credentials,
): readonly ConfigSource[] {
  if (spec.backup === undefined) return [];
  const settings = toJson({
    destination: destinationOf(spec.backup.destination, 'backup'),
    archive_wal: spec.backup.archiveWal,
    archive_interval: spec.backup.archiveIntervalSeconds,
    retention: spec.backup.retention,
  });
  const own = {
    kind: 'read',
    name: 'spec.backup',
    sections: { [BACKUP_SECTION]: settings },
  } as const;
  if (credentials === undefined) return [own];
  const name = `Secret ${credentials.secret}`;
  if ('problem' in credentials) {
    const field = 'spec.backup.destination.s3.credentialsSecretName';
    return [{ kind: 'unusable', field, name, reason: credentials.problem }];
  }
  const sections = { [BACKUP_CREDENTIALS_SECTION]: toJson(credentials.value) };
  return [own, { kind: 'read', name, sections }];
}

/** Undefined if there is none, so that other clusters keep their revision. */
export function backupClaimsOf({ spec }: Cluster): BackupClaims | undefined {
  const backup = spec.backup?.destination.claimName;
  const restore = spec.bootstrap.restore?.source.claimName;
  if (backup === undefined && restore === undefined) return undefined;
  return { ...(backup !== undefined && { backup }), ...(restore !== undefined && { restore }) };
}

/** The spec of a cluster whose pods mount these PVCs. */
export function withBackupClaims(
  spec: Cluster['spec'],
  claims: BackupClaims = {},
): Cluster['spec'] {
  return {
    ...spec,
    backup: { destination: { claimName: claims.backup } },
    bootstrap: { ...spec.bootstrap, restore: { source: { claimName: claims.restore } } },
  };
}

/** A PVC that serves both purposes is one volume: the kubelet cannot mount it twice. */
export function mountBackupClaims(pod: PodSpec, cluster: Cluster): PodSpec {
  const claims = backupClaimsOf(cluster);
  if (claims === undefined) return pod;
  const mounts = (Object.entries(claims) as [Purpose, string][]).map(([purpose, claimName]) => {
    const name = claimName === claims.backup ? 'tonearm-backup' : 'tonearm-restore';
    return {
      purpose,
      claimName,
      name,
      mountPath: `/mnt/${name}`,
      readOnly: name === 'tonearm-restore',
    };
  });
  const distinct = mounts.filter(({ purpose, name }) => name.endsWith(purpose));
  return {
    ...pod,
    containers: pod.containers.map((container) => ({
      ...container,
      env: [
        ...mounts.map(({ purpose, mountPath }) => ({
          name: BACKUP_VOLUME_VARIABLES[purpose],
          value: mountPath,
        })),
        ...(container.env ?? []),
      ],
      volumeMounts: [
        ...(container.volumeMounts ?? []),
        ...distinct.map(({ name, mountPath, readOnly }) => ({
          name,
          mountPath,
          ...(readOnly && { readOnly }),
        })),
      ],
    })),
    volumes: [
      ...(pod.volumes ?? []),
      ...distinct.map(({ name, claimName }) => ({ name, persistentVolumeClaim: { claimName } })),
    ],
  };
}
