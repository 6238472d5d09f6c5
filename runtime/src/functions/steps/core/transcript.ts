/**
 * What stays the same between the runs of one attempt: the time, the UUIDs, the parsed inputs, the generated defaults of
 * rows, and the results of the steps in other buckets. A run is accepted only if it repeats the calls that those results
 * belong to.
 *
 * In unit tests, each run follows a *rehearsal* on the same rows, which is rolled back. The two must make the same calls,
 * including those in the home bucket. So a mutation that cannot be repeated fails at once, wherever its keys are.
 */
import { isSameBytes } from '../../../foundation/node/native-bytes.ts';
import { KeptInput } from './kept-input.ts';
import type { StepResult } from './messages.ts';
import type { Divergence } from './rules.ts';

export interface StepCall {
  /** The step's full name. */
  readonly name: string;
  readonly input: Uint8Array;
}

/** Why a run was rolled back before its end. */
export type Need<Call> =
  | { readonly kind: 'step'; readonly call: Call }
  | { readonly kind: 'diverged'; readonly divergence: Divergence }
  /** The run was a rehearsal. */
  | { readonly kind: 'real run' };

/** The values that one source has generated, in order, and how many of them the current run has used. */
interface Series {
  readonly values: unknown[];
  used: number;
}

const REAL_RUN = { kind: 'real run' } as const;

export class Transcript<Call extends StepCall = StepCall> {
  readonly now: number;
  /** How long the caller waits, from which the time budget of every run follows. */
  readonly waitsMs: number;
  isRehearsal: boolean;
  need: Need<Call> | undefined;
  /** Whether the last run has returned, and has used every result. Only such a run may commit. */
  isComplete = false;
  /** The number of calls in the current run, and the bytes that their steps have written. */
  calls = 0;
  heldBytes = 0;
  readonly #generated = new Map<object, Series>();
  readonly #answered: (readonly [StepCall, StepResult])[] = [];
  #rehearsed: StepCall[] | undefined;
  #used = 0;
  /** The first step that the current run has run itself, although it belongs to another bucket. */
  #firstShared: Call | undefined;

  /** The first run begins with this. */
  constructor(now: number, waitsMs: number, isRehearsal: boolean) {
    this.now = now;
    this.waitsMs = waitsMs;
    this.isRehearsal = isRehearsal;
    this.#rehearsed = isRehearsal ? [] : undefined;
  }

  /** Whether a step in another bucket has written anything. */
  get hasHeldWrites(): boolean {
    return this.#answered.some(([, { heldBytes }]) => heldBytes > 0);
  }

  beginRun(isRehearsal: boolean): void {
    if (isRehearsal) this.#rehearsed = [];
    this.isRehearsal = isRehearsal;
    this.need = this.#firstShared = undefined;
    this.isComplete = false;
    this.calls = this.heldBytes = this.#used = 0;
    for (const series of this.#generated.values()) series.used = 0;
  }

  /** Returns the next value of a source, which only the first run that gets this far generates. */
  repeat<T>(source: object, generate: () => T): T {
    const series = this.#seriesOf(source);
    if (series.used === series.values.length) series.values.push(generate());
    return series.values[series.used++] as T;
  }

  /** Returns the input of a function's next run. It is parsed anew if its bytes differ from those of the earlier run. */
  input(definition: object, bytes: Uint8Array, parse: () => unknown): unknown {
    const series = this.#seriesOf(definition);
    const at = series.used++;
    const kept = series.values[at] as KeptInput | undefined;
    if (kept?.isOf(bytes) === true) return kept.copy(parse);
    const input = parse();
    series.values[at] = new KeptInput(bytes, input);
    return input;
  }

  /** Counts a call, and returns how it differs from the rehearsal, if it does. */
  count(call: StepCall): Divergence | undefined {
    const before = this.#rehearsed?.[this.calls];
    this.calls++;
    if (this.#rehearsed === undefined) return undefined;
    if (this.isRehearsal) this.#rehearsed.push(call);
    else if (!isSameCall(before, call)) return { before: before?.name, now: call.name };
    return undefined;
  }

  /** Returns the result of the next step in another bucket, if this is its call. */
  resultOf(call: StepCall): StepResult | undefined {
    const [known, result] = this.#answered[this.#used] ?? [];
    if (!isSameCall(known, call)) return undefined;
    this.#used++;
    return result;
  }

  /** Notes that a step of another bucket runs in the mutation's own transaction. */
  share(call: Call): void {
    this.#firstShared ??= call;
  }

  /** Ends the run at a call for another bucket that has no result. The rollback undoes shared steps, so they are sent first. */
  stopAt(call: Call): void {
    this.need = this.#needAt(call.name) ?? { kind: 'step', call: this.#firstShared ?? call };
  }

  /** Ends a run that has returned, and returns how it differs from the rehearsal, if it does. */
  end(): Divergence | undefined {
    const missed = this.isRehearsal ? undefined : this.#rehearsed?.[this.calls];
    if (missed !== undefined) return { before: missed.name, now: undefined };
    const usesSteps = this.calls + this.#answered.length > 0;
    this.need = usesSteps ? this.#needAt(undefined) : undefined;
    this.isComplete = this.need === undefined;
    return undefined;
  }

  answer(call: StepCall, result: StepResult): void {
    this.#answered.push([call, result]);
  }

  #seriesOf(source: object): Series {
    const series = this.#generated.get(source) ?? { values: [], used: 0 };
    this.#generated.set(source, series);
    return series;
  }

  #needAt(now: string | undefined): Need<Call> | undefined {
    if (this.isRehearsal) return REAL_RUN;
    const [unused] = this.#answered[this.#used] ?? [];
    return unused && { kind: 'diverged', divergence: { before: unused.name, now } };
  }
}

function isSameCall(one: StepCall | undefined, other: StepCall): boolean {
  return one?.name === other.name && isSameBytes(one.input, other.input);
}
