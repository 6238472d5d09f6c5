/**
 * Observes a cluster that is being created from a backup. One unconfigured instance computes the restore plan, and all
 * unconfigured instances report the progress of their downloads.
 */

import { toRfc3339 } from '@tonearm/runtime/internal';
import type {
  BackupLocation,
  RestorePlanRequest,
  RestoreTarget,
} from '@tonearm/runtime/internal/contract';
import type { Clock } from '@tonearm/runtime/internal/foundation';
import pLimit from 'p-limit';
import type { BackupPlace, KeySecret } from '../api/v1alpha1/backup-settings.ts';
import type { Cluster } from '../api/v1alpha1/cluster.ts';
import { restoresOwnBackups } from '../core/backup/earlier-backups.ts';
import { locationOf } from '../core/backup/places.ts';
import { type ClusterSnapshot, type RestoreFacts, statusOf } from '../core/snapshot.ts';
import { AdminApiError, type AdminTarget } from '../ports/admin-api.ts';
import type { BackupApi } from '../ports/backup-api.ts';
import { keyOfCluster } from './cluster-caches.ts';
import type { ConfigSourceReader } from './config-sources.ts';

export type Facts = Pick<ClusterSnapshot, 'cluster' | 'config' | 'instances' | 'destination'>;
export type Failure = Extract<RestoreFacts, { kind: 'failed' }>;
type Outcome = Failure | Pick<Extract<RestoreFacts, { kind: 'planned' }>, 'kind' | 'plan'>;

/**
 * A cached restore plan. All instances must download according to the same plan. If the backed-up cluster is still
 * archiving its WAL, planning again at each reconcile could choose a later point in time each time.
 */
interface Planned {
  readonly request: string;
  readonly outcome: Outcome;
  failedMs?: number;
}

/** What to copy, and from where. `field` and `advice` frame an error message. */
export interface Copy {
  readonly field: string;
  readonly advice?: string;
  readonly source: BackupPlace;
  readonly purpose: 'backup' | 'restore';
  readonly target: RestoreTarget;
  readonly encryption: KeySecret | undefined;
}

const RETRY_MS = 15_000;
const CALLS_MAX = 8;

export class RestoreObserver {
  readonly #api: BackupApi;
  readonly #sources: ConfigSourceReader;
  readonly #clock: Clock;
  readonly #planned = new Map<string, Planned>();

  constructor(api: BackupApi, sources: ConfigSourceReader, clock: Clock) {
    this.#api = api;
    this.#sources = sources;
    this.#clock = clock;
  }

