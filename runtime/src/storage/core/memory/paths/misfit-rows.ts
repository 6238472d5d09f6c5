/** Counts the stored rows that a new index with paths cannot take, so that its error can name one of them. */
import type { ClusterError } from '../../../../foundation/errors.ts';
import { showPrimaryKey } from '../../spaces/pending-index.ts';
import type { SpaceDefinition } from '../../spaces/space-definition.ts';
import type { Arena } from '../allocation/arena.ts';
import type { PathIndex } from './path-index.ts';
import { type Misfit, misfitError } from './row-entries.ts';

/** More than one row is remembered, because writes can correct rows while the index is built. */
const EXAMPLES_MAX = 100;

export class MisfitRows {
  readonly #arena: Arena;
  readonly #space: SpaceDefinition;
  readonly #index: PathIndex;
  /** The keys are the handles of the rows. */
  readonly #examples = new Map<number, Misfit>();
  #last: Misfit | undefined;
  #count = 0;

  constructor(arena: Arena, space: SpaceDefinition, index: PathIndex) {
    this.#arena = arena;
    this.#space = space;
    this.#index = index;
  }

  add(handle: number): void {
    const misfit = this.#index.misfitOf(this.#index.located(handle));
    if (misfit === undefined) return;
    this.#count += 1;
    this.#last = misfit;
    if (this.#examples.size < EXAMPLES_MAX) this.#examples.set(handle, misfit);
  }

  remove(handle: number): void {
    if (this.#index.misfitOf(this.#index.located(handle)) === undefined) return;
    this.#count -= 1;
    this.#examples.delete(handle);
  }

  /** Returns undefined if all rows fit. */
  error(): ClusterError | undefined {
    if (this.#count === 0 || this.#last === undefined) return undefined;
    const [[handle, misfit] = [undefined, this.#last]] = this.#examples;
    const rows = this.#count === 1 ? '1 row does' : `${this.#count} rows do`;
    const example = handle === undefined ? '' : ` This is in row ${this.#showKey(handle)}.`;
    const where = `${example} In this replica set, ${rows} not fit the index.`;
    return misfitError(this.#space, this.#index.definition.name, misfit, where);
  }

  #showKey(handle: number): string {
    return showPrimaryKey(this.#space, this.#arena.chunkOf(handle), this.#arena.startOf(handle));
  }
}
