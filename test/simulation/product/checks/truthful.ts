/**
 * Compares the conditions and issues with the truth for as long as a run lasts. No problem may last without an alarm, and
 * no alarm may last without a problem.
 */
import assert from 'node:assert/strict';
import type { Issue } from '@tonearm/runtime/internal/contract';
import { hasCode, type IssueCode } from '../../../../runtime/src/contract/issues/issue-codes.ts';
import {
  Agreement,
  DISAGREEMENTS,
  type Disagreements,
  type Sample,
} from '../../../lifecycle/agreement.ts';
import { type Condition, describeCondition } from '../../../lifecycle/operated-cluster.ts';
import { messageOf } from '../../../lifecycle/patience.ts';
import { hasOrphans, stuckIntents } from '../bank/orphans.ts';
import { HARMLESS_FAULTS } from '../faults/all.ts';
import type { Check, Run } from '../run.ts';
import type { Acknowledged } from './acknowledged.ts';
import { hasDifferingRow, hasDoubt, wasAltered } from './differing-rows.ts';
import {
  conditionsOf,
  hasDoubledBuckets,
  issuesOf,
  type Member,
  missingCopiesOf,
  setsOf,
  warnsOfPossibleLoss,
} from './truth.ts';
import { wrongVolumesOf } from './wrong-volumes.ts';

const SAMPLE_MS = 3000;
/** The operator may see a recovery that lasts only this long, and then rightly counts the next outage from its start. */
const RECOVERY_MS = 250;
/** Instances warn of a difference above 5 s, which they can only estimate. */
const SKEW_MS = 6000;
const SLOW_DISK_MS = 250;
const SNAPSHOT_RETRY_MS = 60_000;
/** The alarm for recurring trouble outlasts it by five minutes at most, and a pod may take one more to recover. */
const FLAPPING_MS = 360_000;

interface Observation extends Sample {
  /** The time since the last fault ended. */
  readonly calmMs: number;
  readonly members: readonly Member[];
  readonly missingCopies: readonly string[];
  /** Whether all copies were there, and the status said so, at some moment since the previous sample. */
  readonly hasRecovered: boolean;
  /** Whether every replica set has a leader that has applied its roles, and is not stopping. */
  readonly hasLeaders: boolean;
  readonly isEtcdDown: boolean;
  /** Whether the only fault is that a restarted instance has no DNS. */
  readonly lacksOnlyDns: boolean;
  readonly isDestinationDown: boolean;
  readonly hasLostWrites: boolean;
  /** Whether `Ready` reports locked buckets, and some are. The probe does not write to every bucket. */
  readonly isRightlyLocked: boolean;
  readonly hasOrphanedIntent: boolean;
  /** Whether a member may be unable to prove that the rows that it gave up were never acknowledged. */
  readonly mayWarnOfRows: boolean;
  readonly degraded: string;
  readonly degradedReason: string | undefined;
  readonly hasWrongVolume: boolean;
  readonly archived: Condition | undefined;
  readonly issues: readonly (Issue & { readonly member: Member })[];
  /** The pods that run, and exchange packets with the operator. */
  readonly reachable: readonly string[];
  readonly details: string;
}

const RULES: Disagreements<Observation> = {
  ...DISAGREEMENTS,
  // A terminating leader still serves its open connections, and the probe waits out a short restart.
  'Ready is not True, but writes succeed': (seen) =>
    !seen.isReady && seen.isServed && seen.hasLeaders && !seen.isRightlyLocked,
  'Ready is True, but an orphaned intent locks a bucket': (seen) =>
    seen.isReady && seen.hasOrphanedIntent,
  'Degraded is True, but nothing is wrong': (seen) =>
    seen.isDegraded &&
    seen.isServed &&
    !seen.hasFault &&
    !(isRecurring(seen) && seen.calmMs < FLAPPING_MS),
  'Degraded is not True, but a copy is missing': (seen) =>
    seen.missingCopies.length > 0 && !seen.hasRecovered && !seen.isDegraded && !seen.isChanging,
  'Degraded is not True, but etcd is down': (seen) =>
    seen.isEtcdDown && seen.members.length > 0 && !seen.isDegraded,
  'an instance cannot read etcd, but only its DNS is down': (seen) =>
    seen.lacksOnlyDns && !seen.isEtcdDown && raises(seen, 'provider-unreadable'),
  'Degraded says WrongVolume, but every pod has its own': (seen) =>
    seen.degradedReason === 'WrongVolume' && !seen.hasWrongVolume,
  'Degraded calls an instance silent that responds': ({ reachable, degraded }) =>
    reachable.some((pod) => degraded.includes(`Instance ${pod} does not respond`)),
  'WalArchived is True, but the destination is down': (seen) =>
    seen.isDestinationDown && seen.members.length > 0 && seen.archived?.status === 'True',
  'WalArchived reports a failure, but nothing is wrong': (seen) =>
    isWell(seen) && seen.archived?.reason === 'ArchiveFailing',
  'a disk is full, but no issue says so': (seen) =>
    seen.members.some(({ container }) => container.volume.isFilled) &&
    !reports(seen, /disk|volume/),
  'a disk is slow or hung, but nothing says so': (seen) =>
    seen.members.some(hasSlowDisk) && !seen.isDegraded && !reports(seen, /disk/),
  'the clocks differ, but no issue says so': (seen) =>
    skewOf(seen.members) > SKEW_MS && !seen.isDegraded && !reports(seen, /clock/),
  'acknowledged writes are lost, but no issue says so': (seen) =>
    seen.hasLostWrites && !reports(seen, /lost|missing/),
  'an issue is raised, but nothing is wrong': (seen) =>
    isWell(seen) && seen.issues.some((issue) => !isStandingIssue(issue, seen)),
};