  async observe(facts: Facts, clusterUuid: string): Promise<RestoreFacts | undefined> {
    const { cluster, config } = facts;
    const key = keyOfCluster(cluster.metadata);
    if (config !== undefined) this.#planned.delete(key);
    const targets = blankTargets(facts, clusterUuid);
    const [first] = targets;
    if (config !== undefined || first === undefined) return undefined;
    const wanted = wantedCopy(facts, this.#clock.wallMs());
    if (wanted === undefined) return undefined;
    const source = await locate(this.#sources, cluster, wanted);
    if ('kind' in source) return source;
    const request = { source, target: { ...wanted.target, preferredName: cluster.metadata.name } };
    // A plan from before the destination changed would lack the newest writes.
    const survey = facts.destination?.kind === 'read' ? facts.destination.survey : undefined;
    const known = this.#planned.get(key);
    const planned = await this.#plan(first, request, { ...wanted, survey }, known);
    this.#planned.set(key, planned);
    const { outcome } = planned;
    if (outcome.kind === 'failed') return outcome;
    const answers = await pLimit(CALLS_MAX).map(targets, (target) =>
      this.#api.restoreProgress(target).catch(ignoreRefusal),
    );
    const progress = answers.flatMap((answer) => answer ?? []);
    const mayRetry = planned !== known;
    const hasFailed = progress.some(
      ({ id, state }) => id === outcome.plan.id && state === 'failed',
    );
    if (hasFailed && !mayRetry) planned.failedMs ??= this.#clock.monotonicMs();
    return { ...outcome, source: request.source, progress, mayRetry };
  }

  async #plan(
    target: AdminTarget,
    planRequest: RestorePlanRequest,
    { field, advice = '', survey }: Copy & { readonly survey: unknown },
    known?: Planned,
  ): Promise<Planned> {
    const request = JSON.stringify([target.clusterUuid, planRequest, survey]);
    const nowMs = this.#clock.monotonicMs();
    if (known?.request === request && nowMs - (known.failedMs ?? nowMs) < RETRY_MS) return known;
    try {
      return {
        request,
        outcome: { kind: 'planned', plan: await this.#api.planRestore(target, planRequest) },
      };
    } catch (error) {
      if (!(error instanceof AdminApiError)) throw error;
      const outcome = {
        kind: 'failed',
        message: `${field}: ${error.message}${advice}`,
      } as const;
      return { request, outcome, failedMs: this.#clock.monotonicMs() };
    }
  }
}

export function blankTargets(
  { cluster, instances }: Facts,
  clusterUuid: string,
): readonly AdminTarget[] {
  return instances
    .filter((instance) => statusOf(instance)?.state === 'Unconfigured')
    .map(({ address }) => ({ address, cluster: keyOfCluster(cluster.metadata), clusterUuid }));
}

/** Reads the Secrets and ConfigMaps that the source of a copy needs. */
export async function locate(
  sources: ConfigSourceReader,
  cluster: Cluster,
  { field, source, purpose, encryption }: Copy,
): Promise<BackupLocation | Failure> {
  const location = locationOf(source, purpose, await sources.readPlace(cluster, source));
  if ('reason' in location) {
    const message = `${field}: ${location.name} ${location.reason}`;
    return { kind: 'failed', message, ...(location.isMissing && { missing: location.name }) };
  }
  const keys = encryption && (await sources.readKeys(cluster, encryption));
  if (keys !== undefined && 'problem' in keys) {
    const name = `Secret ${encryption?.secretName}`;
    const message = `${field}: ${name} ${keys.problem}`;
    return { kind: 'failed', message, ...(keys.isMissing && { missing: name }) };
  }
  return location;
}

/** A standby starts with a copy of the latest point in its own backup destination. */
function wantedCopy(facts: Facts, nowMs: number): Copy | undefined {
  const { cluster } = facts;
  if (restoresOwnBackups({ ...facts, nowMs }))
    return ownBackups(cluster, { cluster: cluster.metadata.name });
  const { standby, bootstrap } = cluster.spec;
  if (standby !== undefined) {
    const allowance = standby.allowUnencrypted === true && { allowUnencrypted: true };
    const own = ownBackups(cluster, { cluster: standby.cluster, isStandby: true, ...allowance });
    return own && { ...own, field: 'spec.standby', advice: '' };
  }
  if (bootstrap.restore === undefined) return undefined;
  const { source, time, encryption, ...rest } = bootstrap.restore;
  const target: RestoreTarget = { ...rest, ...(time !== undefined && { time: toRfc3339(time) }) };
  return { field: 'spec.bootstrap.restore', source, purpose: 'restore', target, encryption };
}

export function ownBackups({ spec: { backup } }: Cluster, target: RestoreTarget): Copy | undefined {
  if (backup === undefined) return undefined;
  const { destination: source, encryption } = backup;
  return {
    field: 'spec.backup',
    advice: ' To choose what is restored, use mode Restore with spec.bootstrap.restore.',
    source,
    purpose: 'backup',
    target: { ...target, ...(encryption?.enabled === false && { allowUnencrypted: true }) },
    encryption,
  };
}

function ignoreRefusal(error: unknown): undefined {
  if (!(error instanceof AdminApiError)) throw error;
}
