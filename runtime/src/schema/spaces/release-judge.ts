/**
 * Decides whether a release's declarations and migrations can be applied to the spaces of a replica set. It reads no
 * storage, so instances and `tonearm check` both use it, and cannot disagree.
 */

import type { Capabilities } from '../../contract/shared-capabilities.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { Migration } from '../../roles/api/define-migration.ts';
import { refusalOfNewKeys } from '../../storage/core/disk/extended-keys.ts';
import {
  completeDefinition,
  type SpaceDefinition,
} from '../../storage/core/spaces/space-definition.ts';
import {
  defaultedAdditions,
  explainRefusal,
  judgeDeclaration,
  withoutDefaults,
  withoutNewTotals,
} from './core/plan-declared.ts';
import { pendingMigrations, type SchemaState } from './core/schema-state.ts';
import type { SpaceShape } from './core/space-shape.ts';
import { type RehearsalOptions, rehearseMigrations } from './rehearse-migrations.ts';

export interface ReleaseJudgeOptions extends RehearsalOptions {
  /** The application's migrations, in order. */
  readonly migrations: readonly Migration[];
  /** Returns the migration that has failed on this instance. Its record may have been withdrawn since. */
  readonly failure?: () => { readonly name: string; readonly error: string } | undefined;
  /** Default: every instance has all. */
  readonly capabilities?: Capabilities;
}

type Rehearsed = ReturnType<typeof rehearseMigrations>;

export class ReleaseJudge {
  readonly #options: ReleaseJudgeOptions;
  readonly #known: readonly string[];
  #rehearsal: { readonly key: string; readonly spaces: Rehearsed } | undefined;

  constructor(options: ReleaseJudgeOptions) {
    this.#options = options;
    this.#known = options.migrations.map(({ name }) => name);
  }

  /**
   * Returns why the declarations cannot be applied, or undefined if they can. `failedHere` is the migration that was in
   * the failed state when this instance was last the leader.
   */
  async refusalOf(
    state: SchemaState,
    shapes: readonly SpaceShape[],
    failedHere?: string,
  ): Promise<string | undefined> {
    const tooEarly = this.whyTooEarly(state, shapes);
    if (tooEarly !== undefined) return tooEarly;
    const known = this.#known;
    const addable = await this.addable(state, shapes);
    const refusal = refusalOf(state, addable, { known, rehearsed: [] });
    const pending = pendingMigrations(state, known);
    if (refusal === undefined || pending.length === 0) return refusal;
    return this.#refusalAfter(state, shapes, { known, rehearsed: pending }, failedHere);
  }

  /** Returns why an instance of 0.6.0 keeps these spaces from getting their indexes, if one does. */
  whyTooEarly(state: SchemaState, shapes: readonly SpaceShape[]): string | undefined {
    const { capabilities } = this.#options;
    if (capabilities?.isKnownToLack('extended-disk-keys') !== true) return undefined;
    return refusalOfNewKeys(onDisk(shapes), onDisk(state.spaces), capabilities)?.message;
  }