export function truthful(run: Run, acknowledged: Acknowledged): Check {
  const agreement = new Agreement(RULES);
  const pause = (): Promise<void> => run.time.root.clock.sleep(SAMPLE_MS);
  const judge = (seen: Observation): void => {
    run.time.count(seen.isDegraded ? 'samples with an alarm' : 'samples without an alarm');
    // Other faults excuse most alarms, but never this one.
    const differs = seen.issues.some(({ topic }) =>
      ['copies-differ', 'rows-in-doubt'].includes(topic),
    );
    assert.ok(!differs || wasAltered(run), `Equal copies are said to differ. ${seen.details}`);
    const disagreement = agreement.add(seen);
    assert.ok(disagreement === undefined, `${disagreement}. ${seen.details}`);
  };
  return {
    name: 'Truthful',
    async watch() {
      let faultMs = 0;
      let hasRecovered = false;
      while (!run.signal.aborted) {
        if (run.active.length > 0) faultMs = run.time.nowMs;
        const seen = await observe(run, acknowledged);
        if (seen === undefined) agreement.interrupt();
        else judge({ ...seen, hasRecovered, calmMs: seen.atMs - faultMs });
        const wasMissing = seen !== undefined && seen.missingCopies.length > 0;
        [hasRecovered] = await Promise.all([recovers(run, wasMissing), pause()]);
      }
    },
    // The next fault would excuse an alarm that never ends, so the round waits for the verdict.
    async verify() {
      do await pause();
      while (agreement.isOpen);
      acknowledged.forget();
    },
  };
}

/** Returns whether the missing copies come back before the next sample, and the status is `Healthy` then. */
async function recovers(run: Run, wasMissing: boolean): Promise<boolean> {
  for (let ms = RECOVERY_MS; wasMissing && ms < SAMPLE_MS; ms += RECOVERY_MS) {
    await run.time.root.clock.sleep(RECOVERY_MS);
    if (!run.lifecycle.cluster.isRunning) return false;
    const degraded = conditionsOf(run).find(({ type }) => type === 'Degraded');
    const isWhole = setsOf(run).every((set) => missingCopiesOf(set).length === 0);
    if (isWhole && degraded?.reason === 'Healthy') return true;
  }
  return false;
}

function lacksAcknowledged(run: Run, acknowledged: Acknowledged): boolean {
  return (
    run.settings.mode !== 'eventual' &&
    setsOf(run).some(({ leader }) => leader !== undefined && acknowledged.isMissingOn(leader))
  );
}

