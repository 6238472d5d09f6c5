import { sameJson } from '@tonearm/runtime/internal/config';
import type { FailoverConfig } from '@tonearm/runtime/internal/contract';
import { toJson } from '../../config-draft.ts';
import { explainProviderOutage } from '../../etcd/report.ts';
import { blockFailoverChange, isLeavingLostProvider } from '../../failover/failover-change.ts';
import { modeOf, wantedProvider } from '../../failover/state-provider.ts';
import type { ClusterSnapshot } from '../../snapshot.ts';
import { readTopology } from '../../topology.ts';
import type { Verdict } from '../../verdict.ts';
import { refuseFailover } from '../refusals/refuse-unsupported.ts';

/** Copies the failover settings from `spec.failover` into the cluster config. */
export function keepFailover(snapshot: ClusterSnapshot): readonly Verdict[] {
  if (refuseFailover(snapshot) !== undefined) return [];
  const wanted = wantedFailover(snapshot);
  if (snapshot.config === undefined) return change(wanted);
  const present = readTopology(snapshot.config).failover;
  const kept = present.state_provider && { state_provider: present.state_provider };
  const blocked = blockFailoverChange(snapshot, present, wanted);
  // If a change of the failover mode is blocked, the other failover settings wait too, because they are meant for the
  // new mode.
  if (blocked !== undefined && present.mode !== wanted.mode) return [blocked];
  const next = blocked === undefined ? wanted : { ...wanted, ...kept };
  const edits = sameJson(toJson(present), toJson(next)) ? [] : change(next);
  return blocked === undefined ? edits : [...edits, blocked];
}

/** While the move from a lost state provider has to wait, any other config change would only lock the instances. */
export function awaitProviderMove(snapshot: ClusterSnapshot): readonly Verdict[] {
  if (!isLeavingLostProvider(snapshot) || explainProviderOutage(snapshot) === undefined) return [];
  const present = readTopology(snapshot.config).failover;
  const blocked = blockFailoverChange(snapshot, present, wantedFailover(snapshot));
  if (blocked === undefined) return [];
  const { reason, message } = blocked;
  const complaint: Verdict = { kind: 'complain', reason: 'ConfigChangeBlocked', message };
  const stop: Verdict = { kind: 'stop', refused: false, reason, message };
  return reason === 'WaitingForInstances' ? [blocked, complaint, stop] : [blocked, stop];
}

function change(failover: FailoverConfig): readonly Verdict[] {
  return [
    {
      kind: 'edit',
      edit: (draft) => ({
        kind: 'edited',
        draft: { ...draft, topology: { ...draft.topology, failover } },
      }),
      reason: 'ChangingFailover',
      message: 'Changing the failover parameters.',
    },
  ];
}

function wantedFailover(snapshot: ClusterSnapshot): FailoverConfig {
  const { failover } = snapshot.cluster.spec;
  const provider = wantedProvider(snapshot);
  return {
    mode: modeOf(failover),
    ...(provider.kind === 'usable' ? { state_provider: provider.config } : {}),
    failover_timeout: failover.failoverTimeoutSeconds,
    fencing_enabled: failover.fencing.mode === 'Connectivity',
    fencing_timeout: failover.fencing.timeoutSeconds,
    fencing_pause: failover.fencing.pauseSeconds,
    fencing_ttl: failover.fencing.ttlSeconds,
    leader_autoreturn: failover.leaderAutoreturn.enabled,
    autoreturn_delay: failover.leaderAutoreturn.delaySeconds,
    check_cookie_hash: failover.checkCookieHash,
    enable_failover_suppressing: failover.suppressing.enabled,
    failover_suppress_threshold: failover.suppressing.threshold,
    failover_suppress_timeout: failover.suppressing.windowSeconds,
    immunity_timeout: failover.immunityTimeoutSeconds,
    ...(failover.preferredZone === undefined ? {} : { preferred_zone: failover.preferredZone }),
    spread_leaders: failover.spreadLeaders.toLowerCase() as Lowercase<
      typeof failover.spreadLeaders
    >,
    disable_raft_on_small_clusters: failover.disableRaftOnSmallClusters,
  };
}
