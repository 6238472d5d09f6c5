/** Runs the rebalancer's decisions against a model of the storages, from thousands of skewed distributions. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { VshardGroup } from '../../../../contract/cluster-config.ts';
import type { Measure } from '../../../../contract/sharding.ts';
import type { Balance } from '../../../../contract/vshard-options.ts';
import { SeededRandom } from '../../../../testing/seeded-random.ts';
import {
  decideRebalance,
  type ObservedReplicaSet,
  type RebalanceDecision,
} from '../decide-rebalance.ts';
import { previewRebalance } from '../preview-rebalance.ts';

const MIB = 1024 ** 2;

interface Bucket {
  readonly id: number;
  memory: number;
  disk: number;
  load: number;
  isPinned: boolean;
  /** Every owner that it has had, the present one last. */
  readonly owners: Storage[];
}

interface Storage {
  readonly uuid: string;
  weight: number;
  limitBytes: number;
  isLocked?: boolean;
  isSilent?: boolean;
  isOld?: boolean;
  copies?: number;
  plan: string;
  readonly orders: Map<string, number[]>;
}

class Model {
  readonly random: SeededRandom;
  readonly sets: Storage[];
  readonly buckets: Bucket[];
  readonly group: VshardGroup;
  balance: Balance = 'size';
  /** Each figure of a report is off by up to this share. */
  noise = 0;
  skewedMs = Infinity;
  hasConfigChanged = false;
  last: RebalanceDecision | undefined;
  readonly #arrived = new Set<number>();
  #plans = 0;

  /** The sets with the first `owners` weights start with equal counts of buckets, of 1 MiB in memory each. */
  constructor(weights: readonly number[], { owners = weights.length, count = 300, seed = 1 } = {}) {
    this.random = new SeededRandom(seed);
    this.sets = weights.map((weight, at) => ({
      uuid: 'abcdefgh'[at]!,
      weight,
      limitBytes: 1e15,
      plan: '',
      orders: new Map(),
    }));
    this.buckets = Array.from({ length: count }, (_, at) => ({
      id: at + 1,
      ...{ memory: MIB, disk: 0, load: 0, isPinned: false },
      owners: [this.sets[Math.floor((at * owners) / count)]!],
    }));
    this.group = { bucket_count: count, bootstrapped: true, assignment: [] };
  }

  of(set: Storage): Bucket[] {
    return this.buckets.filter(({ owners }) => owners.at(-1) === set);
  }

  held(set: Storage | undefined, measure: Measure): number {
    return (set ? this.of(set) : this.buckets).reduce((sum, one) => sum + one[measure], 0);
  }

  percents(measure: Measure): number[] {
    const total = this.held(undefined, measure);
    return this.sets.map((set) => Math.round((100 * this.held(set, measure)) / total));
  }

  get moved(): Bucket[] {
    return this.buckets.filter(({ owners }) => owners.length > 1);
  }

