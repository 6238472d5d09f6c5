/** Validates the failover parameters against each other and against the topology. */
import type { FailoverConfig, Topology } from '../../../contract/cluster-config.ts';
import { MASK } from '../secrets.ts';
import { termSlot } from './eventual-term.ts';
import { nameIn } from './names.ts';
import type { ConfigIssue, ValidationView } from './validation-view.ts';

export function validateFailover(view: ValidationView): readonly ConfigIssue[] {
  const { failover } = view.topology;
  return [
    ...(failover.fencing_enabled ? orderTimeouts(failover) : []),
    ...refuseMask(failover),
    ...limitAutoMerge(view),
    // Instances choose their own terms in every mode but `stateful`, and no two may choose the same one. That includes
    // mode `raft`, because a replica set that is too small for Raft behaves as in mode `disabled`.
    ...(failover.mode === 'stateful' ? [] : requireOwnTerms(view.topology)),
  ];
}

function limitAutoMerge({ topology, storesBuckets }: ValidationView): readonly ConfigIssue[] {
  const { mode } = topology.failover;
  return Object.entries(topology.replicasets).flatMap(([uuid, { auto_merge, roles }]) => {
    if (auto_merge !== true) return [];
    const hasBuckets = storesBuckets?.(roles) ?? roles.includes('vshard-storage');
    if (mode === 'eventual' && !hasBuckets) return [];
    const why = hasBuckets
      ? 'is not for a replica set that stores buckets'
      : `needs failover mode "eventual", not "${mode}"`;
    const message = `${why}: turn it off, and merge lost rows with "tonearm repair merge"`;
    return [{ field: `sections.topology.replicasets.${uuid}.auto_merge`, rule: 'FO-27', message }];
  });
}

function refuseMask({ state_provider: provider }: FailoverConfig): readonly ConfigIssue[] {
  if (provider?.password !== MASK) return [];
  const message =
    'is the placeholder for a hidden password, but no password is stored: give the password itself';
  return [issue('FO-18', 'state_provider.password', message)];
}

/**
 * Reports instances of one replica set whose UUIDs have the same hash (`termSlot`). They could choose the same term,
 * which two simultaneous leaders must never do.
 */
function requireOwnTerms(topology: Topology): readonly ConfigIssue[] {
  const { servers, failover } = topology;
  const taken = new Map<string, string>();
  return Object.entries(servers).flatMap(([uuid, server]) => {
    if (server === 'expelled') return [];
    const key = `${server.replicaset_uuid}/${termSlot(uuid)}`;
    const other = taken.get(key);
    taken.set(key, uuid);
    if (other === undefined) return [];
    const message = `would use the same terms as ${nameIn(topology)(other)} in its replica set, which failover mode "${failover.mode}" forbids: expel one of the two, and join it as a new instance`;
    return [{ field: `sections.topology.servers.${uuid}`, rule: 'FO-26', message }];
  });
}

/** Checks that the timeouts let an isolated leader notice its isolation and step down before it is replaced. */
function orderTimeouts(failover: FailoverConfig): readonly ConfigIssue[] {
  const { failover_timeout, fencing_timeout, fencing_pause } = failover;
  const issues: ConfigIssue[] = [];
  if (failover_timeout <= fencing_timeout) {
    const message =
      `is ${failover_timeout} s, and must be longer than fencing_timeout (${fencing_timeout} s) while fencing is ` +
      'enabled, so that a leader steps down before another one is chosen: raise it, or lower fencing_timeout';
    issues.push(issue('TVAL-11', 'failover_timeout', message));
  }
  if (fencing_timeout < fencing_pause) {
    const message =
      `is ${fencing_timeout} s, and must not be shorter than fencing_pause (${fencing_pause} s), the time between ` +
      'two checks: raise it, or lower fencing_pause';
    issues.push(issue('TVAL-11', 'fencing_timeout', message));
  }
  return issues;
}

function issue(rule: string, field: string, message: string): ConfigIssue {
  return { field: `sections.topology.failover.${field}`, rule, message };
}
