/** Describes intents and decisions for `tonearm intent` and `tonearm top`. */
import type { IntentList } from '@tonearm/runtime/internal';
import { columns, printable } from '../../terminal/columns.ts';

export function intentLines(intents: IntentList['intents']): readonly string[] {
  const rows = intents.map((one) => [
    ...[String(one.bucketId), one.replicaSet, one.function, String(one.homeBucket)],
    ...[one.keys.join(', ') || '-', ageOf(one), one.state],
  ]);
  const header = ['BUCKET', 'REPLICA SET', 'LOCKED BY', 'HOME BUCKET', 'KEYS', 'AGE', 'STATE'];
  const details = intents.flatMap(({ bucketId, reason, writes = [] }) => [
    ...(reason === null ? [] : [`Bucket ${bucketId}: ${reason}`]),
    ...writes.map(({ space, isDelete, row }) =>
      isDelete ? `Held: delete from ${space} ${row}` : `Held: write to ${space} ${row}`,
    ),
  ]);
  return [...columns(header, rows), ...details.map((line) => printable(line))];
}

export function decisionLines(decisions: IntentList['decisions']): readonly string[] {
  const rows = decisions.map((one) => [
    ...[String(one.bucketId), one.replicaSet, one.function],
    ...[one.stepBuckets.join(', '), ageOf(one), one.state],
  ]);
  return columns(['BUCKET', 'REPLICA SET', 'DECIDED BY', 'STEP BUCKETS', 'AGE', 'STATE'], rows);
}

export function ageOf({ ageMs }: { readonly ageMs: number }): string {
  return ageMs < 1000 ? `${Math.round(ageMs)} ms` : `${Math.round(ageMs / 1000)} s`;
}
