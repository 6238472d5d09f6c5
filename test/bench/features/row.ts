/** Defines a row of the table of features. `table.ts` lists them all. */
import type { Competitor } from '../arguments.ts';
import type { Goal } from '../comparison.ts';
import type { Systems } from './systems.ts';

/** The client is this process and the commands that it runs. A peer's server counts as storage. */
export const GROUPS = ['client', 'router', 'storage'] as const;
export type Group = (typeof GROUPS)[number];

/** The result of one round. Each group has its CPU microseconds per unit of work. */
export interface Sample extends Readonly<Partial<Record<Group, number>>> {
  /** What the router has written per unit of work, to clients and to storages. */
  readonly sentBytes?: number;
  readonly perSecond?: number;
  readonly memoryBytes?: number;
}

/** Rejects if the work was not done. `resources` is disposed of afterwards. */
export type Measure = (
  systems: Systems,
  resources: AsyncDisposableStack,
) => Promise<readonly Sample[]>;

/** The same work on another system. */
export interface Peer {
  readonly name: string;
  /** The peer is left out if this program does not take part in the run. */
  readonly needs?: Competitor;
  readonly measure: Measure;
}

export interface Row {
  readonly name: string;
  /** Says what one unit of work is. */
  readonly about: string;
  readonly measure: Measure;
  /** A peer, or the name of an earlier row with Tonearm's own plain case. */
  readonly baseline: Peer | string;
  /**
   * What the ratio compares: the CPU time of some groups, or another figure. Default: the storages for a peer, which has
   * no router, and otherwise the router and the storages.
   */
  readonly compares?: readonly Group[] | Exclude<keyof Sample, Group>;
  readonly goal?: Goal;
}
