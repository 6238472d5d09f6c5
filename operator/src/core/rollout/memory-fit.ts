/**
 * Holds a rolling update that would restart an instance with less memory than its data needs. Such an instance is
 * OOM-killed while it recovers, or rejects all writes once it leads.
 *
 * Only an update that takes memory away is checked, so a full cluster can still get a new image or a higher limit.
 */

import { MEMORY_SHARE_MAX } from '@tonearm/runtime/internal';
import { rowMemoryFor } from '@tonearm/runtime/internal/contract';
import { instancePodSpec } from '../resources/build-stateful-set.ts';
import { type MemorySettings, memorySettingsOf, rowMemoryOf } from '../resources/memory-limit.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import type { Verdict } from '../verdict.ts';
import type { Member } from './members.ts';
import { withSettings } from './pod-settings.ts';
import type { Revision } from './revisions.ts';
import { type Hold, hasBegun, hold, type Target } from './steps.ts';

export const DATA_EXCEEDS_LIMIT = 'DataExceedsMemoryLimit';

const MIB = 2 ** 20;
const LIMIT_STEP_BYTES = 16 * MIB;

/** A replica set whose data does not fit the memory settings that its pods would get. */
interface Misfit {
  readonly set: Target;
  readonly settings: MemorySettings;
  readonly neededBytes: number;
  /** The share of `memtx_memory` that the data may take. */
  readonly share: number;
}

export function findMemoryHold(
  snapshot: ClusterSnapshot,
  open: readonly Target[],
): Hold | undefined {
  const before = snapshot.cluster.status?.conditions?.find(
    ({ type, reason }) => type === 'Stalled' && reason === DATA_EXCEEDS_LIMIT,
  );
  // A replica set whose pods are restarting reports no size, which must not end the hold.
  const unknown = before === undefined ? [] : open.filter((set) => shrinksUnseen(snapshot, set));
  const misfits = findMisfits(snapshot, open);
  const sets = [...misfits.map(({ set }) => set), ...unknown];
  const message = describeMisfits(misfits) ?? before?.message;
  if (sets.length === 0 || message === undefined) return undefined;
  const verdicts: readonly Verdict[] = [
    { kind: 'complain', reason: DATA_EXCEEDS_LIMIT, message },
    hold(DATA_EXCEEDS_LIMIT, message),
  ];
  return { sets, verdicts };
}

function shrinksUnseen(snapshot: ClusterSnapshot, set: Target): boolean {
  const { stable } = set.revisions;
  if (!set.isStorage || stable === undefined || set.leader !== undefined) return false;
  const [from, to] = [settingsOf(snapshot, set, stable), settingsOf(snapshot, set, set.target)];
  return from !== undefined && to !== undefined && rowMemoryOf(to) < rowMemoryOf(from);
}

function settingsOf(
  { cluster }: ClusterSnapshot,
  { replicaSet }: Target,
  { settings }: Revision,
): MemorySettings | undefined {
  const spec = instancePodSpec(withSettings({ cluster, replicaSet }, settings));
  return spec && memorySettingsOf(spec);
}

function findMisfits(snapshot: ClusterSnapshot, sets: readonly Target[]): readonly Misfit[] {
  return sets.flatMap((set) => {
    if (set.outdated.every(({ slot }) => slot.status?.memory === undefined)) return [];
    const settings = settingsOf(snapshot, set, set.target);
    if (settings === undefined) return [];
    const roomBytes = rowMemoryOf(settings);
    const losing = set.outdated.filter((member) => losesMemory(member, roomBytes));
    const neededBytes = Math.max(0, ...losing.map(bytesToRestart));
    // An update that has begun may use the headroom, so that a few more rows do not stop it halfway.
    const share = hasBegun(set) ? 1 : MEMORY_SHARE_MAX;
    return neededBytes > share * roomBytes ? [{ set, settings, neededBytes, share }] : [];
  });
}

/** The reported limit alone does not decide this, because the application's code may set `memtx_memory` too. */
function losesMemory({ pod, slot }: Member, roomBytes: number): boolean {
  const reported = slot.status?.memory?.limitBytes;
  if (pod === undefined || reported === undefined) return false;
  return roomBytes < Math.min(reported, rowMemoryOf(memorySettingsOf(pod.spec)));
}

function bytesToRestart({ slot }: Member): number {
  const { liveBytes = 0, recoveryBytes = 0 } = slot.status?.memory ?? {};
  return Math.max(liveBytes, recoveryBytes);
}

function describeMisfits(misfits: readonly Misfit[]): string | undefined {
  // The replica set with the most data is reported, so that the advised limit suits the others too.
  const [worst, ...others] = misfits.toSorted(
    (a, b) => roundUp(b.neededBytes) - roundUp(a.neededBytes),
  );
  if (worst === undefined) return undefined;
  const { set, settings, share } = worst;
  const neededBytes = roundUp(worst.neededBytes);
  const roomMib = Math.floor((share * rowMemoryOf(settings)) / MIB);
  const sets = others.length === 1 ? 'another ReplicaSet' : `${others.length} other ReplicaSets`;
  const more = others.length > 0 ? ` The data of ${sets} does not fit either.` : '';
  return (
    `The rolling update is on hold: ReplicaSet ${set.name} needs ${neededBytes / MIB} MiB for its rows and indexes, ` +
    `but its new memory settings have room for ${roomMib} MiB.${more} ` +
    `Set ${adviseSettings(settings, neededBytes)}, delete rows, or add replica sets. The update continues once the data fits.`
  );
}

function adviseSettings({ limitBytes, memtxBytes }: MemorySettings, neededBytes: number): string {
  const wantedBytes = Math.ceil(neededBytes / MEMORY_SHARE_MAX / MIB) * MIB;
  let enoughBytes = LIMIT_STEP_BYTES;
  while (rowMemoryFor(enoughBytes) < wantedBytes) enoughBytes += LIMIT_STEP_BYTES;
  const isMemtxLow = memtxBytes !== undefined && memtxBytes < wantedBytes;
  const isLimitLow = limitBytes === undefined ? !isMemtxLow : limitBytes < enoughBytes;
  return [
    ...(isLimitLow ? [`resources.limits.memory to at least ${enoughBytes / MIB}Mi`] : []),
    ...(isMemtxLow ? [`TONEARM_MEMTX_MEMORY to at least ${wantedBytes}`] : []),
  ].join(' and ');
}

/** Rounds up to two significant digits in MiB, because each new figure in a message is a write to the Kubernetes API. */
export function roundUp(bytes: number): number {
  const mebibytes = Math.ceil(bytes / MIB);
  const step = 10 ** Math.max(0, String(mebibytes).length - 2);
  return Math.ceil(mebibytes / step) * step * MIB;
}
