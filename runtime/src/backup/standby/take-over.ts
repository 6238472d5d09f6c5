/** Decides in the archive that a standby takes over from its source, and records that there. */
import type { StandbySection, Takeover } from '../../contract/recovery/site.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { Archive } from '../archive.ts';
import { type StandbyNote, siteKeys } from '../core/sites.ts';
import { makeClaim } from '../site-records.ts';

/** Throws if the source has broken its seal, or if another standby has claimed the takeover. */
export async function recordTakeover(
  archive: Archive,
  { source }: StandbySection,
  takeover: Takeover,
  attempt: string,
): Promise<void> {
  const { cluster_uuid: cluster, number, seal, at_ms: untilMs, config_version } = takeover;
  const version = seal === undefined ? 0 : (source.seal?.version ?? 0);
  const own = { kind: 'take', cluster, seal: version } as const;
  const rival = await makeClaim(archive, siteKeys.contest(source.uuid, number), own, attempt);
  if (rival !== undefined) {
    const message =
      rival.kind === 'take'
        ? `Cluster ${rival.cluster} has claimed the takeover from the source.`
        : `The source has broken the seal ${seal ?? ''}, and may have later writes. Seal it again under a new name.`;
    throw new ClusterError('STATE_FORBIDS', { message });
  }
  if (seal !== undefined) {
    // The sealed source can become this cluster's standby without a new copy, as long as the WAL from here on is kept.
    const note: StandbyNote = { cluster: source.name, untilMs, configVersion: config_version };
    await archive.write(siteKeys.standby(cluster, source.uuid), note);
  }
  await archive.write(siteKeys.takeover(source.uuid, number), takeover);
}
