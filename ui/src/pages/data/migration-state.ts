import type { MigrationState } from '@tonearm/runtime/internal/contract';

/** Returns the state of a migration in the cluster, from its `states` on the replica sets that responded. */
export function judgeMigration(
  states: readonly MigrationState[],
  isPartial: boolean,
): readonly ['good' | 'warn' | 'bad' | 'info' | 'neutral', string] {
  if (states.includes('failed')) return ['bad', 'failed'];
  if (states.includes('running')) return ['info', 'running'];
  if (states.includes('pending')) return ['neutral', 'pending'];
  return isPartial ? ['warn', 'partly unknown'] : ['good', 'done'];
}
