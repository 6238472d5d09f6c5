/** Plants bugs from outside the product: in the ports of an instance or of the operator, or by undoing a fix. */
import type { InstanceStatus } from '@tonearm/runtime/internal/contract';
import { CoordinatorLockKeeper } from '../../../runtime/src/failover/coordinator/coordinator-lock.ts';
import { CoordinatorSession } from '../../../runtime/src/failover/coordinator/coordinator-session.ts';
import { isOwnError } from '../../../runtime/src/foundation/app-error.ts';
import { ClusterError } from '../../../runtime/src/foundation/errors.ts';
import { KeyedCall } from '../../../runtime/src/functions/router/keyed-call.ts';
import { Receipts } from '../../../runtime/src/functions/storage/receipts.ts';
import { LeaderTerm } from '../../../runtime/src/replication/acknowledgement/leader-term.ts';
import { ReplicaLog } from '../../../runtime/src/storage/wal/replica-log.ts';
import { stepBugs } from './bank/step-bugs.ts';
import type { ProductBug, Run } from './run.ts';
import { wrap } from './wrap.ts';

function keepLocks({ world }: Run): void {
  const locked = new WeakSet<object>();
  world.wrapPlatform = (platform, { volume }) => ({
    ...platform,
    openDataDirectory(workdir) {
      if (locked.has(volume)) return new Promise(() => undefined);
      locked.add(volume);
      return platform.openDataDirectory(workdir);
    },
  });
}

function keepSnapshots({ world }: Run): void {
  world.wrapPlatform = (platform) => ({
    ...platform,
    async openDataDirectory(workdir) {
      const directory = await platform.openDataDirectory(workdir);
      const remove = directory.disk.remove.bind(directory.disk);
      directory.disk.remove = (path) => (path.endsWith('.snap') ? Promise.resolve() : remove(path));
      return directory;
    },
  });
}

/** `change` gets each status on its way to the operator, and the one that the operator got before from that pod. */
function changeStatuses(
  { kube }: Run,
  change: (status: InstanceStatus, last: InstanceStatus) => InstanceStatus,
): void {
  const { pods } = kube.operator.transports;
  const send = pods.send.bind(pods);
  const statuses = new Map<string, InstanceStatus>();
  pods.send = async (url, request) => {
    const response = await send(url, request);
    if (!url.includes('/admin/status') || response.status !== 200) return response;
    const status = JSON.parse(response.text) as InstanceStatus;
    statuses.set(url, change(status, statuses.get(url) ?? status));
    return { ...response, text: JSON.stringify(statuses.get(url)) };
  };
}

function hideTrouble({ replicaSet, ...status }: InstanceStatus): InstanceStatus {
  return { ...status, issues: [], replicaSet: replicaSet && { ...replicaSet, peerLeases: false } };
}

function keepIssues(status: InstanceStatus, { issues }: InstanceStatus): InstanceStatus {
  return issues.some(({ level }) => level === 'critical') ? { ...status, issues } : status;
}

function pinWalOfEndedTerms(): () => void {
  return wrap(
    LeaderTerm.prototype,
    'end',
    (end) =>
      function (this: LeaderTerm, reason) {
        Object.defineProperty(this, 'slowest', { value: this.slowest });
        end.call(this, reason);
      },
  );
}

/** After a failed renewal of its lock, a coordinator awaits no lease's expiry until its next full round. */
function forgetLeases({ time }: Run): () => void {
  const blind = new WeakSet<object>();
  const undo = [
    wrap(
      CoordinatorLockKeeper.prototype,
      'ensure',
      (ensure) =>
        async function (this: CoordinatorLockKeeper, signal) {
          const wasHeld = this.compare() !== undefined;
          await ensure.call(this, signal);
          if (wasHeld && this.compare() === undefined) blind.add(time.current);
        },
    ),
    wrap(
      CoordinatorSession.prototype,
      'round',
      (round) =>
        async function (this: CoordinatorSession, config, isFull, signal) {
          const isQuiet = await round.call(this, config, isFull, signal);
          if (isFull) blind.delete(time.current);
          return isQuiet;
        },
    ),
    wrap(
      CoordinatorSession.prototype,
      'untilExpiryMs',
      (untilExpiryMs) =>
        function (this: CoordinatorSession, nowMs) {
          return blind.has(time.current)
            ? Number.POSITIVE_INFINITY
            : untilExpiryMs.call(this, nowMs);
        },
    ),
  ];
  return () => {
    for (const restore of undo) restore();
  };
}

