/**
 * Bugs that are planted on purpose, to prove that the backup scenario detects them. The services run unchanged, and
 * each bug is in one of their dependencies or in the restore plan.
 */
import type { Stores } from '../../../runtime/src/backup/object-store.ts';
import type { RestorePlan } from '../../../runtime/src/contract/recovery/backup.ts';

export interface BackupBug {
  readonly name: string;
  /** The rule that the bug breaks. */
  readonly rule: string;
  /** The search for the bug tries seeds upwards from this one. It is set just below a seed that reveals the bug. */
  readonly from: number;
  readonly finding: RegExp;
  readonly tamper?: (plan: RestorePlan) => RestorePlan;
  readonly stores?: (stores: Stores) => Stores;
  /** An offset that is added to every machine's wall clock, and that the checker does not know about. */
  readonly skewMs?: number;
}

export const backupBugs: readonly BackupBug[] = [
  {
    name: 'added-set-forgotten',
    rule: 'a restore includes the replica sets that were added after its backup',
    from: 1,
    finding: /has 0 owners/,
    tamper: (plan) => ({ ...plan, sets: plan.sets.filter(({ snapshot }) => snapshot.length > 0) }),
  },
  {
    name: 'stale-copy-kept',
    rule: 'of two copies of a bucket that was moving, only one is restored as its owner',
    from: 1,
    finding: /has 2 owners/,
    tamper: (plan) => ({
      ...plan,
      sets: plan.sets.map((set) => ({
        ...set,
        buckets: set.buckets.map(([first, last, status]) => [
          first,
          last,
          status === 'garbage' ? 'active' : status,
        ]),
      })),
    }),
  },
  {
    name: 'rows-dated-early',
    rule: 'a restore has no write that was sent after its time',
    from: 1,
    finding: /note .* ms too late/,
    skewMs: -150,
  },
  {
    name: 'rows-dated-late',
    rule: 'a restore has every write that was acknowledged before its time',
    from: 1,
    finding: /note .* is missing/,
    skewMs: 150,
  },
  {
    name: 'failed-upload-ignored',
    rule: 'a chunk counts as archived only when the store has confirmed it',
    from: 1,
    finding: /in the end (the latest point is refused|verify reports)/,
    stores: (stores) => ({
      ...stores,
      async open(location) {
        const store = await stores.open(location);
        return {
          ...store,
          put: (key, bytes) =>
            store.put(key, bytes).catch((error: unknown) => {
              if (!/^wal\/.*\.wal$/.test(key)) throw error;
            }),
        };
      },
    }),
  },
];
