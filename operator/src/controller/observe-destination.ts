/** Has a blank instance look for earlier backups in the cluster's own destination, and notices when they change. */

import type { BackupLocation, Capability } from '@tonearm/runtime/internal/contract';
import type { Clock } from '@tonearm/runtime/internal/foundation';
import { looksAtDestination } from '../core/backup/earlier-backups.ts';
import { type DestinationFacts, statusOf } from '../core/snapshot.ts';
import { AdminApiError, type AdminTarget } from '../ports/admin-api.ts';
import type { BackupApi } from '../ports/backup-api.ts';
import { keyOfCluster } from './cluster-caches.ts';
import type { ConfigSourceReader } from './config-sources.ts';
import { blankTargets, type Facts, locate, ownBackups } from './observe-restore.ts';

interface Surveyed {
  readonly request: string;
  readonly facts: DestinationFacts;
  readonly atMs: number;
  /** The last survey that succeeded, and when it was first seen. */
  readonly last:
    | { readonly content: string; readonly sinceMs: number; readonly hasChanged: boolean }
    | undefined;
}

const SURVEY: Capability = 'destination-survey';
const SURVEY_EVERY_MS = 3000;

export class DestinationObserver {
  readonly #api: Pick<BackupApi, 'surveyDestination'>;
  readonly #sources: ConfigSourceReader;
  readonly #clock: Clock;
  readonly #surveyed = new Map<string, Surveyed>();

  constructor(
    api: Pick<BackupApi, 'surveyDestination'>,
    sources: ConfigSourceReader,
    clock: Clock,
  ) {
    this.#api = api;
    this.#sources = sources;
    this.#clock = clock;
  }

  forget(key: string): void {
    this.#surveyed.delete(key);
  }

  async observe(facts: Facts, clusterUuid: string): Promise<DestinationFacts | undefined> {
    const { cluster, config, instances } = facts;
    const own = ownBackups(cluster, {});
    if (config !== undefined || own === undefined || !looksAtDestination(cluster)) {
      this.forget(keyOfCluster(cluster.metadata));
      return undefined;
    }
    const targets = blankTargets(facts, clusterUuid);
    const [first] = targets;
    // An instance that is still starting may have the data, so that the destination does not matter.
    if (first === undefined || targets.length < instances.length) return { kind: 'pending' };
    if (!instances.every((one) => statusOf(one)?.capabilities?.includes(SURVEY) === true))
      return { kind: 'unsupported' };
    const source = await locate(this.#sources, cluster, own);
    if ('kind' in source) return { ...source, kind: 'unusable' };
    return this.#survey(first, source, cluster.metadata.name);
  }

  async #survey(
    target: AdminTarget,
    source: BackupLocation,
    cluster: string,
  ): Promise<DestinationFacts> {
    const request = JSON.stringify([target.clusterUuid, source]);
    const stored = this.#surveyed.get(target.cluster);
    const known = stored?.request === request ? stored : undefined;
    const askedMs = this.#clock.monotonicMs();
    if (known !== undefined && askedMs - known.atMs < SURVEY_EVERY_MS) return known.facts;
    let last = known?.last;
    let facts: DestinationFacts;
    try {
      const survey = await this.#api.surveyDestination(target, { source, cluster });
      const content = JSON.stringify(survey);
      if (last?.content !== content)
        last = { content, sinceMs: this.#clock.monotonicMs(), hasChanged: last !== undefined };
      const unchangedMs = Math.max(0, askedMs - last.sinceMs);
      facts = { kind: 'read', survey, unchangedMs, hasChanged: last.hasChanged };
    } catch (error) {
      if (!(error instanceof AdminApiError)) throw error;
      facts = { kind: 'unreadable', message: error.message };
    }
    this.#surveyed.set(target.cluster, { request, facts, last, atMs: this.#clock.monotonicMs() });
    return facts;
  }
}