/** Commits rows as soon as their sync has begun. A leader writes with `writeOwn`, and a follower with `write`. */
function commitBeforeSync(method: 'write' | 'writeOwn'): () => void {
  const { prototype } = ReplicaLog;
  const hasty = new WeakSet<ReplicaLog>();
  const undo = [
    wrap(
      prototype,
      method,
      (write) =>
        function (this: ReplicaLog, rows: never) {
          hasty.add(this);
          Reflect.apply(write, this, [rows]);
        },
    ),
    wrap(
      prototype,
      'commit',
      (commit) =>
        function (this: ReplicaLog) {
          commit.call(this);
          if (!hasty.delete(this)) return;
          Object.defineProperty(this, 'waitsForSync', { value: false, configurable: true });
          commit.call(this);
          Reflect.deleteProperty(this, 'waitsForSync');
        },
    ),
  ];
  return () => {
    for (const restore of undo) restore();
  };
}

const POWER_CUTS = `sets=1 routers=1; ${[0, 1, 2, 3].map((n) => `power-cut-nodes-of-set 1s #${n}`).join('; ')}`;

export const bugs = {
  'durable: a leader acknowledges before its own sync': {
    plant: () => commitBeforeSync('writeOwn'),
    script: POWER_CUTS,
  },
  'synced: a follower acknowledges before its sync': {
    plant: () => commitBeforeSync('write'),
    script: POWER_CUTS,
  },
  'safe: a leader does not wait for its followers': {
    plant: () =>
      wrap(
        LeaderTerm.prototype,
        'deliver',
        () =>
          ({ value }, done) =>
            done.resolve(value),
      ),
    script: 'replicas=2; cut-leader-from-peers 3s +0.4s; kill:leader-1 +0s; kill:leader-2',
  },
  'safe: a repeated mutation does not find its receipt': {
    plant: () => wrap(Receipts.prototype, 'find', () => () => undefined),
    script:
      'replicas=2; crash-leader 1s #1; reset-leader-connections 1s #2; reset-router-connections 1s #3; mutate',
  },
  'consistent: a repeated idempotency key runs again': {
    plant: () => wrap(Receipts.prototype, 'find', () => () => undefined),
    script: 'sets=1 replicas=1; setting +3s; regain',
  },
  'consistent: an unanswered mutation reports no effect': {
    plant: () =>
      wrap(
        KeyedCall.prototype,
        'judge',
        (judge) =>
          function (this: KeyedCall, error, isLocal) {
            const isUnanswered = this.mode === 'write' && isOwnError(error, 'OUTCOME_UNKNOWN');
            return judge.call(this, isUnanswered ? new ClusterError('OVERLOADED') : error, isLocal);
          },
      ),
    script:
      'replicas=2; crash-leader 1s #1; reset-leader-connections 1s #2; reset-router-connections 1s #3',
  },
  'unattended: a dead process keeps its data directory locked': {
    plant: keepLocks,
    script: 'replicas=1; crash-router 1s',
  },
  'truthful: the operator misses what instances report': {
    plant: (run) => changeStatuses(run, hideTrouble),
    script: 'replicas=1; etcd-silent 30s',
  },
  'truthful: the operator never forgets an issue': {
    plant: (run) => changeStatuses(run, keepIssues),
    script: 'replicas=1; pause-leader 15s',
  },
  'bounded: a former leader never trims its WAL': {
    plant: pinWalOfEndedTerms,
    script: 'replicas=2; switchover 1s',
  },
  'bounded: old snapshots are not removed': { plant: keepSnapshots, script: 'replicas=1; write' },
  'failover: a lost lock renewal leaves the leases unwatched': {
    plant: forgetLeases,
    script:
      'replicas=2; idle 4s; lose-lock-renewal-and-leader 8s; lose-lock-renewal-and-leader 8s #1',
  },
  ...stepBugs,
} satisfies Record<string, ProductBug>;
