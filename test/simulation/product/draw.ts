/**
 * Draws the script of a seed. As in swarm testing, a seed has a few kinds of fault and uses them many times. They come in
 * episodes, each of which aims at a moment or a combination that single faults at random times would rarely meet.
 */
import assert from 'node:assert/strict';
import { crc32 } from 'node:zlib';
import { SeededRandom } from '@tonearm/runtime/testing';
import type { Shape } from '../../lifecycle/shape.ts';
import type { Step } from '../../lifecycle/step.ts';
import { type DrawOptions, UsageError } from '../scenario.ts';
import { hasBank } from './checks/atomic.ts';
import { type Author, EPISODES, type FaultOptions, type Purpose } from './episodes.ts';
import type { EventName } from './events.ts';
import {
  DARKENING,
  DEPOSING,
  DISASTERS,
  faults,
  HINDERING,
  OUTAGES,
  POWER_CUTS,
  SILENCING,
  STAGED,
} from './faults/all.ts';
import { MISHAPS, type Mishap } from './mishaps.ts';
import type { Fault, Settings } from './run.ts';
import { formatSettings, namesOf, readItem, shapeOf } from './script.ts';
import { edits, procedures } from './steps.ts';

const MODES = [
  { mode: 'stateful', weight: 13 },
  { mode: 'raft', weight: 4 },
  { mode: 'eventual', weight: 1.5 },
  { mode: 'disabled', weight: 1.5 },
] as const;
/** The CPU time of a rollout grows with the square of the instances, so most clusters start small. */
const SIZES = [
  { sets: 1, replicas: 2, weight: 10 },
  { sets: 2, replicas: 2, weight: 8 },
  { sets: 2, replicas: 1, weight: 4 },
  { sets: 3, replicas: 2, weight: 0.5 },
  { sets: 1, replicas: 3, weight: 3 },
  { sets: 2, replicas: 3, weight: 0.5 },
];
/** How many kinds of fault a seed has for each purpose, and which kinds serve it. */
const PALETTE: Readonly<Record<Purpose, readonly [number, ReadonlySet<string> | undefined]>> = {
  depose: [2, DEPOSING],
  hinder: [1, HINDERING],
  silence: [1, SILENCING],
  darken: [1, DARKENING],
  cut: [2, POWER_CUTS],
  any: [2, undefined],
};
const FAULT_MS = [1000, 20_000] as const;
/** A shorter fault would not outlast a lease, a follower's place in the in-sync set, or the operator's patience. */
const LEAST_MS: Readonly<Record<Purpose, number>> = {
  depose: 3500,
  hinder: 3500,
  darken: 11_000,
  silence: 0,
  cut: 0,
  any: 0,
};
/** Waiting costs CPU time, so only this share of the faults may last longer than `SHORT_MS`. */
const LONG = 0.12;
const SHORT_MS = 7000;
const DISASTER_MS = [12_000, 25_000] as const;
/** This outlasts what expires by itself, such as receipts, the leases of jobs, and idle connections. */
const OUTAGE_MS = [65_000, 90_000] as const;
/** This share of the seeds in mode `stateful` ends with the loss of etcd. */
const PROVIDER_LOSS = 0.25;
/** Seeds take these in turn. */
const SKEWS = ['memory', undefined, undefined, 'disk', 'load', undefined, 'memory'] as const;
const EPISODES_IN_A_ROUND = 4;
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
  draft.addProviderLoss();
  const skew = SKEWS[seed % SKEWS.length];
  if (skew !== undefined && names === undefined) draft.parts[0] = `${draft.parts[0]} skew=${skew}`;
  return draft.parts.join('; ');
}

function faultNamed(wanted: string): Fault {
  const found = faults.find(({ name }) => name === wanted);
  if (found !== undefined) return found;
  throw new UsageError(`There is no fault "${wanted}". The faults are ${namesOf(faults)}.`);
}

