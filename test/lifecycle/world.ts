/** Holds the state of one lifecycle test run, which the steps change and the checks inspect. */
import { SeededRandom } from '@tonearm/runtime/testing';
import { Agreement } from './agreement.ts';
import type { Destination, Range } from './destination.ts';
import { manifestOf } from './manifest.ts';
import type { OperatedCluster } from './operated-cluster.ts';
import { FIRST_SHAPE, type Shape } from './shape.ts';
import { Workload } from './workload.ts';

/** One cluster and its workload. Each restore creates a new such pair, and the backups of earlier clusters remain. */
export interface Incarnation<C extends OperatedCluster = OperatedCluster> {
  readonly cluster: C;
  readonly workload: Workload;
}

/** The time range of a finished step, and the cluster and backup destination that it used. */
export interface PlayedStep extends Incarnation {
  readonly destination: Destination;
  readonly startedMs: number;
  readonly endedMs: number;
}

/** Creates the parts that differ between real processes and the simulator. */
interface Backend<C> {
  /** Default: enough to reach nearly every bucket. */
  readonly watchedAccounts?: number;
  newCluster(): C;
  newDestination(name: string): Destination;
}

export class World<C extends OperatedCluster = OperatedCluster> {
  readonly random: SeededRandom;
  /** Adds a line to the output of the current step. */
  readonly tell: (line: string) => void;
  readonly played: PlayedStep[] = [];
  readonly counts: Record<string, number> = {};
  readonly agreement = new Agreement();
  /** Whether the current step has caused a shortage, which the status may report although clients are served. */
  hasFault = false;
  /** Whether the run has given one key a large part of the data. */
  isSkewed = false;
  shape: Shape = FIRST_SHAPE;
  /** The manifest as it was before the current step. */
  earlierManifest: object = {};
  /** Whether the current step began while the work of the previous one was still in progress. */
  wasBusy = false;
  /** When the cluster had its first rows, on which the checks rely. */
  filledMs = 0;
  /** The recoverable time ranges that the backup list showed for the current cluster at the last check. */
  listed: readonly Range[] = [];
  /** When the current outage of the backup destination began, or undefined if the destination is available. */
  outageSinceMs: number | undefined;
  readonly #backend: Backend<C>;
  readonly #incarnations: Incarnation<C>[] = [];
  readonly #destinations = new Map<number, Destination>();

  constructor(seed: number, tell: (line: string) => void, backend: Backend<C>) {
    this.#backend = backend;
    this.random = new SeededRandom(seed);
    this.tell = tell;
    this.replaceCluster();
  }

  get incarnations(): readonly Incarnation<C>[] {
    return this.#incarnations;
  }

  get cluster(): C {
    return this.#incarnations.at(-1)!.cluster;
  }

  get workload(): Workload {
    return this.#incarnations.at(-1)!.workload;
  }

  get destination(): Destination {
    const number = this.shape.destination;
    const destination =
      this.#destinations.get(number) ?? this.#backend.newDestination(`destination-${number}`);
    this.#destinations.set(number, destination);
    return destination;
  }

  get manifest(): object {
    return manifestOf(this.shape, this.destination.path);
  }

  /** The rebalancer evens out sizes, and a cluster with more than a little data has a large key too (`ballast.ts`). */
  get mayHaveUnevenCounts(): boolean {
    return this.isSkewed || this.shape.data !== 'little';
  }

  count(name: string): void {
    this.counts[name] = (this.counts[name] ?? 0) + 1;
  }

  /** Runs work that causes a shortage on purpose. Meanwhile the load may get the given errors. */
  async withFault(errors: readonly RegExp[], work: () => Promise<void>): Promise<void> {
    this.hasFault = true;
    this.workload.tolerated = errors;
    await work();
    this.hasFault = false;
    this.workload.tolerated = [];
  }

  /** Creates a new cluster and workload, and makes them the current ones. The caller must start the cluster. */
  replaceCluster(): void {
    const cluster = this.#backend.newCluster();
    const random = new SeededRandom(this.random.integer(2 ** 32));
    const workload = new Workload(cluster, random);
    workload.watcher.ids = workload.watcher.ids.slice(0, this.#backend.watchedAccounts);
    workload.caused = this.#incarnations.at(-1)?.workload.caused ?? [];
    this.#incarnations.push({ cluster, workload });
    this.listed = [];
  }

  setDestinationAvailable(isAvailable: boolean): void {
    this.destination.setAvailable(isAvailable);
    this.outageSinceMs = isAvailable ? undefined : Date.now();
  }
}
