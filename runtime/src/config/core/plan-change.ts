/**
 * Turns a patch of the cluster config into the `prepare` request that starts its two-phase commit. The request holds
 * the new config, the instances that must prepare, the change id, and who decides the outcome (the state provider or
 * the participants).
 */
import type { ClusterConfig, ConfigVersion } from '../../contract/cluster-config.ts';
import type { ConfigPatch, PrepareRequest, Refusal } from '../../contract/two-phase.ts';
import {
  buildConfig,
  checksumSections,
  patchSections,
  sameVersion,
  staleBase,
  versionOf,
} from './apply-patch.ts';
import { authorityOf, changesProvider } from './provider-change.ts';
import { topologyOf } from './read-sections.ts';
import { refusalOfIssues, validateConfig } from './topology/validate-config.ts';
import { computeChangeId } from './two-phase/change-id.ts';
import { decideParticipants } from './two-phase/decide-participants.ts';

export interface DesiredChange {
  readonly clusterUuid: string;
  readonly active: ClusterConfig | undefined;
  /** The config on which the patch is based. Default: the active config. */
  readonly base?: ConfigVersion | undefined;
  readonly patch: ConfigPatch;
  readonly author: string;
  readonly message: string;
  /** An ISO 8601 timestamp. */
  readonly time: string;
  /** The UUIDs of instances that are known to be down, and may be left out (see `decide-participants.ts`). */
  readonly missing: readonly string[];
  /** Lets the participants decide a repair, because the state provider is unavailable. */
  readonly withoutProvider?: boolean | undefined;
  readonly coordinator: string;
  /**
   * The UUID of the instance that coordinates the change, which must not expel or disable itself. It is omitted when
   * the operator coordinates.
   */
  readonly self?: string | undefined;
  readonly attempt: string;
  /** Returns whether these roles or their dependencies store buckets. It is omitted if the roles are not known. */
  readonly storesBuckets?: ((roles: readonly string[]) => boolean) | undefined;
}

export type PlannedChange =
  | { readonly kind: 'change'; readonly request: PrepareRequest }
  /** The patch would not change the config. */
  | { readonly kind: 'unchanged'; readonly config: ClusterConfig }
  | { readonly kind: 'refused'; readonly refusal: Refusal };

export function planChange(desired: DesiredChange): PlannedChange {
  const has = versionOf(desired.active);
  const base = desired.base ?? has;
  if (!sameVersion(base, has)) return { kind: 'refused', refusal: staleBase(has, base) };
  const patched = patchSections(desired.active?.sections ?? {}, desired.patch);
  if (patched.kind === 'refused') return patched;
  const { sections } = patched;
  const result = { version: base.version + 1, checksum: checksumSections(sections) };
  if (desired.active !== undefined && result.checksum === base.checksum) {
    return { kind: 'unchanged', config: desired.active };
  }
  const refusal = refusalOfIssues(
    validateConfig(sections, {
      previous: desired.active,
      self: desired.self,
      storesBuckets: desired.storesBuckets,
    }),
  );
  if (refusal !== undefined) return { kind: 'refused', refusal };

  const authority =
    desired.withoutProvider === true ? 'participants' : authorityOf(desired.active, { sections });
  const decided = decideParticipants({
    previous: topologyOf(desired.active),
    next: topologyOf({ sections }),
    authority,
    missing: desired.missing,
    author: desired.author,
  });
  if (decided.kind === 'refused') {
    const why = changesProvider(desired.active, { sections })
      ? ' A change of the state provider is decided without one.'
      : '';
    const message = `The change cannot begin: ${decided.reason}.${why}`;
    return { kind: 'refused', refusal: { code: 'CONFIG_ABORTED', message } };
  }
  const { participants } = decided;
  const uuids = participants.map((participant) => participant.uuid);
  const { clusterUuid, coordinator, attempt, author, message, time } = desired;
  const changeId = computeChangeId({
    clusterUuid,
    base,
    result,
    authority,
    participants: uuids,
    coordinator,
    attempt,
  });
  const meta = { changeId, clusterUuid, base, author, message, time };
  const change = { ...meta, authority, participants: [...participants] };
  const full = buildConfig(sections, meta);
  return {
    kind: 'change',
    request: {
      change,
      result,
      patch: desired.patch,
      full: { meta: full.meta, sections: { ...full.sections } },
    },
  };
}
