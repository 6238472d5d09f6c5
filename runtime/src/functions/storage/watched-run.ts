/**
 * Runs a query for its watchers, all in one transaction: the guard for each user, and the query once.
 *
 * A run learns its user only from its context, or from a guard that changes its input. If neither has happened, it would have
 * done the same for every user, so all whom their guards admit get its result. Each run is judged by itself, because a query may
 * read the user only for some rows. A run for several users reports no error of the application, which may be personal.
 */
import { isDeepStrictEqual } from 'node:util';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import { readInput } from '../core/function-values.ts';
import type { QueryRequest, StampedResult, WatchingClients } from '../core/messages.ts';
import type { AccessCheck } from './access-guards.ts';
import type { FunctionRunner, RunPlan } from './function-runner.ts';
import { lastTurns } from './turns.ts';

export interface WatchedRunOptions {
  readonly runner: FunctionRunner;
  /** Returns the plan for the request's user, with that user's guard. */
  readonly planOf: (request: QueryRequest) => RunPlan;
  readonly request: QueryRequest;
  readonly reader: MemoryTransaction;
}

type Outcome = Pick<StampedResult, 'result' | 'isShareable' | 'admitted'>;

/** After this time, the remaining guards wait for the next run, so that a large audience does not block the storage. */
const GUARDS_MS = 50;
const NO_RESULT = new Uint8Array();

export function runForWatchers(
  options: WatchedRunOptions,
  watchers: WatchingClients,
): StampedResult {
  const { reader, request } = options;
  const run = new WatchedRun(options);
  const isShared = typeof watchers === 'object' && 'users' in watchers;
  const outcome = isShared ? run.forAll(watchers.users) : run.forOne(request.user);
  // This precedes the read of the turns, or every receipt would make the watches of its bucket run again.
  reader.markQueried();
  const spaces = reader.touchedNames;
  const turns = lastTurns(reader, request.bucketId, isShared ? watchers.clients : watchers);
  return Object.assign(outcome, { spaces, turns });
}

/** Runs one part of a watched `queryAll`. The router runs the guards (see `../router/guarded-read.ts`). */
export function runWatchedPart(
  plan: RunPlan,
  run: (plan: RunPlan) => Uint8Array,
  reader: MemoryTransaction,
): StampedResult {
  let isShareable = true;
  const onUserRead = (): void => {
    isShareable = false;
  };
  const result = run({ ...plan, onUserRead });
  reader.markQueried();
  return { result, isShareable, spaces: reader.touchedNames };
}

class WatchedRun {
  readonly #options: WatchedRunOptions;
  /** The input as no guard has seen it. */
  #input: unknown;

  constructor(options: WatchedRunOptions) {
    this.#options = options;
  }

  /** With `isGuardOnly`, the result is empty. */
  forOne(user: string, isGuardOnly = false): Outcome {
    const { runner, planOf, reader } = this.#options;
    const { request: asked } = this.#options;
    const request = asked.user === user ? asked : { ...asked, user };
    const plan = planOf(request);
    if (isGuardOnly && plan.guard === undefined) return { result: NO_RESULT, isShareable: true };
    let isShareable = true;
    const onUserRead = (): void => {
      isShareable = false;
    };
    const guard = plan.guard && this.#observed(plan, onUserRead);
    const watched = { ...plan, guard, onUserRead, isReplay: isGuardOnly || plan.isReplay };
    // The run encodes the result, so a getter or an output schema that reads the user has done so when it returns.
    const result = runner.run(watched, request, reader);
    return { result, isShareable };
  }

  forAll(users: readonly string[]): Outcome {
    const { runner, planOf, request } = this.#options;
    const { clock } = runner.budgets;
    const admitted: boolean[] = [];
    // The guard of a `queryAll` has no query to run.
    let shared: Outcome | undefined = planOf(request).isReplay ? { result: NO_RESULT } : undefined;
    let untilMs = clock.monotonicMs() + GUARDS_MS;
    for (const user of users) {
      const isAdmitted = this.#attempt(user, true)?.isShareable === true;
      admitted.push(isAdmitted);
      if (isAdmitted && shared === undefined) {
        shared = this.#attempt(user, false);
        if (shared?.isShareable !== true) return onlyFor(users, user, shared);
        untilMs = clock.monotonicMs() + GUARDS_MS;
      } else if (clock.monotonicMs() > untilMs) break;
    }
    return { result: NO_RESULT, ...shared, admitted };
  }

  /** The router repeats a failed run for its user alone, and that run reports the error. */
  #attempt(user: string, isGuardOnly: boolean): Outcome | undefined {
    try {
      return this.forOne(user, isGuardOnly);
    } catch {
      return undefined;
    }
  }

  #observed({ guard, definition }: RunPlan, onChange: () => void): AccessCheck {
    return (tx, input) => {
      guard?.(tx, input);
      this.#input ??= readInput(definition.input, this.#options.request.input);
      if (!isDeepStrictEqual(input, this.#input)) onChange();
    };
  }
}

/** Returns the outcome of a run whose result is personal, or which has failed. */
function onlyFor(users: readonly string[], user: string, own: Outcome | undefined): Outcome {
  const admitted = users.map((each) => own !== undefined && each === user);
  return { result: NO_RESULT, ...own, admitted };
}
