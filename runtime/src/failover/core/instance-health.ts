/**
 * Whether an instance can do its work, by its own word: only an error makes a coordinator leave a leader that holds its
 * lease. One that applies its roles may serve meanwhile, and another would have to apply them too. One that does not
 * answer is not unhealthy: perhaps only the coordinator cannot reach it, and if it is dead its lease runs out.
 */
import type { InstanceStateName } from '../../contract/instance-status.ts';

/** What an instance last said. */
export interface HealthRecord {
  readonly state: InstanceStateName;
  readonly error: string | null;
  readonly configVersion: number;
}

export type Health =
  /** Configuring: it applies its roles, and has told of no error since they last were configured. */
  | { readonly kind: 'healthy' | 'configuring'; readonly configVersion: number }
  | { readonly kind: 'unknown' }
  | { readonly kind: 'unhealthy'; readonly configVersion: number; readonly why: string };

const ERROR_STATES: readonly InstanceStateName[] = [
  'InitError',
  'BootError',
  'OperationError',
  'ReloadError',
];

/** One that has failed tries again: until that has worked, its error stays. */
export function recordHealth(before: HealthRecord | undefined, said: HealthRecord): HealthRecord {
  const isTrying = said.state !== 'RolesConfigured' && !ERROR_STATES.includes(said.state);
  if (!isTrying || before === undefined || !ERROR_STATES.includes(before.state)) return said;
  return { ...before, configVersion: said.configVersion };
}

export function judgeHealth(record: HealthRecord | undefined): Health {
  if (record === undefined) return { kind: 'unknown' };
  const { state, error, configVersion } = record;
  if (state === 'RolesConfigured') return { kind: 'healthy', configVersion };
  if (!ERROR_STATES.includes(state)) return { kind: 'configuring', configVersion };
  return { kind: 'unhealthy', configVersion, why: `${state}: ${error ?? 'no reason given'}` };
}
