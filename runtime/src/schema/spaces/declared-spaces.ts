/**
 * Compares the spaces that roles declare with the stored ones, on leaders and followers alike.
 *
 * A role whose declaration cannot be applied fails, which stops a rollout at its first instance. A follower is not
 * ready until the leader has added the fields, indexes and totals that the follower's code declares.
 *
 * Declarations are compared with stored spaces by name. Before the first automatic addition, the leader records the
 * space's *baseline* in `_space_history`. A declaration between the baseline and the stored space is older code, and
 * changes nothing. So is any declaration whose space was changed by a migration that its code lacks.
 */

import { type RaisedIssue, raise } from '../../contract/issues/issue-codes.ts';
import { Exclusive } from '../../foundation/async/exclusive.ts';
import { WakeUp } from '../../foundation/async/wake-up.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { Logger } from '../../foundation/logger.ts';
import type { DeclaredSpace } from '../../roles/api/spaces/define-space.ts';
import type { BucketStorage } from '../../sharding/buckets/bucket-storage.ts';
import type { Reader } from '../../storage/core/engine.ts';
import { named, totalsIn } from './core/compare-shapes.ts';
import {
  defaultedAdditions,
  judgeDeclaration,
  mayAdd,
  showDifferences,
  type Verdict,
} from './core/plan-declared.ts';
import { pendingMigrations, readSchemaState, type SchemaState } from './core/schema-state.ts';
import { createShape, type SpaceShape } from './core/space-shape.ts';
import { ReleaseJudge, type ReleaseJudgeOptions } from './release-judge.ts';
import { isTransient } from './schema-peers.ts';
import type { SpaceAdditions } from './space-additions.ts';
import { wantedShape } from './wanted-shape.ts';

export interface DeclaredSpacesOptions extends ReleaseJudgeOptions {
  readonly storage: BucketStorage;
  readonly additions: SpaceAdditions;
  readonly logger: Logger;
  /** Returns the spaces that the enabled roles declare. */
  readonly declared: () => readonly DeclaredSpace[];
  /** Whether this instance is the leader, and has applied its roles with `isLeader` true. */
  readonly isServing: () => boolean;
  /** Whether this instance has been in sync with a leader since it started. */
  readonly hasFollowed: () => boolean;
  /** Whether another replica set has yet to copy a field with a default that these spaces have here. Default: false. */
  readonly isSpreading?: (spaces: readonly string[]) => Promise<boolean>;
  /** Called when a declaration is rejected after its role has started. */
  readonly onRefusal: () => void;
}

const BUSY_MS = 200;
const IDLE_MS = 5000;
/** Other replica sets look for additions every few seconds. One that takes longer must not stop a rollout. */
const SPREAD_MS = 30_000;
/** The instances of a new cluster have heard of each other's versions by then. */
const VERSIONS_MS = 10_000;

export class DeclaredSpaces {
  readonly #options: DeclaredSpacesOptions;
  readonly #known: readonly string[];
  readonly #judge: ReleaseJudge;
  readonly #wakeUp: WakeUp;
  readonly #work = new Exclusive();
  #refusal: string | undefined;
  #warnings: readonly string[] = [];
  /** The space to which the leader is currently adding fields, indexes or totals. */
  #adding: string | undefined;
  /** The totals that wait for the end of an upgrade, and since when. */
  #postponed: { readonly totals: readonly string[]; readonly sinceMs: number } | undefined;
  /** Why the last addition failed. */
  #failure: string | undefined;
  /** The name of the migration that was in the failed state when this instance was last the leader, if any. */
  #failedHere: string | undefined;
  /** Until when a follower that has just started waits for other replica sets, or undefined before it begins to. */
  #spreadUntilMs: number | undefined;
  #isSpreading = false;
  #isChecked = false;
  #isMigrating = false;

  constructor(options: DeclaredSpacesOptions) {
    this.#options = options;
    this.#known = options.migrations.map(({ name }) => name);
    this.#judge = new ReleaseJudge(options);
    this.#wakeUp = new WakeUp(options.clock);
  }

