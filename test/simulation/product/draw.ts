/** Draws the script of a seed. */
import assert from 'node:assert/strict';
import { SeededRandom } from '@tonearm/runtime/testing';
import type { Shape } from '../../lifecycle/shape.ts';
import type { Step } from '../../lifecycle/step.ts';
import { type DrawOptions, UsageError } from '../scenario.ts';
import { faults } from './faults/all.ts';
import type { Fault, Settings } from './run.ts';
import { formatSettings, namesOf, readItem, shapeOf } from './script.ts';
import { edits, procedures } from './steps.ts';

const MODES = [
  { mode: 'stateful', weight: 12 },
  { mode: 'raft', weight: 5 },
  { mode: 'eventual', weight: 2 },
  { mode: 'disabled', weight: 1 },
] as const;
/** The CPU time of a rollout grows with the square of the instances, so most clusters start small. */
const SIZES = [
  { sets: 1, replicas: 2, weight: 12 },
  { sets: 2, replicas: 2, weight: 8 },
  { sets: 2, replicas: 1, weight: 3 },
  { sets: 3, replicas: 2, weight: 1 },
  { sets: 1, replicas: 3, weight: 3 },
  { sets: 2, replicas: 3, weight: 0.5 },
];
const FAULT_MS = [1000, 20_000] as const;
const GAP_MS = 4000;
/** A long run has a round of faults after each such time without load. */
const IDLE_MINUTES = 30;

export function drawScript(seed: number, { faults: names, minutes = 0 }: DrawOptions): string {
  const draft = new Draft(new SeededRandom(seed), names?.map(faultNamed));
  draft.addRounds();
  for (let left = minutes; left > 0; left -= IDLE_MINUTES) {
    draft.add(`idle ${Math.ceil(60 * Math.min(left, IDLE_MINUTES))}s`);
    // Without retention, the archive would grow for the whole run.
    draft.add('backup:keep-1');
    draft.addRounds();
  }
  return draft.parts.join('; ');
}

function faultNamed(wanted: string): Fault {
  const found = faults.find(({ name }) => name === wanted);
  if (found !== undefined) return found;
  throw new UsageError(`There is no fault "${wanted}". The faults are ${namesOf(faults)}.`);
}

class Draft {
  readonly parts: string[];
  readonly #random: SeededRandom;
  readonly #faults: readonly Fault[];
  #shape: Shape;

  constructor(random: SeededRandom, kinds = faults) {
    this.#random = random;
    const suiting = (one: Settings): readonly Fault[] =>
      kinds.filter((kind) => kind.suits?.(one) !== false);
    let settings = this.#settings();
    while (suiting(settings).length === 0) settings = this.#settings();
    this.#faults = suiting(settings);
    this.#shape = shapeOf(settings);
    this.parts = [formatSettings(settings)];
  }

  add(text: string): void {
    const item = readItem(this.#shape, text);
    if (typeof item === 'string') assert.fail(`"${text}" was drawn, but ${item}.`);
    this.#shape = item.shape;
    this.parts.push(text);
  }

  /** Adds a round in which edits and faults overlap, and sometimes a procedure after it. */
  addRounds(): void {
    const random = this.#random;
    let faultsLeft = 1 + random.integer(3);
    for (let left = faultsLeft + 1 + random.integer(2); left > 0; left--) {
      const isFault = random.integer(left) < faultsLeft;
      if (isFault) faultsLeft--;
      const text = isFault ? this.#fault() : this.#step(edits);
      this.add(left === 1 ? text : `${text} +${this.#seconds([0, GAP_MS])}`);
    }
    if (random.chance(0.3)) this.add(this.#step(procedures));
  }

  #settings(): Settings {
    const random = this.#random;
    const { mode } = this.#pick(MODES);
    const { sets, replicas } = this.#pick(
      SIZES.filter((size) => mode !== 'raft' || size.replicas === 3),
    );
    const routers = mode === 'stateful' ? random.pick([1, 2]) : 1;
    return { mode, sets, replicas, routers, nodes: replicas + 2 };
  }

  #fault(): string {
    const { name, forMs = FAULT_MS } = this.#pick(this.#faults);
    return `${name} ${this.#seconds(forMs)} #${this.#random.integer(1000)}`;
  }

  #step(steps: readonly Step[]): string {
    const step = this.#pick(steps.filter((one) => one.choices(this.#shape).length > 0));
    const argument = this.#random.pick(step.choices(this.#shape));
    return argument === '' ? step.name : `${step.name}:${argument}`;
  }

  /** Short times are more likely, because they cost less and cause more races. */
  #seconds([minMs, maxMs]: readonly [number, number]): string {
    return `${Math.round((minMs + (maxMs - minMs) * this.#random.fraction() ** 2) / 100) / 10}s`;
  }

  #pick<T extends { readonly weight: number }>(all: readonly T[]): T {
    let left = this.#random.fraction() * all.reduce((sum, { weight }) => sum + weight, 0);
    for (const one of all) {
      left -= one.weight;
      if (left < 0) return one;
    }
    return this.#random.pick(all);
  }
}
