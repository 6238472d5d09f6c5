/**
 * Computes an instance's identity (its UUID and restart counters) at startup, from the one in its data directory.
 *
 * The counter `logIncarnation` increases whenever the WAL may have lost a row that this instance had confirmed:
 * - The machine has rebooted without an orderly stop of the instance, and the WAL mode was `write`. The last records
 *   may then have been only in the page cache. In mode `fsync`, a power cut takes only rows that nobody relies on,
 *   unless the disk has lied about a sync.
 * - The instance is setting its data aside in order to copy it from the leader again.
 *
 * After an increase, the instance may lack acknowledged writes, so it no longer counts as in sync with its leader.
 */
import type { InstanceIdentity } from '../../contract/identity.ts';

export interface StartFacts {
  readonly clusterUuid: string;
  /** The kernel's boot ID. It is empty if the system has none, and then every start counts as a reboot. */
  readonly bootId: string;
  readonly logMode: 'write' | 'fsync';
  /** True if this start sets the existing data aside, to copy it from the leader again. */
  readonly isReseeding: boolean;
  /** True if the previous process synced its whole WAL when it stopped. */
  readonly hasStoppedInOrder?: boolean;
  /** True if the WAL ends before a row that was recorded as synced. */
  readonly hasLostSyncedRows?: boolean;
  /** True if a file with this instance's promises or votes is lost. Its WAL then counts as a new one. */
  readonly hasLostPromises?: boolean;
  /** The UUID to use if the directory is empty. */
  readonly newUuid: string;
}

export type IdentityPlan =
  | { readonly kind: 'identity'; readonly identity: InstanceIdentity; readonly isNew: boolean }
  | { readonly kind: 'foreign'; readonly reason: string };

export function mayHaveLostPower(
  found: InstanceIdentity,
  { bootId, hasStoppedInOrder }: Pick<StartFacts, 'bootId' | 'hasStoppedInOrder'>,
): boolean {
  return hasStoppedInOrder !== true && (bootId === '' || bootId !== found.bootId);
}

export function planIdentity(found: InstanceIdentity | undefined, facts: StartFacts): IdentityPlan {
  const { clusterUuid, bootId, logMode, newUuid, isReseeding } = facts;
  if (found === undefined) {
    const identity = {
      v: 1 as const,
      uuid: newUuid,
      clusterUuid,
      incarnation: 1,
      logIncarnation: 1,
      bootId,
      logMode,
    };
    return { kind: 'identity', identity, isNew: true };
  }
  if (found.clusterUuid !== clusterUuid) {
    const reason =
      `the data directory belongs to cluster ${found.clusterUuid}, but this instance was started for cluster ` +
      `${clusterUuid}: give it the right directory, or move the old one away`;
    return { kind: 'foreign', reason };
  }
  const isDurable = found.logMode === 'fsync' && facts.hasLostSyncedRows !== true;
  const hasAllRows = isDurable || !mayHaveLostPower(found, facts);
  const keepsInSyncEntry = hasAllRows && !isReseeding && !facts.hasLostPromises;
  return {
    kind: 'identity',
    identity: {
      ...found,
      incarnation: found.incarnation + 1,
      logIncarnation: found.logIncarnation + (keepsInSyncEntry ? 0 : 1),
      bootId,
      logMode,
    },
    isNew: false,
  };
}