  observe(): ObservedReplicaSet[] {
    return this.sets.map((set) => {
      const { uuid, weight, isLocked = false, limitBytes, copies = 2, plan } = set;
      const named = { uuid, name: uuid, weight, isLocked };
      if (set.isSilent === true) return { ...named, buckets: undefined };
      const own = this.of(set);
      const blur = (measure: Measure): number[] =>
        own.map((one) => one[measure] * (1 + this.noise * (2 * this.random.fraction() - 1)));
      const [memory, disk, load] = [blur('memory'), blur('disk'), blur('load')];
      const pinned = own.filter(({ isPinned }) => isPinned).map(({ id }) => id);
      const ordered = [...set.orders].map(([to, ids]) => ({ to, ids }));
      const view = {
        counts: { active: own.length - pinned.length, pinned: pinned.length },
        moves: ordered.map(({ to, ids }) => ({
          to,
          left: ids.length,
          moved: 0,
          bytes: 0,
          error: null,
        })),
      };
      const liveBytes = this.held(set, 'memory');
      const totals = {
        memory: liveBytes,
        disk: this.held(set, 'disk'),
        load: load.reduce((a, b) => a + b, 0),
      };
      const smallest = { name: uuid, limitBytes };
      const room = {
        liveBytes,
        usedBytes: liveBytes,
        shardedBytes: liveBytes,
        limitBytes,
        smallest,
      };
      const arrived = own.filter(({ id }) => this.#arrived.has(id)).map(({ id }) => id);
      const ids = own.map(({ id }) => id);
      return {
        ...named,
        buckets: view,
        intake: { copies, copiesNeeded: 2, memory: room, ...(set.isOld !== true && { totals }) },
        costs: {
          view,
          ids,
          memory,
          disk,
          load,
          pinned,
          arrived,
          disputed: [],
          ordered,
          plan,
          failed: [],
          inFlight: [],
        },
      };
    });
  }

  /** Returns the decision, and what delivers its orders one by one as the service does. */
  decide(before: RebalanceDecision | undefined): [RebalanceDecision, Iterator<unknown>] {
    const { group, balance, skewedMs, hasConfigChanged } = this;
    this.hasConfigChanged = false;
    const replicaSets = this.observe();
    const decision = decideRebalance({
      group,
      replicaSets,
      miscountedMs: 0,
      before,
      balance,
      skewedMs,
      hasConfigChanged,
    })!;
    const plan = `${++this.#plans}`;
    if (before?.isUnfinished !== true && ['size', 'load', 'scale'].includes(decision.cause!))
      this.#arrived.clear();
    const deliver = function* (this: Model): Generator<void> {
      for (const { from, to, buckets, ids } of decision.orders) {
        const source = this.sets.find(({ uuid }) => uuid === from)!;
        const seen = replicaSets.find(({ uuid }) => uuid === from)!.costs!.plan;
        if (ids !== undefined && ![plan, seen].includes(source.plan)) return;
        if (ids !== undefined) source.plan = plan;
        const any = this.of(source).filter(
          ({ id, isPinned }) =>
            !isPinned &&
            ![...source.orders].some(([other, all]) => other !== to && all.includes(id)),
        );
        source.orders.set(to, [
          ...(ids ??
            any
              .map(({ id }) => id)
              .reverse()
              .slice(0, buckets)),
        ]);
        yield;
      }
    };
    return [decision, deliver.call(this)];
  }

  round(): RebalanceDecision {
    const [decision, delivery] = this.decide(this.last);
    while (delivery.next().done !== true);
    return (this.last = decision);
  }

  /** Sends a random part of each order, and checks the guards. */
  send(): void {
    const orders = this.sets.flatMap((source) =>
      [...source.orders].map(([to, ids]) => ({ source, to, ids })),
    );
    for (const { source, to, ids } of orders) {
      const target = this.sets.find(({ uuid }) => uuid === to)!;
      for (const id of ids.splice(0, 1 + Math.floor(this.random.fraction() * 2 * ids.length))) {
        const bucket = this.buckets[id - 1]!;
        if (bucket.owners.at(-1) !== source) continue;
        assert.ok(!bucket.isPinned && source.isLocked !== true && target.isLocked !== true);
        bucket.owners.push(target);
        this.#arrived.add(id);
        const mostBytes = (0.9 + this.noise) * target.limitBytes;
        assert.ok(
          bucket.memory === 0 || this.held(target, 'memory') <= mostBytes,
          `${to} is too full.`,
        );
      }
    }
  }

  settle(): RebalanceDecision {
    for (let rounds = 0; rounds < 400; rounds++) {
      const decision = this.round();
      if (decision.state !== 'moving') return decision;
      this.send();
    }
    return assert.fail('The rebalancing does not end.');
  }
}

function withWhale(model: Model, measure: Measure, part: number, id = 100): Model {
  const whale = model.buckets[id - 1]!;
  whale[measure] = 0;
  whale[measure] = (model.held(undefined, measure) * part) / (1 - part);
  return model;
}

function skewed(seed: number, measures: readonly Measure[]): Model {
  const random = new SeededRandom(seed);
  const pick = <T>(...choices: readonly T[]): T =>
    choices[Math.floor(random.fraction() * choices.length)]!;
  const weights = Array.from({ length: pick(2, 3, 3, 4, 6) }, () => pick<number>(1, 1, 1, 2, 3));
  const owners = weights.length - pick(0, 0, 1);
  if (weights.length > 2 && random.chance(0.25)) weights[0] = 0;
  const model = new Model(weights, { owners, count: pick(24, 60, 150), seed });
  for (const measure of ['memory', ...measures] as const) {
    const [tail, empty] = [pick(0, 0.3, 0.6, 1), pick(0, 0, 0.6)];
    for (const one of model.buckets)
      one[measure] = random.chance(empty)
        ? 0
        : Math.round((4 * MIB) / (1.001 - random.fraction()) ** tail);
    for (let whales = pick(0, 1, 1, 2); whales > 0; whales--)
      withWhale(model, measure, pick(0.1, 0.2, 1 / 3, 0.6), 1 + Math.floor(random.fraction() * 24));
  }
  const pins = pick(0, 0, 0.05, 0.3);
  for (const one of model.buckets) one.isPinned = random.chance(pins);
  model.sets[1]!.isLocked = random.chance(0.1);
  const limits = [{ rebalancer_max_receiving: 5 }, { rebalancer_max_sending: 1 }];
  Object.assign(model.group, ...limits.filter(() => random.chance(0.2)));
  if (random.chance(0.3))
    for (const set of model.sets)
      set.limitBytes = (pick(0.8, 1.3, 2) * model.held(undefined, 'memory')) / weights.length;
  model.noise = pick(0, 0.02, 0.05);
  model.balance = measures.includes('load') ? 'load' : 'size';
  return model;
}

function requireNoReturn({ moved }: Model, seed: number): void {
  for (const { id, owners } of moved)
    assert.equal(
      new Set(owners).size,
      owners.length,
      `Seed ${seed}: bucket ${id} went ${owners.map(({ uuid }) => uuid).join('')}.`,
    );
}

describe('rebalancing skewed distributions', () => {
  for (const measures of [['memory'], ['memory', 'disk'], ['load']] as const) {
    it(`by ${measures.join(' and ')} ends, heeds the guards, and then rests`, () => {
      for (let seed = 1; seed <= 700; seed++) {
        const model = skewed(seed, measures);
        const { state } = model.settle();
        requireNoReturn(model, seed);
        if (state === 'balanced')
          assert.ok(model.sets.every((set) => set.weight > 0 || model.of(set).length === 0));
        // With two measures, about one run in 200 leaves enough for another.
        for (let more = 3 * (measures.length - 1); more > 0; more--) model.settle();
        for (let polls = 0; polls < 3 && model.noise === 0 && state === 'balanced'; polls++)
          assert.deepEqual(model.round().plan, [], `Seed ${seed} does not rest.`);
      }
    });
  }

  it('leaves no set a fifth over its share without a bucket that explains it', () => {
    for (let seed = 1; seed <= 700; seed++) {
      const model = skewed(seed, []);
      for (const set of model.sets) Object.assign(set, { limitBytes: 1e15, isLocked: false });
      for (const one of model.buckets) one.isPinned = false;
      model.noise = 0;
      model.settle();
      const perWeight =
        model.held(undefined, 'memory') / model.sets.reduce((sum, one) => sum + one.weight, 0);
      for (const set of model.sets.filter(({ weight }) => weight > 0)) {
        const largest = Math.max(0, ...model.of(set).map(({ memory }) => memory));
        const most = Math.max(1.2 * perWeight * set.weight, perWeight * set.weight + largest);
        assert.ok(
          model.held(set, 'memory') <= most,
          `Seed ${seed}: ${model.percents('memory').join()}`,
        );
      }
    }
  });

  it('with two rebalancers and different samples never overshoots', () => {
    for (let seed = 1; seed <= 300; seed++) {
      const model = withWhale(
        new Model([1, 1, 1, 1], { owners: 2, count: 120, seed }),
        'memory',
        0.2,
        1 + (seed % 120),
      );
      model.noise = 0.1;
      let decisions: (RebalanceDecision | undefined)[] = [undefined, undefined];
      do {
        const both = decisions.map((before) => model.decide(before));
        for (let open = both; open.length > 0;) {
          const one = open[Math.floor(model.random.fraction() * open.length)]!;
          open = one[1].next().done === true ? open.filter((other) => other !== one) : open;
        }
        decisions = both.map(([decision]) => decision);
        model.send();
        assert.ok(
          model
            .percents('memory')
            .slice(2)
            .every((percent) => percent <= 30),
          `Seed ${seed}`,
        );
      } while (decisions.some((decision) => decision?.state === 'moving'));
      assert.ok(Math.max(...model.percents('memory')) <= 30);
      requireNoReturn(model, seed);
    }
  });
});

describe('rebalancing by size', () => {
  it('has the plans of rebalancing by counts, with even data or little data', () => {
    for (let seed = 1; seed <= 700; seed++) {
      const model = skewed(seed, []);
      const total = model.held(undefined, 'memory');
      for (const one of model.buckets)
        one.memory = seed % 2 === 0 ? 4 * MIB : (one.memory * 7 * MIB) / total;
      model.noise = 0;
      const planBy = (balance: Balance): unknown => {
        model.balance = balance;
        const [{ state, plan, left }] = model.decide(undefined);
        return { state, plan, left };
      };
      assert.deepEqual(planBy('size'), planBy('buckets'), `Seed ${seed}`);
    }
  });

  it('starts at a fifth over the share, and moves only the neighbours of a large bucket', () => {
    const calm = withWhale(new Model([1, 1, 1]), 'memory', 0.09);
    assert.deepEqual([calm.settle().state, calm.moved.length], ['balanced', 0]);
    const model = withWhale(new Model([1, 1, 1]), 'memory', 0.11);
    model.settle();
    assert.deepEqual(model.percents('memory'), [33, 33, 33]);
    assert.ok(model.moved.every(({ memory }) => memory === MIB) && model.moved.length < 26);
  });

  it('rests while the measurements are noisy', () => {
    const model = withWhale(new Model([1, 1, 1], { owners: 2 }), 'memory', 1 / 3);
    model.noise = 0.1;
    model.settle();
    for (let polls = 0; polls < 200; polls++) assert.deepEqual(model.round().plan, []);
  });

  it('evens out memory and disk separately', () => {
    const model = new Model([1, 1]);
    for (const one of model.of(model.sets[1]!)) Object.assign(one, { memory: 0, disk: 100 * MIB });
    model.settle();
    assert.deepEqual(
      [model.percents('memory'), model.percents('disk')],
      [
        [50, 50],
        [50, 50],
      ],
    );
  });

  it('fills a new set of many, although none is a fifth over its share', () => {
    const model = withWhale(
      new Model([1, 1, 1, 1, 1, 1, 1, 1], { owners: 7, count: 700 }),
      'memory',
      0.01,
    );
    model.settle();
    assert.ok(model.percents('memory').every((percent) => percent === 12 || percent === 13));
  });

  it('cancels the rest of a drain that is called off', () => {
    const model = withWhale(new Model([1, 1, 0]), 'memory', 0.3, 250);
    assert.equal(model.round().cause, 'scale');
    model.sets[2]!.weight = 1;
    model.hasConfigChanged = true;
    model.settle();
    assert.ok(!model.moved.includes(model.buckets[249]!));
    assert.ok(Math.max(...model.percents('memory')) <= 35);
  });

  it('names a bucket that is too large for any set, and evens out the others', () => {
    const model = withWhale(new Model([1, 1, 1]), 'memory', 0.6);
    const { state, byCosts } = model.settle();
    assert.deepEqual([state, model.percents('memory')], ['balanced', [60, 20, 20]]);
    assert.match(
      byCosts!.skews[0]!.message,
      /^a is 80% over .* bucket 100 has 60% .* "tonearm top"/,
    );
  });

  it('says that a new set lacks room, but raises no alarm for a mere skew', () => {
    const model = withWhale(new Model([1, 1, 1], { owners: 2 }), 'memory', 1 / 3);
    model.sets[2]!.limitBytes = 100 * MIB;
    assert.match(model.settle().reason, /^the buckets do not fit c/);
    const skew = withWhale(new Model([1, 1]), 'memory', 1 / 3);
    skew.sets[1]!.limitBytes = 170 * MIB;
    const { state, blockers, byCosts } = skew.settle();
    assert.deepEqual([state, blockers, skew.moved.length], ['balanced', [], 0]);
    assert.match(byCosts!.skews[0]!.message, /lack the room/);
  });

  it('starts nothing while a leader is silent, and sends nothing to a set without its copies', () => {
    const model = withWhale(new Model([1, 1, 1]), 'memory', 1 / 3);
    model.sets[1]!.isSilent = true;
    assert.deepEqual([model.settle().left, model.moved.length], [0, 0]);
    Object.assign(model.sets[1]!, { isSilent: false, copies: 1 });
    model.settle();
    assert.ok(model.moved.length > 0 && model.moved.every(({ owners }) => owners[1]!.uuid === 'c'));
  });

  it('goes by counts beside a leader that reports no sizes', () => {
    const model = withWhale(new Model([1, 1, 1], { owners: 2 }), 'memory', 1 / 3);
    model.sets[1]!.isOld = true;
    model.settle();
    assert.deepEqual(
      model.sets.map((set) => model.of(set).length),
      [100, 100, 100],
    );
  });

  it('previews the bytes of the buckets that it would choose', () => {
    const model = withWhale(new Model([0, 1]), 'memory', 0.5);
    const { moves } = previewRebalance(model.observe(), model.group, 'size')!;
    assert.deepEqual(moves, [{ from: 'a', to: 'b', buckets: 150, bytes: 448 * MIB }]);
  });
});

describe('rebalancing by load', () => {
  function busy(): Model {
    const model = new Model([1, 1, 1]);
    for (const one of model.buckets) one.load = 1000;
    model.balance = 'load';
    return withWhale(model, 'load', 1 / 3);
  }

  it('waits until a skew has lasted', () => {
    const model = busy();
    model.skewedMs = 170_000;
    assert.partialDeepStrictEqual(model.round(), { state: 'balanced', isSkewed: true });
    model.skewedMs = 180_000;
    assert.equal(model.round().cause, 'load');
    model.settle();
    assert.deepEqual(model.percents('load'), [34, 33, 33]);
  });

  it('keeps its placement while the cluster is idle', () => {
    const model = busy();
    model.settle();
    for (const one of model.buckets) one.load = 0;
    assert.deepEqual(model.round().plan, []);
  });

  it('fills no set past 85% of its limit', () => {
    const model = busy();
    for (const set of model.sets) set.limitBytes = 150 * MIB;
    assert.equal(model.settle().state, 'balanced');
    assert.deepEqual(
      model.sets.map((set) => model.of(set).length),
      [46, 127, 127],
    );
  });
});
