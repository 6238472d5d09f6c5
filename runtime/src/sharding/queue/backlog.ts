/**
 * The calls that wait on a storage, in fair order. Each function has a lane, and the lanes get equal shares of the time.
 * Within a lane the buckets take turns, and the calls for one bucket keep their order.
 */
import { LinkedList } from '../../foundation/linked-list.ts';
import { LeastMean } from './core/least-mean.ts';

export interface Waiting {
  readonly lane: string;
  readonly bucketId: number;
  readonly bytes: number;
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
  readonly items: LinkedList<T>;
}

interface Lane<T> extends Usage {
  readonly flows: Map<number, Flow<T>>;
  /** The flows that have calls, in the order of their turns. */
  readonly turns: LinkedList<Flow<T>>;
  readonly cost: LeastMean;
  usedMs: number;
}

/** A bucket may hold three times the room that is still free, and a lane seven times. The rest stays open to others. */
const FLOW_TIMES_FREE = 3;
const LANE_TIMES_FREE = 7;
const NOTHING: Usage = { calls: 0, bytes: 0 };

export class Backlog<T extends Waiting> implements Usage {
  calls = 0;
  bytes = 0;
  readonly #limits: BacklogLimits;
  readonly #lanes = new Map<string, Lane<T>>();
  /** The time that the lane which was served last had used. A lane that was idle earns no credit below it. */
  #servedMs = 0;

  constructor(limits: BacklogLimits) {
    this.#limits = limits;
  }

  /** Returns whether another call may wait. The last call that is accepted may exceed the limit on bytes. */
  hasRoom(name: string, bucketId: number): boolean {
    const lane = this.#lanes.get(name);
    return (
      this.#isWithin(lane ?? NOTHING, LANE_TIMES_FREE) &&
      this.#isWithin(lane?.flows.get(bucketId) ?? NOTHING, FLOW_TIMES_FREE)
    );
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

  add(item: T): void {
    const lane = this.#lanes.get(item.lane) ?? this.#open(item.lane);
    const { bucketId } = item;
    if (lane.calls === 0) lane.usedMs = Math.max(lane.usedMs, this.#servedMs);
    let flow = lane.flows.get(bucketId);
    if (flow === undefined) {
      flow = { bucketId, items: new LinkedList(), calls: 0, bytes: 0 };
      lane.flows.set(bucketId, flow);
      lane.turns.add(flow);
    }
    flow.items.add(item);
    this.#count(lane, flow, item, 1);
  }

  /** Removes and returns the call whose turn it is. */
  take(): T | undefined {
    let next: Lane<T> | undefined;
    for (const lane of this.#lanes.values())
      if (lane.calls > 0 && (next === undefined || lane.usedMs < next.usedMs)) next = lane;
    if (next === undefined) return undefined;
    this.#servedMs = next.usedMs;
    const flow = next.turns.shift() as Flow<T>;
    const item = flow.items.shift() as T;
    this.#count(next, flow, item, -1);
    if (flow.calls > 0) next.turns.add(flow);
    else next.flows.delete(flow.bucketId);
    return item;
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
    for (const [name, lane] of this.#lanes) {
      if (lane.calls === 0 && lane.usedMs <= this.#servedMs) this.#lanes.delete(name);
      lane.turns.removeWhere((flow) => {
        flow.items.removeWhere((item) => {
          if (!isOver(item)) return false;
          this.#count(lane, flow, item, -1);
          return true;
        });
        return flow.calls === 0 && lane.flows.delete(flow.bucketId);
      });
    }
  }

  #open(name: string): Lane<T> {
    const lane: Lane<T> = {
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
      calls < timesFree * (limits.calls - this.calls) &&
      bytes < timesFree * (limits.bytes - this.bytes)
    );
  }

  #count(lane: Usage, flow: Usage, { bytes }: T, sign: 1 | -1): void {
    for (const usage of [this, lane, flow]) {
      usage.calls += sign;
      usage.bytes += sign * bytes;
    }
  }
}
