/** What a data process tells its launcher, each time anew and whole. */
import type { StateProviderConfig } from '../contract/cluster-config.ts';

export interface Held {
  /** Null while there is none. */
  readonly provider: StateProviderConfig | null;
  /** Where the certificates for the provider are. */
  readonly tlsDir?: string;
  /** The process that the records may name. */
  readonly holder: string;
  readonly incarnation: number;
  /** Replica sets whose lease record may name it. */
  readonly leases: readonly string[];
  /** Whether the coordinators' lock may name it. */
  readonly lock: boolean;
}

type Unread<T> = Partial<Record<keyof T, unknown>>;

/**
 * Undefined for anything else: applications may send messages of their own. Checked by hand, since a library for it
 * would be most of what a launcher is.
 */
export function readHeld(message: unknown): Held | undefined {
  if (typeof message !== 'object' || message === null) return undefined;
  const { provider, holder, incarnation, leases, lock } = message as Unread<Held>;
  const isHeld =
    (provider === null || isProvider(provider)) &&
    typeof holder === 'string' &&
    Number.isInteger(incarnation) &&
    isTexts(leases) &&
    typeof lock === 'boolean';
  return isHeld ? (message as Held) : undefined;
}

function isProvider(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false;
  const { kind, endpoints, uri, prefix } = value as Unread<
    Extract<StateProviderConfig, { kind: 'etcd' }> &
      Extract<StateProviderConfig, { kind: 'stateboard' }>
  >;
  if (typeof prefix !== 'string') return false;
  return kind === 'etcd' ? isTexts(endpoints) : kind === 'stateboard' && typeof uri === 'string';
}

function isTexts(value: unknown): boolean {
  return Array.isArray(value) && value.every((item) => typeof item === 'string');
}
