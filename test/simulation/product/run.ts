/** The interfaces between the scenario `product` and its faults, checks and planted bugs. */
import type { SeededRandom } from '@tonearm/runtime/testing';
import type { World as Lifecycle } from '../../lifecycle/world.ts';
import type { Kubernetes } from '../world/kubernetes/kubernetes.ts';
import type { VirtualTime } from '../world/virtual-time.ts';
import type { World } from '../world/world.ts';
import type { Member, SetTruth } from './checks/truth.ts';
import type { Situation } from './situations.ts';

/** The cluster with which a run starts. */
export interface Settings {
  readonly mode: 'stateful' | 'raft' | 'eventual' | 'disabled';
  /** The number of storage replica sets. */
  readonly sets: number;
  /** The members of each storage replica set. */
  readonly replicas: number;
  readonly routers: number;
  readonly nodes: number;
  /** Gives one key a third of the rows. With `load`, they are in memory, and the rebalancer evens out the load. */
  readonly skew?: 'memory' | 'disk' | 'load';
  /** What replaces a fault without a target: only a kind that the script lists, or in the end any. Default: nothing. */
  readonly redraw?: 'listed' | 'any';
}

export interface Run {
  readonly time: VirtualTime;
  readonly world: World;
  readonly kube: Kubernetes;
  readonly settings: Settings;
  /** The user's side: the requested shape, the clients, and the ledger of their writes. */
  readonly lifecycle: Lifecycle;
  /** The names of the faults that are not healed yet. */
  readonly active: readonly string[];
  /** Aborts when the run ends. */
  readonly signal: AbortSignal;
  /**
   * Declares that the manual allows the loss of writes that are acknowledged between `sinceMs` and the end of this round.
   * Call it when the loss becomes possible, because clients notice it as soon as they are served again.
   */
  allowLoss(reason: string, sinceMs?: number): void;
  /** Whether `allowLoss` was called in any round. */
  readonly hasAllowedLoss: boolean;
  reach(situation: Situation): void;
}

/** Narrows the targets of one fault, and learns which of them it hits. */
export interface Sights {
  /** The name of the storage replica set to hit. Default: any. */
  readonly set: string | undefined;
  onTarget(target: Member & { readonly set: SetTruth }): void;
}

export type Heal = () => void | Promise<void>;

export interface Fault {
  readonly name: string;
  /** How often a seed draws this fault, relative to the others. */
  readonly weight: number;
  /** How long it lasts. Default: 1 to 20 seconds. */
  readonly forMs?: readonly [min: number, max: number];
  suits?(settings: Settings): boolean;
  /** Picks a target, traces it, and returns what ends the fault. Returns undefined if there is no target now. */
  inject(
    run: Run,
    random: SeededRandom,
    sights: Sights,
  ): Heal | undefined | Promise<Heal | undefined>;
}

/** A method that rejects ends the run with a violation under the check's name. */
export interface Check {
  readonly name: string;
  /** Runs from when the cluster first serves until the run ends. */
  watch?(): Promise<void>;
  /** Runs under load, once the faults of a round are healed. */
  recover?(): Promise<void>;
  /** Runs at the end of each round. Safe comes first, and leaves a settled cluster without load. */
  verify?(): Promise<void>;
  /** Runs after the last round. */
  finish?(): Promise<void>;
}

export interface ProductBug {
  /** Runs before the Cluster is created, and may return what removes the bug again. */
  readonly plant: ((run: Run) => void) | ((run: Run) => () => void);
  /** Replaces the script that the seed would draw. */
  readonly script?: string;
  /** The only faults that seeds draw. */
  readonly faults?: readonly string[];
}
