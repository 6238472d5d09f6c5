/**
 * Checks local rows, which are rows that the leader acknowledges without waiting for its followers. Losing such a row
 * is acceptable if its leader fails before passing it on. Once a later leader has had the row, it must survive. A lost
 * row must be saved in the old leader's folder `lost/`, unless that instance has lost its WAL as well.
 */
import type { SimulatedInstance } from './replication-instance.ts';

/** How the rows of a run are acknowledged. */
export interface Acknowledgements {
  /**
   * Whether all spaces are synchronous, except the one for local rows. A majority has every acknowledged row of such a
   * space, so the run also destroys one instance, to check that those rows survive.
   */
  readonly isSync: boolean;
}

export class LocalRows {
  readonly #violate: (text: string) => void;
  /**
   * The instance that acknowledged each row, and its WAL incarnation at that time. That number rises whenever the
   * instance may have lost WAL rows, as in a reboot without fsync.
   */
  readonly #acknowledged = new Map<number, readonly [SimulatedInstance, number]>();
  /**
   * The local rows that some leader already had when it first became writable. By then all in-sync members had them
   * too, so losing one of these rows is a violation.
   */
  readonly #reached = new Set<number>();
  readonly #begun = new Set<number>();

  constructor(violate: (text: string) => void) {
    this.#violate = violate;
  }

  get count(): number {
    return this.#acknowledged.size;
  }

  answered(id: number, by: SimulatedInstance, incarnation: number): void {
    this.#acknowledged.set(id, [by, incarnation]);
  }

  /**
   * Checks that an instance that has become writable has all local rows that must survive. On the first call in a term,
   * the instance's rows (`ids`) are added to those that must survive.
   */
  leads(term: number, ids: readonly number[]): void {
    this.check(`the leader of term ${term}`, ids);
    if (this.#begun.has(term)) return;
    this.#begun.add(term);
    for (const id of ids) this.#reached.add(id);
  }

  check(who: string, ids: readonly number[]): void {
    const here = new Set(ids);
    const missing = [...this.#reached].filter((id) => !here.has(id));
    if (missing.length > 0) {
      this.#violate(
        `${who} misses local rows that a leader had: ${missing.slice(0, 5).join(', ')}`,
      );
    }
  }

  /**
   * Returns the number of acknowledged local rows that are missing from `ids`. Each must be in `kept`, the rows saved
   * in the folder `lost/`, unless the WAL that held the row no longer exists.
   */
  end(ids: readonly number[], kept: ReadonlySet<number>): number {
    this.check('the end', ids);
    const here = new Set(ids);
    const lost = [...this.#acknowledged].filter(([id]) => !here.has(id));
    for (const [id, [by, incarnation]] of lost) {
      const isGone = by.isDestroyed || by.logIncarnation !== incarnation;
      if (!isGone && !kept.has(id)) this.#violate(`local row ${id} is lost, and not in lost/`);
    }
    return lost.length;
  }
}
