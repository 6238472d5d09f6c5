/**
 * Records what one connection has written, and decides which contents of the database are valid after a crash.
 *
 * Each standalone request or whole transaction is one step. A connection's steps are executed in order, and the WAL is
 * a single sequence. The data must therefore equal the state after the first N steps, with the same N for all rows, and
 * those N steps must include the last acknowledged one. A rejected request has no effect.
 *
 * After each check, the data that was found becomes the starting state for later steps. If a write that was missing at
 * one check appears at a later one, that is therefore a violation.
 */
import { isDeepStrictEqual } from 'node:util';

export type Tuple = readonly [
  id: string,
  writer: number,
  version: number,
  label: string,
  group: number,
  note: string | null,
  total: number,
  payload: string,
];

/** The effect of one statement on one row. Undefined stands for a row that does not exist. */
export interface Change {
  readonly id: string;
  readonly apply: (before: Tuple | undefined) => Tuple | undefined;
}

export interface Finding {
  /** The number of steps that were applied, or undefined if no prefix of the steps explains the data. */
  readonly steps: number | undefined;
  readonly acknowledged: number;
  readonly sent: number;
  /** Examples of rows that differ from the state after the acknowledged steps. */
  readonly wrong: readonly string[];
}

const WRONG_SHOWN = 5;
const HISTORY_SHOWN = 8;

export class WriteLedger {
  #settled = new Map<string, Tuple>();
  readonly #latest = new Map<string, Tuple>();
  #steps: Change[][] = [];
  #acknowledged = 0;

  get sent(): number {
    return this.#steps.length;
  }

  get acknowledged(): number {
    return this.#acknowledged;
  }

  /** Returns the row as it will be once everything sent so far has been executed. */
  latest(id: string): Tuple | undefined {
    return this.#latest.get(id);
  }

  /** Records a step and returns its number, starting at 1. */
  send(changes: readonly Change[]): number {
    this.#steps.push([...changes]);
    for (const change of changes) apply(this.#latest, change);
    return this.#steps.length;
  }

  /**
   * Records that `step` was acknowledged, which implies that all earlier steps are stored too. A step that changed
   * nothing is ignored, because the server responds to it without waiting for earlier steps.
   */
  acknowledge(step: number): void {
    if (this.#steps[step - 1]?.length === 0) return;
    this.#acknowledged = Math.max(this.#acknowledged, step);
  }

  /** Records a fault that may lose acknowledged steps. The data must still be a prefix of the steps. */
  forgetAcknowledgements(): void {
    this.#acknowledged = 0;
  }

  /** Records that a whole step, or `only` one of its statements, had no effect. */
  refuse(step: number, only?: Change): void {
    const changes = this.#steps[step - 1] ?? [];
    this.#steps[step - 1] = changes.filter((change) => only !== undefined && change !== only);
  }

  /** Compares `found` with the recorded steps, and makes it the base for later steps. */
  settle(found: ReadonlyMap<string, Tuple>): Finding {
    const state = new Map(this.#settled);
    for (const changes of this.#steps.slice(0, this.#acknowledged))
      for (const change of changes) apply(state, change);
    const ids = new Set([...state.keys(), ...found.keys()]);
    const isWrong = (id: string): boolean => !isDeepStrictEqual(state.get(id), found.get(id));
    const different = new Set([...ids].filter(isWrong));
    const wrong = [...different].slice(0, WRONG_SHOWN);
    let steps = this.#acknowledged;
    while (different.size > 0 && steps < this.#steps.length) {
      for (const change of this.#steps[steps] ?? []) {
        apply(state, change);
        if (isWrong(change.id)) different.add(change.id);
        else different.delete(change.id);
      }
      steps += 1;
    }
    const isExplained = different.size === 0;
    const finding = {
      steps: isExplained ? steps : undefined,
      acknowledged: this.#acknowledged,
      sent: this.#steps.length,
      wrong: isExplained ? [] : wrong.map((id) => this.#tale(id, found)),
    };
    this.#begin(found);
    return finding;
  }

  #begin(found: ReadonlyMap<string, Tuple>): void {
    this.#settled = new Map(found);
    this.#latest.clear();
    for (const [id, tuple] of found) this.#latest.set(id, tuple);
    this.#steps = [];
    this.#acknowledged = 0;
  }

  #tale(id: string, found: ReadonlyMap<string, Tuple>): string {
    const before = this.#settled.get(id);
    let tuple = before;
    const history = this.#steps.flatMap((changes, index) =>
      changes
        .filter((change) => change.id === id)
        .map((change) => {
          tuple = change.apply(tuple);
          return `${index + 1}: ${brief(tuple)}`;
        }),
    );
    const steps = `steps ${history.slice(-HISTORY_SHOWN).join(', ')}`;
    return `${id} before: ${brief(before)}; ${steps}; found: ${brief(found.get(id))}`;
  }
}

function apply(rows: Map<string, Tuple>, change: Change): void {
  const tuple = change.apply(rows.get(change.id));
  if (tuple === undefined) rows.delete(change.id);
  else rows.set(change.id, tuple);
}

/** Describes a row by its version, which identifies the write because versions are never reused. */
function brief(tuple: Tuple | undefined): string {
  return tuple === undefined ? 'none' : `version ${tuple[2]}`;
}
