/**
 * The calls that wait on a storage, in fair order. Each function has a lane, and the lanes get equal shares of the time.
 * Within a lane the buckets take turns, and the calls for one bucket keep their order.
 *
 * The calls for one key also keep their order across lanes: a flow is parked while its first call waits for a call of
 * another lane. The oldest call waits for none, so some flow always has a turn. While all calls are in one lane, its flows
 * keep that order by themselves, so it is only tracked from the moment that another lane has a call.
 */
import { LinkedList } from '../../foundation/linked-list.ts';
import { KeyOrder, type Ordered, type Place } from './core/key-order.ts';
import { LeastMean } from './core/least-mean.ts';

export interface Waiting {
  readonly lane: string;
  readonly bucketId: number;
  readonly bytes: number;
  /** An urgent call waits only for the earlier calls of its key. A lane has only such calls, or none. */
  readonly isUrgent: boolean;
}

export interface BacklogLimits {
  readonly calls: number;
  readonly bytes: number;
}

interface Usage {
  calls: number;
  bytes: number;
}

interface Flow<T> extends Usage {
  readonly bucketId: number;
  readonly lane: Lane<T>;
  readonly items: LinkedList<{ readonly item: T; place: Place | undefined }>;
}

interface Lane<T> extends Usage {
  flows: Map<number, Flow<T>>;
  readonly isUrgent: boolean;
  /** The flows that are not parked, in the order of their turns. */
  readonly turns: LinkedList<Flow<T>>;
  readonly cost: LeastMean;
  usedMs: number;
}

/** A bucket may hold three times the room that is still free, and a lane seven times. The rest stays open to others. */
const FLOW_TIMES_FREE = 3;
const LANE_TIMES_FREE = 7;
/** The order is also tracked from this many calls on, so that catching up with it never takes long. */
const UNTRACKED_MAX = 1000;
const NOTHING: Usage = { calls: 0, bytes: 0 };

export class Backlog<T extends Waiting> implements Usage {
  calls = 0;
  bytes = 0;
  readonly #limits: BacklogLimits;
  readonly #lanes = new Map<string, Lane<T>>();
  readonly #order = new KeyOrder();
  readonly #orderOf: (item: T) => Ordered;
  /** Whether the waiting calls have places in `#order`. Either all have, or none. */
  #isTracked = false;
  /** The parked flows of each bucket. */
  readonly #parked = new Map<number, Flow<T>[]>();
  /** The calls that wait for a locked bucket. They are kept elsewhere, but count against the limits. */
  readonly aside: Usage = { calls: 0, bytes: 0 };
  readonly #asideByBucket = new Map<number, Usage>();
  /** The time that the lane which was served last had used. A lane that was idle earns no credit below it. */
  #servedMs = 0;

  constructor(limits: BacklogLimits, orderOf: (item: T) => Ordered) {
    this.#limits = limits;
    this.#orderOf = orderOf;
  }

  /** Returns whether another call may wait. The last call that is accepted may exceed the limit on bytes. */
  hasRoom(name: string, bucketId: number): boolean {
    const lane = this.#lanes.get(name);
    return (
      this.#isWithin(lane ?? NOTHING, LANE_TIMES_FREE) &&
      this.#isWithin(lane?.flows.get(bucketId) ?? NOTHING, FLOW_TIMES_FREE)
    );
  }

  /** Counts a call that waits for its bucket, until the returned function is called. Returns undefined if there is no room. */
  countAside(bucketId: number, bytes: number): (() => void) | undefined {
    const own = this.#asideByBucket.get(bucketId) ?? { calls: 0, bytes: 0 };
    const hasRoom =
      this.#isWithin(own, FLOW_TIMES_FREE) && this.#isWithin(this.aside, LANE_TIMES_FREE);
    if (!hasRoom) return undefined;
    this.#asideByBucket.set(bucketId, own);
    count(own, bytes, 1);
    count(this.aside, bytes, 1);
    return () => {
      count(own, bytes, -1);
      count(this.aside, bytes, -1);
      if (own.calls === 0) this.#asideByBucket.delete(bucketId);
    };
  }

  /** Estimates how long one call of a lane runs. */
  costMs(name: string): number {
    return this.#lanes.get(name)?.cost.value ?? 0;
  }

