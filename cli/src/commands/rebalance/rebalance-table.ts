/** Renders `tonearm rebalance status` and `plan`. */
import type {
  BalancedGroup,
  OperationOutput,
  RebalancePreview,
  RebalancerOverview,
  RebalancerView,
} from '@tonearm/runtime/internal/contract';
import { type Console, renderTable } from '../../console.ts';

export function renderGroups(
  { groups }: RebalancerOverview,
  { bold }: Pick<Console, 'bold'>,
): readonly string[] {
  if (groups.length === 0) return ['This cluster has no buckets.'];
  return groups.flatMap((group, index) => [
    ...(index === 0 ? [] : ['']),
    ...renderTable(factsOf(group).map(([name, text]) => [bold(name), text])),
    ...renderReplicaSets(group),
  ]);
}

function renderReplicaSets(group: BalancedGroup): readonly string[] {
  if (group.replicaSets.length === 0) return [];
  const rows = byName(group.replicaSets).map((replicaSet) => rowOf(replicaSet, group));
  const header = ['REPLICA SET', 'WEIGHT', 'BUCKETS', 'SHARE', 'MEMORY', 'DISK', 'LOAD', 'SENDING'];
  return ['', ...renderTable([header, ...rows])];
}

function factsOf({
  group,
  bucketCount,
  isBootstrapped,
  balance,
  rebalancer,
  view,
  replicaSets,
  blockers,
}: BalancedGroup): readonly (readonly [string, string])[] {
  const facts: (readonly [string, string])[] = [['Group', `${group}, ${bucketCount} buckets`]];
  if (replicaSets.length === 0)
    return [...facts, ['State', 'unused: it has no storage replica sets']];
  if (!isBootstrapped) return [...facts, ['State', 'not bootstrapped']];
  if (rebalancer === null) return [...facts, ['State', 'no rebalancer is running']];
  if (view === null) return [...facts, ['State', `${rebalancer.name} has not reported yet`]];
  const { state, moved, left, bytes, secondsLeft, lastError } = view;
  facts.push(...stateFacts(view, balance));
  if (state !== 'waiting') facts.push(...blockers.map((text) => ['Blocked', text] as const));
  facts.push(['Rebalancer', rebalancer.name]);
  if (moved > 0) facts.push(['Moved', `${moved} buckets, ${renderBytes(bytes)}`]);
  if (left > 0) {
    const time = secondsLeft === null ? '' : `, about ${Math.ceil(secondsLeft)} s`;
    facts.push(['Left', `${left} buckets${time}`]);
  }
  if (lastError !== null) facts.push(['Last error', lastError]);
  return facts;
}

function stateFacts(
  { state, reason, byCosts }: RebalancerView,
  balance: BalancedGroup['balance'],
): readonly (readonly [string, string])[] {
  const { skews = [] } = byCosts ?? {};
  const summary = state === 'balanced' && skews.length > 0 ? 'at rest, but uneven' : state;
  const isSmall = balance === 'size' && byCosts === undefined;
  return [
    ['State', state === 'waiting' ? reason : summary],
    ...skews.map(({ message }) => ['Uneven', message] as const),
    ['Balanced by', isSmall ? 'buckets, until the replica sets hold a few MiB each' : balance],
  ];
}

function rowOf(
  replicaSet: BalancedGroup['replicaSets'][number],
  { replicaSets }: BalancedGroup,
): readonly string[] {
  const { name, weight, isLocked, buckets, pinned, share, moves } = replicaSet;
  const { memoryBytes, diskBytes, runMsPerSecond } = replicaSet;
  const gives = moves
    .filter(({ left }) => left > 0)
    .map(({ to, left }) => `${left} to ${replicaSets.find(({ uuid }) => uuid === to)?.name ?? to}`);
  return [
    isLocked ? `${name} (locked)` : name,
    `${weight}`,
    buckets === null ? 'silent' : pinned > 0 ? `${buckets} (${pinned} pinned)` : `${buckets}`,
    share === null ? '-' : `${share}`,
    ...[memoryBytes, diskBytes].map((bytes) => (bytes === null ? '-' : renderBytes(bytes))),
    runMsPerSecond === null ? '-' : `${Math.round(runMsPerSecond)} ms/s`,
    gives.join(', '),
  ];
}

export function renderLargest(largest: OperationOutput<'getLargestBuckets'>): readonly string[] {
  const { group, buckets, unmeasured } = largest;
  const rows = buckets.map((one) => [
    `${one.id}`,
    one.replicaSet,
    `${one.rows}`,
    renderBytes(one.bytes),
  ]);
  return [
    '',
    `Largest buckets of group ${group}:`,
    ...(rows.length === 0
      ? ['No rows were found.']
      : renderTable([['BUCKET', 'REPLICA SET', 'ROWS', 'SIZE'], ...rows])),
    ...unmeasured.map((name) => `${name} was not measured: its leader does not respond.`),
  ];
}

export function renderPreview(preview: RebalancePreview): readonly string[] {
  const { moves, replicaSets, reason, blockers } = preview;
  const nameOf = (wanted: string): string =>
    replicaSets.find(({ uuid }) => uuid === wanted)?.name ?? wanted;
  const sets = byName(replicaSets).map(({ name, weight, buckets, then }) => {
    return [name, `${weight}`, `${buckets}`, `${then}`];
  });
  const rows = moves.map(({ from, to, buckets, bytes }) => {
    return [nameOf(from), nameOf(to), `${buckets}`, bytes === null ? '-' : renderBytes(bytes)];
  });
  return [
    ...renderTable([['REPLICA SET', 'WEIGHT', 'BUCKETS', 'AFTER'], ...sets]),
    '',
    ...(rows.length === 0
      ? [`Nothing would move: ${reason}.`]
      : renderTable([['FROM', 'TO', 'BUCKETS', 'EST. SIZE'], ...rows])),
    ...blockers.flatMap((text) => ['', `Rebalancing would not finish: ${text}.`]),
  ];
}

/** Sorts numerically, so that `storage-2` comes before `storage-10`. */
function byName<T extends { readonly name: string }>(replicaSets: readonly T[]): readonly T[] {
  return replicaSets.toSorted((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }));
}

const UNITS = ['B', 'kB', 'MB', 'GB', 'TB'];

export function renderBytes(bytes: number): string {
  const unit = Math.min(UNITS.length - 1, Math.floor(Math.log10(Math.max(bytes, 1)) / 3));
  const value = bytes / 1000 ** unit;
  return `${value < 10 && unit > 0 ? value.toFixed(1) : Math.round(value)} ${UNITS[unit] ?? ''}`;
}
