/** Plants bugs in the protocol of `tx.call`. */
import { Archive } from '../../../../runtime/src/backup/archive.ts';
import {
  type StepCall,
  Transcript,
} from '../../../../runtime/src/functions/steps/core/transcript.ts';
import { ReadMarks } from '../../../../runtime/src/functions/steps/read-marks.ts';
import { decode } from '../../../../runtime/src/net/core/msgpack/decode.ts';
import { BucketLocks } from '../../../../runtime/src/sharding/locks/bucket-locks.ts';
import {
  DECISION_SPACE,
  decisionOf,
} from '../../../../runtime/src/storage/core/buckets/lock-spaces.ts';
import { LockTable } from '../../../../runtime/src/storage/core/memory/buckets/lock-table.ts';
import type { MemoryTransaction } from '../../../../runtime/src/storage/core/memory/memory-transaction.ts';
import { countOf, membersOf } from '../checks/truth.ts';
import type { ProductBug, Run } from '../run.ts';
import { wrap } from '../wrap.ts';

/** Few faults outlast a receipt, so decisions get a shorter life. A failover takes longer than this. */
const EXPIRY_MS = 1000;

function expireDecisions(run: Run): void {
  const expire = (rows: MemoryTransaction): void => {
    for (const { bucketId, attemptId, time } of rows.select(DECISION_SPACE, []).map(decisionOf))
      if (time + EXPIRY_MS < Date.now()) rows.delete(DECISION_SPACE, [bucketId, attemptId]);
  };
  setInterval(() => {
    for (const member of membersOf(run).filter(({ storage }) => storage.isWritable))
      if (countOf(member, DECISION_SPACE) > 0)
        void member.container.process.run(() =>
          member.storage.write(expire).catch(() => undefined),
        );
  }, EXPIRY_MS / 4);
}

/** A rerun gets the result of the same step on the same key, whatever the rest of its input is. */
function ignoreInputs(): () => void {
  const answered = new WeakMap<Transcript, readonly StepCall[]>();
  const keyOf = ({ input }: StepCall): unknown => (decode(input) as { key?: string }).key;
  const undo = [
    wrap(
      Transcript.prototype,
      'answer',
      (answer) =>
        function (this: Transcript, call, result) {
          answered.set(this, [...(answered.get(this) ?? []), call]);
          answer.call(this, call, result);
        },
    ),
    wrap(
      Transcript.prototype,
      'resultOf',
      (resultOf) =>
        function (this: Transcript, call) {
          const alike = (answered.get(this) ?? []).filter(
            (known) =>
              known.name === call.name && keyOf(call) !== undefined && keyOf(known) === keyOf(call),
          );
          for (const one of [call, ...alike]) {
            const result = resultOf.call(this, one);
            if (result !== undefined) return result;
          }
          return undefined;
        },
    ),
  ];
  return () => {
    for (const restore of undo) restore();
  };
}

/** A restore finds the causes in a chunk of the WAL by this field of its header. */
function ignoreCauses(): () => void {
  return wrap(
    Archive.prototype,
    'read',
    (read) =>
      async function (this: Archive, key, schema) {
        const object = await read.bind(this)(key, schema);
        delete (object.header as { receiptSpace?: number }).receiptSpace;
        return object;
      },
  );
}

function alwaysWait(): () => void {
  return wrap(
    BucketLocks.prototype,
    'wait',
    (wait) =>
      function (this: BucketLocks, bucketId, waiter) {
        wait.call(this, bucketId, { ...waiter, mayWaitFor: () => true });
      },
  );
}

export const stepBugs = {
  'atomic: a step always waits for a lock': {
    plant: alwaysWait,
    script: 'sets=2 replicas=1; setting',
  },
  'atomic: a rerun reuses results without comparing the calls': { plant: ignoreInputs },
  'atomic: a keyed query reads past held writes': {
    plant: () => wrap(LockTable.prototype, 'holdsKey', () => () => false),
  },
  'atomic: a queryAll reads without marks': {
    plant: () => wrap(ReadMarks.prototype, 'markIfNeeded', () => () => undefined),
  },
  'atomic: a queryAll does not notice commits': {
    plant: () => wrap(ReadMarks.prototype, 'noteCommit', () => () => undefined),
  },
  'atomic: a restore ignores causes': { plant: ignoreCauses },
  'atomic: a decision expires': { plant: expireDecisions },
} satisfies Record<string, ProductBug>;