  /** Estimates the running time of the calls that would start before a new one. */
  aheadMs(name: string, bucketId: number): number {
    const lane = this.#lanes.get(name);
    if (lane === undefined) return 0;
    const rounds = (lane.flows.get(bucketId)?.calls ?? 0) + 1;
    const ownMs = Math.min(lane.calls, rounds * lane.flows.size) * lane.cost.value;
    let aheadMs = ownMs;
    for (const other of this.#lanes.values())
      if (other !== lane) aheadMs += Math.min(ownMs, other.calls * other.cost.value);
    return aheadMs;
  }

  /** Returns whether a new call would have to wait for an earlier one of its key. */
  blocks(call: Ordered): boolean {
    this.#track();
    return this.#order.blocks(call);
  }

  add(item: T): void {
    const lane = this.#lanes.get(item.lane) ?? this.#open(item);
    const { bucketId } = item;
    if (this.calls === 0) this.#isTracked = false;
    else if (lane.calls < this.calls || this.calls >= UNTRACKED_MAX) this.#track();
    let flow = lane.flows.get(bucketId);
    if (flow === undefined) {
      flow = { bucketId, lane, items: new LinkedList(), calls: 0, bytes: 0 };
      lane.flows.set(bucketId, flow);
    }
    const place = this.#isTracked ? this.#order.join(this.#orderOf(item)) : undefined;
    flow.items.add({ item, place });
    this.#count(lane, flow, item, 1);
    if (flow.calls === 1) this.#schedule(flow);
  }

  /** Removes and returns an urgent call that may start, or else, with `hasTime`, the call whose turn it is. */
  take(hasTime: boolean): T | undefined {
    const flow = this.#nextLane(hasTime)?.turns.shift();
    const first = flow?.items.shift();
    if (flow === undefined || first === undefined) return undefined;
    if (!flow.lane.isUrgent) this.#servedMs = flow.lane.usedMs;
    first.place?.leave();
    this.#count(flow.lane, flow, first.item, -1);
    this.#unpark(flow.bucketId);
    this.#schedule(flow);
    return first.item;
  }

  /** Records how long a call that `take` returned has run. */
  charge(name: string, ms: number): void {
    const lane = this.#lanes.get(name);
    if (lane === undefined) return;
    lane.usedMs += ms;
    lane.cost.add(ms, 1);
  }

  /** Removes the calls for which `isOver` returns true, and forgets the idle lanes that are not ahead of their share. */
  sweep(isOver: (item: T) => boolean): void {
    const changed = new Set<number>();
    for (const [name, lane] of this.#lanes) {
      if (lane.calls === 0 && lane.usedMs <= this.#servedMs) this.#lanes.delete(name);
      for (const flow of lane.flows.values())
        flow.items.removeWhere(({ item, place }) => {
          if (!isOver(item)) return false;
          place?.leave();
          this.#count(lane, flow, item, -1);
          changed.add(flow.bucketId);
          return true;
        });
      lane.turns.removeWhere((flow) => {
        if (!changed.has(flow.bucketId) || mayStart(flow)) return false;
        this.#schedule(flow);
        return true;
      });
    }
    for (const bucketId of changed) this.#unpark(bucketId);
  }

  /** Gives the waiting calls their places. They are all in one lane, so each flow has its bucket's calls in order. */
  #track(): void {
    if (this.#isTracked) return;
    this.#isTracked = true;
    for (const { flows } of this.#lanes.values())
      for (const { items } of flows.values())
        for (const each of items.toArray()) each.place = this.#order.join(this.#orderOf(each.item));
  }

  #nextLane(hasTime: boolean): Lane<T> | undefined {
    let next: Lane<T> | undefined;
    for (const lane of this.#lanes.values()) {
      if (lane.turns.first === undefined) continue;
      if (lane.isUrgent) return lane;
      if (next === undefined || lane.usedMs < next.usedMs) next = lane;
    }
    return hasTime ? next : undefined;
  }

  /** Gives a flow its next turn, parks it, or forgets it if it is empty. */
  #schedule(flow: Flow<T>): void {
    const { lane, bucketId } = flow;
    // V8 links each table that a map has outgrown to the next. In a map that lives long, all of them and their calls would
    // therefore reach the old generation.
    if (lane.calls === 0) lane.flows = new Map();
    else if (flow.calls === 0) lane.flows.delete(bucketId);
    else if (mayStart(flow)) {
      lane.usedMs = Math.max(lane.usedMs, this.#servedMs);
      lane.turns.add(flow);
    } else this.#parked.set(bucketId, [...(this.#parked.get(bucketId) ?? []), flow]);
  }

  #unpark(bucketId: number): void {
    const parked = this.#isTracked ? this.#parked.get(bucketId) : undefined;
    if (parked === undefined) return;
    this.#parked.delete(bucketId);
    for (const flow of parked) this.#schedule(flow);
  }

  #open({ lane: name, isUrgent }: T): Lane<T> {
    const lane: Lane<T> = {
      isUrgent,
      flows: new Map(),
      turns: new LinkedList(),
      cost: new LeastMean(),
      usedMs: 0,
      calls: 0,
      bytes: 0,
    };
    this.#lanes.set(name, lane);
    return lane;
  }

  #isWithin({ calls, bytes }: Usage, timesFree: number): boolean {
    const limits = this.#limits;
    return (
      calls < timesFree * (limits.calls - this.calls - this.aside.calls) &&
      bytes < timesFree * (limits.bytes - this.bytes - this.aside.bytes)
    );
  }

  #count(lane: Usage, flow: Usage, { bytes }: T, sign: 1 | -1): void {
    count(this, bytes, sign);
    count(lane, bytes, sign);
    count(flow, bytes, sign);
  }
}

function count(usage: Usage, bytes: number, sign: 1 | -1): void {
  usage.calls += sign;
  usage.bytes += sign * bytes;
}

function mayStart<T>({ items }: Flow<T>): boolean {
  const { first } = items;
  return first !== undefined && (first.place?.isFirst() ?? true);
}