/** Returns undefined while there is no cluster, or no operator to keep its conditions up to date. */
async function observe(
  run: Run,
  acknowledged: Acknowledged,
): Promise<Omit<Observation, 'calmMs' | 'hasRecovered'> | undefined> {
  const { lifecycle, kube, world, settings } = run;
  const isObservable = (): boolean =>
    lifecycle.cluster.isRunning &&
    kube.operator.isRunning &&
    world.network.reaches(kube.operator.host, kube.apiHost);
  if (!isObservable()) return undefined;
  const error = await lifecycle.workload.probe();
  if (!isObservable()) return undefined;
  const sets = setsOf(run);
  const members = sets.flatMap((set) => set.members);
  const missingCopies = sets.flatMap(missingCopiesOf);
  const reported = members.map(async (member) =>
    (await issuesOf(run, member)).map((issue) => ({ ...issue, member })),
  );
  const issues = (await Promise.all(reported)).flat();
  const conditions = new Map(conditionsOf(run).map((one) => [one.type, one]));
  const [ready, degraded] = [conditions.get('Ready'), conditions.get('Degraded')];
  const isEtcdDown = world.etcd.outage !== undefined;
  const hasLostWrites = lacksAcknowledged(run, acknowledged);
  const isHarmed = run.active.some((fault) => !HARMLESS_FAULTS.has(fault));
  return {
    atMs: run.time.nowMs,
    isServed: error === undefined,
    hasFault: [
      isHarmed,
      sets.some(hasDifferingRow),
      sets.some(hasDoubt),
      warnsOfPossibleLoss(run),
      hasDoubledBuckets(run),
      hasOrphans(run),
      lifecycle.hasFault,
      isEtcdDown,
      hasLostWrites,
      missingCopies.length > 0,
    ].includes(true),
    isReady: ready?.status === 'True',
    isDegraded: degraded?.status === 'True',
    isChanging: conditions.get('Progressing')?.status === 'True' || conditions.has('Hibernated'),
    members,
    missingCopies,
    hasLeaders: sets.every(
      ({ leader }) =>
        leader?.isStopping === false &&
        leader.container.instance?.lifecycle.state.name === 'RolesConfigured',
    ),
    isEtcdDown: isEtcdDown && settings.mode === 'stateful',
    lacksOnlyDns: /^dns-down-for-[\w-]+$/.test(run.active.join(' ')),
    isDestinationDown: ['refused', 'silent'].includes(world.objectStores.outage ?? ''),
    hasLostWrites,
    ...locksOf(run, ready),
    mayWarnOfRows: run.hasAllowedLoss || settings.mode !== 'stateful',
    degraded: describeCondition(degraded),
    degradedReason: degraded?.reason,
    hasWrongVolume: wrongVolumesOf(run).length > 0,
    archived: conditions.get('WalArchived'),
    issues,
    reachable: members.filter((member) => isReachable(run, member)).map(({ pod }) => pod),
    details: [
      ...[ready, degraded].map(describeCondition),
      ...missingCopies.map((missing) => `In truth, ${missing}.`),
      ...(error === undefined ? [] : [`The client got: ${messageOf(error)}`]),
      ...issues.map(({ member, topic, message }) => `Issue ${topic} of ${member.pod}: ${message}`),
    ].join('\n    '),
  };
}

function locksOf(
  run: Run,
  ready: Condition | undefined,
): Pick<Observation, 'isRightlyLocked' | 'hasOrphanedIntent'> {
  const stuck = stuckIntents(run);
  return {
    isRightlyLocked: ready?.reason === 'BucketsLocked' && stuck.length > 0,
    hasOrphanedIntent: stuck.some(({ kind }) => kind === 'orphaned'),
  };
}

function isReachable({ world: { network }, kube }: Run, member: Member): boolean {
  const [own, other] = [member.container.host, kube.operator.host];
  return network.reaches(own, other) && network.reaches(other, own) && !hasSlowDisk(member);
}

/** A pod that has crashed again and again is reported until it has clearly outlived its previous run. */
function isRecurring({ degradedReason, details }: Observation): boolean {
  if (degradedReason === 'PodCrashing') return details.includes(' keeps crashing');
  return degradedReason === 'Flapping';
}

function isWell({ isServed, hasFault, isDestinationDown, isChanging }: Observation): boolean {
  return isServed && !hasFault && !isDestinationDown && !isChanging;
}

function reports({ issues }: Observation, subject: RegExp): boolean {
  return issues.some(({ message }) => subject.test(message));
}

function raises({ issues }: Observation, code: IssueCode): boolean {
  return issues.some((issue) => hasCode(issue, code));
}

function hasSlowDisk({ container: { volume } }: Member): boolean {
  return volume.isHung || volume.faults.slowMs >= SLOW_DISK_MS;
}

function skewOf(members: readonly Member[]): number {
  const errors = members.map(({ container }) => container.machine.clockErrorMs);
  return Math.max(...errors) - Math.min(...errors);
}

/** Whether an issue describes something that is still true after the faults. */
function isStandingIssue(
  { topic, message, member }: Observation['issues'][number],
  { calmMs, mayWarnOfRows }: Observation,
): boolean {
  if (message.startsWith('With failover mode eventual')) return true;
  if (topic === 'snapshot-failed') return calmMs < SNAPSHOT_RETRY_MS;
  const files = member.container.volume.files();
  if (topic === 'unsaved-rows') return files.some(({ path }) => path === 'lost/unsaved.json');
  if (topic !== 'lost-rows' || !files.some(({ path }) => path.startsWith('lost/'))) return false;
  // Nothing is known about the rows of a damaged copy.
  return mayWarnOfRows || files.some(({ path }) => /^aside\/\d+-rebuild\//.test(path));
}