  /** Returns why the declarations cannot be applied even after the pending migrations, which are `terms.rehearsed`. */
  async #refusalAfter(
    state: SchemaState,
    shapes: readonly SpaceShape[],
    terms: RefusalTerms,
    failedHere: string | undefined,
  ): Promise<string | undefined> {
    const pending = terms.rehearsed;
    const begun = state.migrations.find(
      (each) => pending.includes(each.name) && each.state !== 'pending',
    );
    const failed = this.#explainFailure(pending, begun, failedHere);
    if (failed !== undefined || begun !== undefined) return failed;
    return this.#rehearsedRefusal(state, shapes, terms);
  }

  /**
   * Returns a refusal if the migration that would make the spaces match the declaration has failed. Only the instance on
   * which it failed rejects the declaration. Another instance may already run a release that corrects the migration,
   * and must be able to start.
   */
  #explainFailure(
    pending: readonly string[],
    begun: SchemaState['migrations'][number] | undefined,
    failedHere: string | undefined,
  ): string | undefined {
    const failure = this.#options.failure?.();
    const failed = (name: string): string =>
      `Migration "${name}" failed, so the stored spaces are not as this code declares them.`;
    if (begun?.state === 'running') return undefined;
    if (failure !== undefined && pending.includes(failure.name))
      return `${failed(failure.name)} The cause: ${failure.error}.`;
    return begun !== undefined && begun.name === failedHere ? failed(begun.name) : undefined;
  }

  async #rehearsedRefusal(
    state: SchemaState,
    shapes: readonly SpaceShape[],
    terms: RefusalTerms,
  ): Promise<string | undefined> {
    const rehearsal = await this.rehearse(state, terms.rehearsed);
    return (
      rehearsal &&
      (rehearsal.unfinished ?? refusalOf({ ...state, spaces: rehearsal.spaces }, shapes, terms))
    );
  }

  /**
   * Returns the shapes without the totals that must wait, because some instance could not read their definitions. The
   * release is not rejected for them, so that its rollout can replace that instance.
   */
  storable(state: SchemaState, shapes: readonly SpaceShape[]): readonly SpaceShape[] {
    if (this.#options.capabilities?.has('totals') !== false) return shapes;
    return shapes.map((wanted) => withoutNewTotals(state, wanted));
  }

  /**
   * Returns the shapes from which fields may be added now. A new field does not get its default before a migration that
   * may rebuild its space, because that migration may compute other values. Code would read the default meanwhile.
   */
  async addable(state: SchemaState, wanted: readonly SpaceShape[]): Promise<readonly SpaceShape[]> {
    const shapes = this.storable(state, wanted);
    const pending = pendingMigrations(state, this.#known);
    if (
      pending.length === 0 ||
      shapes.every((each) => defaultedAdditions(state, each).length === 0)
    )
      return shapes;
    const rehearsal = await this.rehearse(state, pending);
    return shapes.map((shape) => {
      const added = defaultedAdditions(state, shape);
      const isClear =
        rehearsal !== undefined &&
        rehearsal.unfinished === undefined &&
        !rehearsal.steps.some(({ kind, space }) => kind === 'remake' && space === shape.name) &&
        defaultedAdditions({ ...state, spaces: rehearsal.spaces }, shape).length === added.length;
      return isClear ? shape : withoutDefaults(shape);
    });
  }

  /**
   * Predicts the space definitions after the pending migrations, by running those migrations without any rows. The
   * result is cached, so that the application's migration code runs only once for the same input.
   */
  rehearse({ spaces }: SchemaState, pending: readonly string[]): Rehearsed {
    const key = JSON.stringify([spaces, pending]);
    if (this.#rehearsal?.key !== key) {
      const migrations = this.#options.migrations.filter(({ name }) => pending.includes(name));
      this.#rehearsal = { key, spaces: rehearseMigrations(spaces, migrations, this.#options) };
    }
    return this.#rehearsal.spaces;
  }
}

/** Leaves out an invalid definition, which the engine rejects with a more precise error. */
function onDisk(shapes: readonly SpaceShape[]): readonly SpaceDefinition[] {
  return shapes.flatMap((shape) => {
    try {
      return shape.engine === 'disk' ? completeDefinition(shape) : [];
    } catch (error) {
      if (error instanceof ClusterError) return [];
      throw error;
    }
  });
}

interface RefusalTerms {
  readonly known: readonly string[];
  readonly rehearsed: readonly string[];
}

function refusalOf(
  state: SchemaState,
  shapes: readonly SpaceShape[],
  terms: RefusalTerms,
): string | undefined {
  const refusals = shapes.flatMap((wanted) => {
    const verdict = judgeDeclaration(state, wanted, terms.known);
    return verdict.kind === 'incompatible'
      ? explainRefusal(wanted, verdict.differences, terms)
      : [];
  });
  return refusals.length === 0 ? undefined : refusals.join('\n');
}
