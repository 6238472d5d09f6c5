/**
 * Prepares `tonearm up --restore`. Before any instance starts, it verifies the backup and builds the manifests that set
 * `spec.bootstrap.restore` on the user's Cluster resource.
 */
import { parseCluster } from '@tonearm/operator/internal/api';
import {
  type BackupLocation,
  type RestorePlan,
  type RestoreTarget,
  restoredSetName,
  restoreTargetSchema,
} from '@tonearm/runtime/internal/contract';
import { planRestore, verifyPlan } from '@tonearm/runtime/internal/data';
import { CommandError } from '../../command-error.ts';
import { type JsonObject, listAt, textAt, valueAt } from '../../embedded/api/json.ts';
import type { Manifest } from '../../embedded/manifests.ts';
import { zonedTime } from '../zoned-time.ts';
import { withLocalProxy } from './instance-location.ts';
import { loadKeyFiles } from './key-file.ts';
import { locationOf, openArchive } from './place.ts';
import { showProgress } from './progress.ts';
import { sourceOf } from './restore-source.ts';

export interface RestoreOptions {
  readonly restore?: string;
  readonly restoreTime?: string;
  readonly restoreBackup?: string;
  readonly restoreCluster?: string;
  readonly allowUnencrypted?: boolean;
  readonly restoreKeyFile?: readonly string[];
}

export interface Restoration {
  /**
   * The user's manifests, in which the number of replica sets has been raised to that of the backup if it was lower.
   */
  readonly manifests: readonly Manifest[];
  /**
   * The manifests that add the restore settings to the Cluster. The user's file does not contain these settings. They
   * are therefore applied under a separate field manager (the owner of a field in server-side apply). Otherwise a later
   * `tonearm up` would report that the Cluster differs from the file.
   */
  readonly additions: readonly Manifest[];
  readonly message: string;
}

const USAGE = 2;

export async function prepareRestore(
  options: RestoreOptions,
  manifests: readonly Manifest[],
): Promise<Restoration> {
  if (options.restore === undefined) {
    throw new CommandError(
      '--restore-time, --restore-backup, --restore-cluster, --restore-key-file and --allow-unencrypted need --restore',
      USAGE,
    );
  }
  const [cluster, ...others] = manifests.filter(({ kind }) => kind === 'Cluster');
  if (cluster === undefined || others.length > 0) {
    throw new CommandError('--restore needs manifests with exactly one Cluster', USAGE);
  }
  const target = targetOf(options, cluster.name);
  const location = locationOf(options.restore, process.env);
  const { keys, content } = loadKeyFiles(options.restoreKeyFile, '--restore-key-file');
  const archive = await openArchive(location, keys);
  const plan = await planRestore(archive, target);
  requireBucketCount(cluster, plan);
  await verifyPlan(archive, plan, showProgress('Verifying the backup'));
  // The source cluster may still be running, and adding to the archive. To restore exactly what was just verified, and
  // nothing newer, the manifest names the backup and the time explicitly.
  const isWhole = target.backup !== undefined && target.time === undefined;
  // The instances may have a key for the new cluster's own backups, which says nothing about this one.
  const hasOnlyOwnKey =
    !keys.hasFiles && valueAt(cluster.object, 'spec', 'backup', 'encryption') != null;
  const pinned = {
    backup: plan.backup,
    ...(!isWhole && { time: plan.time }),
    ...((options.allowUnencrypted === true || hasOnlyOwnKey) && { allowUnencrypted: true }),
  };
  return {
    manifests: manifests.map((one) => (one === cluster ? withEnoughSets(one, plan) : one)),
    additions: additionsOf(cluster, await withLocalProxy(location), pinned, content),
    message: [
      `Restoring backup ${plan.backup} of ${plan.cluster} to ${plan.time}.`,
      ...(plan.warnings ?? []).map((warning) => `Warning: ${warning}`),
    ].join('\n  '),
  };
}

function targetOf(options: RestoreOptions, preferredName: string): RestoreTarget {
  const { restoreBackup: backup, restoreCluster: cluster, allowUnencrypted } = options;
  const time = zonedTime('--restore-time', options.restoreTime);
  const parsed = restoreTargetSchema.safeParse({
    backup,
    time,
    cluster,
    preferredName,
    allowUnencrypted,
  });
  if (parsed.success) return parsed.data;
  throw new CommandError(
    `--restore-backup needs an ID from "tonearm backup list", not "${backup ?? ''}"`,
    USAGE,
  );
}

/**
 * Rejects a manifest whose bucket count differs from the backup's. The count cannot be changed once the Cluster exists.
 */
function requireBucketCount({ file, object }: Manifest, { groups }: RestorePlan): void {
  const verdict = parseCluster(object);
  const saved = groups['default'];
  if (verdict.kind === 'invalid' || saved?.bootstrapped !== true) return;
  if (verdict.object.spec.bucketCount === saved.bucket_count) return;
  throw new CommandError(
    `the backup has ${saved.bucket_count} buckets: set spec.bucketCount in ${file} to that number`,
  );
}

/**
 * Raises the number of replica sets in the manifest to the number in the backup, because the backed-up cluster may have
 * been scaled out since the manifest was written.
 */
function withEnoughSets(cluster: Manifest, plan: RestorePlan): Manifest {
  const names = plan.sets.map(({ name }) => restoredSetName(name, plan.cluster, cluster.name));
  const replicaSets = listAt(cluster.object, 'spec', 'replicaSets').map((template) => {
    const prefix = `${cluster.name}-${textAt(template, 'name')}-`;
    const needed = names.filter((name) => name.replace(/\d+$/, '') === prefix).length;
    const isEnough = needed <= Number(valueAt(template, 'count') ?? 1);
    return isEnough ? template : { ...(template as JsonObject), count: needed };
  });
  // The option replaces the file's bootstrap mode, such as `RestoreOrNew`.
  const { bootstrap: _bootstrap, ...own } = valueAt(cluster.object, 'spec') as JsonObject;
  const spec = { ...own, replicaSets };
  return { ...cluster, object: { ...cluster.object, spec } };
}

function additionsOf(
  cluster: Manifest,
  location: BackupLocation,
  target: object,
  keyFile: Buffer | undefined,
): readonly Manifest[] {
  const manifestOf = (apiVersion: string, kind: string, name: string, body: object): Manifest => ({
    ...{ ...cluster, apiVersion, kind, name },
    object: JSON.parse(
      JSON.stringify({ apiVersion, kind, metadata: { name }, ...body }),
    ) as JsonObject,
  });
  const secret = `${cluster.name}-restore`;
  const { source, data: access } = sourceOf(location, secret);
  const data = { ...access, ...(keyFile && { 'backup.key': keyFile.toString('base64') }) };
  const encryption = keyFile && { secretName: secret };
  const spec = { bootstrap: { mode: 'Restore', restore: { source, encryption, ...target } } };
  const restoring = manifestOf(cluster.apiVersion, cluster.kind, cluster.name, { spec });
  if (Object.keys(data).length === 0) return [restoring];
  return [manifestOf('v1', 'Secret', secret, { data }), restoring];
}