  whyNotReady(): string | undefined {
    const { storage, declared } = this.#options;
    if (storage.isWritable || declared().length === 0) return undefined;
    if (!this.#isChecked)
      return 'the declared spaces have not been compared with the stored ones yet';
    // The probe is public, and the refusal may quote a row. The instance's status has it once the roles have failed.
    if (this.#refusal !== undefined) return 'the declared spaces conflict with the stored ones';
    if (this.#isSpreading) return 'other replica sets are adding the new fields of declared spaces';
    const space = this.#adding;
    return space && 'the leader is adding fields, indexes or totals to a space';
  }

  issues(): readonly RaisedIssue[] {
    const postponed = this.#postponedIssues();
    if (!this.#options.storage.isWritable) return postponed;
    const newer = this.#warnings.map((message) => raise('warning', 'space-newer', message));
    if (this.#adding === undefined) return [...postponed, ...newer];
    const message = `Fields, indexes or totals are being added to space "${this.#adding}". Requests that need them fail until then.`;
    return [raise('warning', 'space-changing', message), ...postponed, ...newer];
  }

  /** Followers report it too, because their leader may still run 0.6.0. */
  #postponedIssues(): readonly RaisedIssue[] {
    const { capabilities, clock } = this.#options;
    if (this.#postponed === undefined || capabilities?.has('totals') !== false) return [];
    const { totals, sinceMs } = this.#postponed;
    const isOld = capabilities.isKnownToLack('totals');
    if (!isOld && clock.monotonicMs() - sinceMs < VERSIONS_MS) return [];
    const advice = isOld
      ? 'Finish the upgrade from 0.6.0.'
      : 'Some instance has not reported its version. Start or disable any instance that is down.';
    const message = `Totals are built only when every instance runs Tonearm 0.7.0 or later, and calls that read them fail until then: ${totals.join(', ')}. ${advice}`;
    return [raise('warning', 'space-changing', message)];
  }

  /**
   * Creates new spaces and fields, so that migrations find them in place. The leader calls this after it has recorded
   * new migrations and before it runs them.
   */
  async prepare(): Promise<void> {
    const { storage, additions, declared } = this.#options;
    if (declared().length === 0) return;
    const shapes = declared().map(wantedShape);
    await this.#createMissingSpaces(shapes);
    const state = await storage.read(readSchemaState);
    if (pendingMigrations(state, this.#known).length === 0) return;
    for (const wanted of await this.#judge.addable(state, shapes))
      if (mayAdd('fields', state, wanted, this.#known))
        await additions.complete({ wanted, migrations: this.#known });
  }

  /**
   * Runs before a role with spaces is started or applied. Rejects with SCHEMA_CONFLICT if a declaration cannot be
   * applied.
   */
  async apply(isLeader: boolean): Promise<void> {
    await this.#reconcile(isLeader);
    this.#wakeUp.wake();
    if (this.#refusal !== undefined)
      throw new ClusterError('SCHEMA_CONFLICT', { message: this.#refusal });
  }

  /**
   * Keeps comparing the declared and stored spaces in the background. It finishes additions that `apply` did not wait
   * for, and notices changes that arrive through replication.
   */
  async run(signal: AbortSignal): Promise<void> {
    const { declared, isServing, onRefusal, logger } = this.#options;
    while (!signal.aborted) {
      const isBusy =
        !this.#isChecked ||
        this.#isMigrating ||
        this.#isSpreading ||
        (this.#adding ?? this.#postponed) !== undefined;
      await this.#wakeUp.sleep(isBusy && declared().length > 0 ? BUSY_MS : IDLE_MS, signal);
      if (declared().length === 0) {
        [this.#warnings, this.#adding, this.#postponed] = [[], undefined, undefined];
        continue;
      }
      const before = this.#refusal;
      await this.#reconcile(isServing()).catch((error: unknown) => {
        if (!isTransient(error) && !signal.aborted)
          logger.warn({ error }, 'declared spaces could not be compared with the stored ones');
      });
      if (before === undefined && this.#refusal !== undefined) onRefusal();
    }
  }

  /**
   * Returns why these declarations cannot be applied to the stored spaces, or undefined if they can. It changes
   * nothing.
   */
  async check(spaces: readonly DeclaredSpace[]): Promise<string | undefined> {
    return this.#judge.refusalOf(await this.#state(), spaces.map(wantedShape), this.#failedHere);
  }

  /**
   * Reads the stored spaces and migrations. Unless this instance is writable, the read uses `local` consistency. A
   * newly appointed leader rejects other reads until it becomes writable, and that must not make its roles fail.
   */
  #state(): Promise<SchemaState> {
    const { storage } = this.#options;
    return storage.read(readSchemaState, storage.isWritable ? {} : { consistency: 'local' });
  }

  #reconcile(isLeader: boolean): Promise<void> {
    return this.#work.run(async () => {
      const { storage, declared, hasFollowed } = this.#options;
      const spaces = declared();
      const isCurrent = isLeader || hasFollowed();
      const state = await this.#state();
      const shapes = spaces.map(wantedShape);
      this.#isMigrating = pendingMigrations(state, this.#known).length > 0;
      this.#notePostponed(state, shapes);
      this.#warnings = shapes.flatMap((wanted) =>
        warningsOf(judgeDeclaration(state, wanted, this.#known)),
      );
      if (isLeader)
        this.#failedHere = state.migrations.find((each) => each.state === 'failed')?.name;
      let refusal = await this.#judge.refusalOf(state, shapes, this.#failedHere);
      if (refusal === undefined && isLeader) await this.#createMissingSpaces(shapes);
      // Just after a promotion, the storage is already writable while `isLeader` is still false. Nothing is added until
      // the two agree, which they do once the roles have been applied with `isLeader` true.
      const mayAsk = isCurrent && isLeader === storage.isWritable;
      if (refusal === undefined && mayAsk) refusal = await this.#add(shapes);
      if (mayAsk) await this.#watchSpread(state, shapes);
      this.#refusal = refusal;
      this.#isChecked ||= mayAsk;
    });
  }

  #notePostponed(state: SchemaState, shapes: readonly SpaceShape[]): void {
    const namesIn = (all: readonly SpaceShape[]): readonly string[] =>
      all.flatMap((shape) => totalsIn(shape).map(({ name }) => `"${shape.name}.${name}"`));
    const storable = namesIn(this.#judge.storable(state, shapes));
    const totals = namesIn(shapes).filter((name) => !storable.includes(name));
    const sinceMs = this.#postponed?.sinceMs ?? this.#options.clock.monotonicMs();
    this.#postponed = totals.length === 0 ? undefined : { totals, sinceMs };
  }

  /**
   * Keeps a follower that has just started unready while other replica sets copy its new fields. Its router could not
   * use their rows until then.
   */
  async #watchSpread(state: SchemaState, shapes: readonly SpaceShape[]): Promise<void> {
    const { storage, clock, isSpreading } = this.#options;
    if (this.#adding !== undefined) return;
    this.#spreadUntilMs ??= clock.monotonicMs() + SPREAD_MS;
    const isOver =
      storage.isWritable || this.#isMigrating || clock.monotonicMs() >= this.#spreadUntilMs;
    const isArriving = (wanted: SpaceShape): boolean =>
      defaultedAdditions(state, wanted).length > 0 && mayAdd('fields', state, wanted, this.#known);
    this.#isSpreading =
      !isOver &&
      (shapes.some(isArriving) || (await isSpreading?.(shapes.map(({ name }) => name))) === true);
    if (!this.#isSpreading) this.#spreadUntilMs = Number.NEGATIVE_INFINITY;
  }

  async #createMissingSpaces(shapes: readonly SpaceShape[]): Promise<void> {
    const { storage } = this.#options;
    const missingIn = (reader: Reader): readonly SpaceShape[] => {
      const state = readSchemaState(reader);
      // No space is created until all migrations are recorded. A migration converts every space that exists when it is
      // recorded. If this space came first, the migration would try to convert it although it has the latest format.
      if (!this.#known.every((name) => named(state.migrations, name))) return [];
      return this.#judge
        .storable(state, shapes)
        .filter((wanted) => judgeDeclaration(state, wanted, this.#known).kind === 'missing');
    };
    if ((await storage.read(missingIn)).length === 0) return;
    await storage.write((transaction) => {
      for (const shape of missingIn(transaction)) createShape(transaction, shape);
    });
  }

  /**
   * Asks the leader to add the declared fields and indexes. Returns the reason if an addition has failed. The leader
   * makes one addition at a time, so the method returns as soon as it finds one still in progress.
   */
  async #add(shapes: readonly SpaceShape[]): Promise<string | undefined> {
    const { additions } = this.#options;
    const migrations = this.#known;
    const state = await this.#state();
    const parts = ['space', 'fields', 'indexes'] as const;
    for (const wanted of await this.#judge.addable(state, shapes)) {
      if (!parts.some((part) => mayAdd(part, state, wanted, migrations))) continue;
      const outcome = await additions.request({ wanted, migrations });
      if (outcome === undefined || outcome.kind === 'done') continue;
      const { kind, reason = '' } = outcome;
      this.#adding = kind === 'working' ? wanted.name : undefined;
      // The previous failure stays in effect while the addition is retried.
      if (kind === 'working') return this.#failure;
      this.#failure = `Space "${wanted.name}" cannot be changed as it is declared: ${reason} Correct the rows if they are the cause, by hand or in a migration, or restore the declaration. The leader keeps trying, and this error stays until an attempt succeeds.`;
      return this.#failure;
    }
    [this.#adding, this.#failure] = [undefined, undefined];
    return undefined;
  }
}

function warningsOf(verdict: Verdict): readonly string[] {
  if (verdict.kind !== 'older') return [];
  return [
    `Space "${verdict.wanted.name}" is newer than the code of this instance, and stays as it is: ${showDifferences(verdict.differences)}. ` +
      'This is normal during a rollout. Otherwise, update the declaration, or change the space in a migration.',
  ];
}
