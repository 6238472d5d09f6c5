/** Derives the health of the cluster, its replica sets and its instances from the overview query. */
import type { InstanceFragment, ReplicaSetFragment } from '../../api/operations.ts';
import { count, plural, sum } from '../../format.ts';

export interface Verdict {
  readonly tone: 'good' | 'warn' | 'bad' | 'neutral';
  readonly text: string;
}

export interface Facts {
  readonly sets: readonly ReplicaSetFragment[];
  readonly issues: readonly { readonly level: string }[] | null;
  readonly vshard_groups: readonly {
    readonly bucket_count: number;
    readonly bootstrapped: boolean;
    readonly rebalancing: { readonly state: string; readonly left: number } | null;
  }[];
}

export function isDown({ status }: InstanceFragment): boolean {
  return status === 'unreachable' || status === 'not found';
}

export function isWritable(set: ReplicaSetFragment): boolean {
  return set.leader_state === 'writable' || set.leader_state === 'peer-leases';
}

export function judgeInstance({
  status,
  disabled,
  message,
  in_sync: inSync,
}: InstanceFragment): Verdict {
  if (disabled === true) return { tone: 'warn', text: 'Disabled' };
  // The percentage has no field of its own, because an instance of 0.6.0 would reject the whole query.
  if (status !== 'error' && message.endsWith('%'))
    return {
      tone: status === 'healthy' && inSync !== false ? 'good' : 'warn',
      text: capitalized(message),
    };
  if (status === 'healthy') return { tone: 'good', text: 'Healthy' };
  if (status === 'warning') return { tone: 'warn', text: 'Starting' };
  return { tone: 'bad', text: capitalized(status) };
}

function capitalized(text: string): string {
  return text.replace(/^./, (first) => first.toUpperCase());
}

export function judgeSet(set: ReplicaSetFragment): Verdict {
  if (!isWritable(set))
    return { tone: 'bad', text: set.leader_state === 'read-only' ? 'Read-only' : 'No leader' };
  const isFine = ({ status, disabled, in_sync: inSync }: InstanceFragment): boolean =>
    disabled !== true && status === 'healthy' && inSync !== false;
  return set.servers.every(isFine)
    ? { tone: 'good', text: 'Healthy' }
    : { tone: 'warn', text: 'Degraded' };
}

/** Says whether every bucket has an owner that accepts writes. Returns undefined before vshard is bootstrapped. */
export function judgeBuckets({
  sets,
  vshard_groups: all,
}: Facts): (Verdict & { readonly total: number }) | undefined {
  const groups = all.filter(({ bootstrapped }) => bootstrapped);
  if (groups.length === 0) return undefined;
  const total = sum(groups.map((group) => group.bucket_count));
  const storages = sets.filter(({ weight }) => weight !== null);
  const held = (some: readonly ReplicaSetFragment[]): number =>
    sum(some.map((set) => set.bucket_count));
  const served = storages.filter(({ servers }) => servers.some(({ disabled }) => !disabled));
  const readOnly = held(served.filter((set) => set.leader_state === 'read-only'));
  const missing = total - held(served.filter(isWritable)) - readOnly;
  const left = sum(groups.map(({ rebalancing }) => rebalancing?.left));
  // The leaders are asked at slightly different times, so a bucket that is moving may be counted by neither.
  const isInTransit =
    storages.every(isWritable) && groups.some(({ rebalancing }) => rebalancing?.state === 'moving');
  if (missing > 0 && !isInTransit)
    return { total, tone: 'bad', text: `${count(missing)} unavailable` };
  if (readOnly > 0) return { total, tone: 'bad', text: `${count(readOnly)} read-only` };
  return { total, tone: 'good', text: left > 0 ? `${count(left)} to move` : 'all available' };
}

export function judgeHealth(facts: Facts): Verdict & { readonly detail: string } {
  const { sets, issues } = facts;
  if (sets.length === 0)
    return { tone: 'neutral', text: 'Not configured', detail: 'There are no replica sets yet.' };
  const tones = sets.map((set) => judgeSet(set).tone);
  const down = tones.filter((tone) => tone === 'bad').length;
  if (down > 0)
    return {
      tone: 'bad',
      text: 'Writes are failing',
      detail: `${plural(down, 'replica set')} of ${sets.length} cannot accept writes.`,
    };
  const critical = (issues ?? []).filter(({ level }) => level === 'critical').length;
  if (critical > 0)
    return {
      tone: 'bad',
      text: 'Critical',
      detail: `Every replica set has a leader, but see ${plural(critical, 'critical issue')} below.`,
    };
  const buckets = judgeBuckets(facts);
  if (buckets?.tone === 'bad')
    return {
      tone: 'warn',
      text: 'Degraded',
      detail: `Every replica set accepts writes, but not every bucket does: ${buckets.text}.`,
    };
  if (tones.includes('warn')) {
    const off = sets.flatMap(({ servers }) => servers).filter(({ disabled }) => disabled).length;
    const but =
      off > 0
        ? `${plural(off, 'instance')} ${off === 1 ? 'is' : 'are'} disabled`
        : 'some instances are down or behind';
    return {
      tone: 'warn',
      text: 'Degraded',
      detail: `Every replica set accepts writes, but ${but}.`,
    };
  }
  if (issues !== null && issues.length > 0)
    return {
      tone: 'warn',
      text: 'Needs attention',
      detail: `Every replica set accepts writes. See ${plural(issues.length, 'warning')} below.`,
    };
  return {
    tone: 'good',
    text: 'Healthy',
    detail: 'Every replica set accepts writes, and there are no issues.',
  };
}