class Draft implements Author {
  readonly parts: string[];
  readonly random: SeededRandom;
  readonly #faults: readonly Fault[];
  /** The kinds that a mishap may name. */
  readonly #staged: readonly Fault[];
  readonly #hasBank: boolean;
  #palette = new Map<string, readonly Fault[]>();
  #shape: Shape;

  constructor(random: SeededRandom, kinds = faults) {
    this.random = random;
    const suiting = (one: Settings): readonly Fault[] =>
      kinds.filter((kind) => kind.suits?.(one) !== false);
    let settings = this.#settings();
    while (suiting(settings).length === 0) settings = this.#settings();
    const isListed = kinds !== faults;
    this.#faults = suiting(settings).filter(({ name }) => isListed || !STAGED.has(name));
    this.#staged = isListed ? [] : suiting(settings);
    this.#hasBank = hasBank(settings);
    this.#shape = shapeOf(settings);
    this.parts = [formatSettings({ ...settings, redraw: isListed ? 'listed' : 'any' })];
  }

  get shape(): Shape {
    return this.#shape;
  }

  add(text: string): void {
    const item = readItem(this.#shape, text);
    if (typeof item === 'string') assert.fail(`"${text}" was drawn, but ${item}.`);
    this.#shape = item.shape;
    this.parts.push(text);
  }

  /** Adds a round of episodes, and often a mishap, a procedure, a disaster or a long outage after it. */
  addRounds(): void {
    const { random } = this;
    this.#drawPalette();
    let left = EPISODES.filter(({ suits }) => suits?.(this.#shape) !== false);
    const mishap = this.#drawMishap();
    for (let count = 0; count < EPISODES_IN_A_ROUND - (mishap?.displaces ?? 0); count++) {
      if (count > 0 && random.chance(0.8)) this.add(`regain +${this.#seconds(0, 500)}`);
      const episode = this.#pick(left);
      if (episode.isCostly === true) left = left.filter((other) => other !== episode);
      episode.write(this);
    }
    this.add('regain');
    if (mishap !== undefined) this.#addMishap(mishap);
    if (random.chance(0.35)) this.add(this.#step(procedures));
    else if (random.chance(0.25)) this.#addAlone(DISASTERS, DISASTER_MS);
    else if (random.chance(0.4) && this.#shape.sets > 1) this.#addAlone(OUTAGES, OUTAGE_MS);
  }

  /** The loss of etcd comes last, because a new cluster would not know its successor. The draw has its own stream. */
  addProviderLoss(): void {
    const random = new SeededRandom(crc32(this.parts.join()));
    const [kind] = this.#named(/^lose-etcd$/);
    if (kind?.forMs === undefined || !random.chance(PROVIDER_LOSS)) return;
    const [minMs, maxMs] = kind.forMs;
    const duration = secondsOf(minMs + (maxMs - minMs) * random.fraction());
    this.add(`${kind.name} ${duration} #${random.integer(1000)}`);
  }

  /** A mishap that does not suit the cluster leaves its share unused. */
  #drawMishap(): Mishap | undefined {
    const weight = 1 - MISHAPS.reduce((sum, one) => sum + one.weight, 0);
    const drawn = this.#pick<Mishap | { weight: number }>([...MISHAPS, { weight }]);
    return 'first' in drawn && this.#named(drawn.first).length > 0 ? drawn : undefined;
  }

  #addMishap({ first, second }: Mishap): void {
    const { random } = this;
    const write = ({ name, forMs = FAULT_MS }: Fault): string =>
      `${name} ${this.#seconds(forMs[0], Math.min(forMs[1], SHORT_MS))} #${random.integer(1000)}`;
    const kind = random.pick(this.#named(first));
    const next = second?.(kind.name, random);
    const kinds = next === undefined ? [] : this.#named(next.names);
    if (next === undefined || kinds.length === 0) return this.add(write(kind));
    this.add(`${write(kind)} +${this.#seconds(...next.gapMs)}`);
    this.add(`${write(random.pick(kinds))} same @${next.event}`);
  }

  #named(names: RegExp): readonly Fault[] {
    return this.#staged.filter(({ name }) => names.test(name));
  }

  /** Adds a round of one fault, which would leave the other faults of a round without a target or a check. */
  #addAlone(names: ReadonlySet<string>, [minMs, maxMs]: readonly [number, number]): void {
    const kinds = this.#faults.filter(({ name }) => names.has(name));
    if (kinds.length === 0) return;
    const duration = this.#seconds(minMs, maxMs);
    this.add(`${this.random.pick(kinds).name} ${duration} #${this.random.integer(1000)} @commit`);
  }

  fault(purpose: Purpose, { isOnSameSet, event, gapMs = 1000 }: FaultOptions = {}): void {
    const { random } = this;
    const { name, forMs: [minMs, maxMs] = FAULT_MS } = random.pick(this.#palette.get(purpose)!);
    const fromMs = maxMs > SHORT_MS ? Math.min(maxMs, Math.max(minMs, LEAST_MS[purpose])) : minMs;
    const toMs = random.chance(LONG) ? maxMs : Math.min(maxMs, Math.max(1.3 * fromMs, SHORT_MS));
    const words = [
      `${name} ${secondsOf(fromMs + (toMs - fromMs) * random.fraction())} #${random.integer(1000)}`,
      ...(isOnSameSet === true ? ['same'] : []),
      ...(event === undefined ? [] : [`@${this.#refine(event, purpose)}`]),
    ];
    this.add(`${words.join(' ')} +${this.#seconds(0, gapMs)}`);
  }

  edit(names: readonly string[], gapMs: readonly [number, number] = [0, 0]): void {
    const step = this.#step(edits.filter(({ name }) => names.includes(name)));
    this.add(`${step} +${this.#seconds(...gapMs)}`);
  }

  /** Some leaders are lost during a mutation across replica sets. The draw has its own stream, so it changes no other. */
  #refine(event: EventName, purpose: Purpose): EventName {
    if (event !== 'commit' || purpose !== 'depose' || this.#shape.sets === 1 || !this.#hasBank)
      return event;
    return new SeededRandom(crc32(this.parts.join())).pick([
      'commit',
      'commit',
      'hold',
      'apply',
      'apply',
      'apply',
    ]);
  }

  #drawPalette(): void {
    this.#palette = new Map(
      Object.entries(PALETTE).map(([purpose, [length, names]]) => {
        const fitting = this.#faults.filter(({ name }) => names?.has(name) !== false);
        const kinds = fitting.length > 0 ? fitting : this.#faults;
        return [purpose, Array.from({ length }, () => this.#pick(kinds))];
      }),
    );
  }

  #settings(): Settings {
    const { random } = this;
    const { mode } = this.#pick(MODES);
    const { sets, replicas } = this.#pick(
      SIZES.filter((size) => mode !== 'raft' || size.replicas === 3),
    );
    const routers = mode === 'stateful' ? random.pick([1, 2, 2]) : 1;
    return { mode, sets, replicas, routers, nodes: replicas + 2 };
  }

  #step(steps: readonly Step[]): string {
    const step = this.#pick(steps.filter((one) => one.choices(this.#shape).length > 0));
    const argument = this.random.pick(step.choices(this.#shape));
    return argument === '' ? step.name : `${step.name}:${argument}`;
  }

  /** Short times are more likely, because they cost less and cause more races. */
  #seconds(minMs: number, maxMs: number): string {
    return secondsOf(minMs + (maxMs - minMs) * this.random.fraction() ** 2);
  }

  #pick<T extends { readonly weight: number }>(all: readonly T[]): T {
    let left = this.random.fraction() * all.reduce((sum, { weight }) => sum + weight, 0);
    for (const one of all) {
      left -= one.weight;
      if (left < 0) return one;
    }
    return this.random.pick(all);
  }
}

function secondsOf(ms: number): string {
  return `${Math.round(ms / 100) / 10}s`;
}
