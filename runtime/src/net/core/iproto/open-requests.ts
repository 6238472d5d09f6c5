/**
 * Tracks the requests of one connection that are waiting for a reply, by sync number (the protocol's request id).
 *
 * A sync number consists of a slot in this table (`place`) and that slot's use count (`turn`), so a late reply to an
 * abandoned request is never mistaken for the reply to the slot's next request. Deadlines and counters are kept in
 * typed arrays rather than objects, because there may be hundreds of thousands of requests per second.
 */
import type { Ticket } from './peer-frames.ts';

const FIRST_CAPACITY = 64;

export class OpenRequests<T> implements Ticket {
  /** The slot and use count of the most recently added request. */
  place = 0;
  turn = 0;
  #requests: (T | undefined)[] = [];
  #turns = new Uint32Array(FIRST_CAPACITY);
  #dueMs = new Float64Array(FIRST_CAPACITY);
  #frames = new Float64Array(FIRST_CAPACITY);
  #joined = new Uint32Array(FIRST_CAPACITY);
  #allJoined = 0;
  readonly #free: number[] = [];

  get count(): number {
    return this.#requests.length - this.#free.length;
  }

  /** The number of open calls, including those that were merged into another request. */
  get calls(): number {
    return this.count + this.#allJoined;
  }

  /** Records that one more call was merged into the most recently added request. */
  join(): void {
    this.#joined[this.place] = (this.#joined[this.place] as number) + 1;
    this.#allJoined += 1;
  }

  add(request: T, dueMs: number): void {
    const place = this.#free.pop() ?? this.#newPlace();
    this.#requests[place] = request;
    this.turn = this.#turns[place] = ((this.#turns[place] as number) + 1) >>> 0;
    this.#dueMs[place] = dueMs;
    this.place = place;
  }

  /**
   * Records the offset of the most recently added request's frame, counted from the first byte of the connection's
   * output.
   */
  framed(at: number): void {
    this.#frames[this.place] = at;
  }

  frameAt(place: number): number {
    return this.#frames[place] as number;
  }

  /** Removes and returns a request, or returns undefined if it was abandoned. */
  take({ place, turn }: Ticket): T | undefined {
    return this.#turns[place] === turn ? this.takeAt(place) : undefined;
  }

  takeAt(place: number): T | undefined {
    const request = this.#requests[place];
    if (request === undefined) return undefined;
    this.#requests[place] = undefined;
    this.#allJoined -= this.#joined[place] as number;
    this.#joined[place] = 0;
    this.#free.push(place);
    return request;
  }

  placeOf(request: T): number {
    return this.#requests.indexOf(request);
  }

  /** Returns the slots of all open requests. */
  places(): readonly number[] {
    return this.#requests.flatMap((request, place) => (request === undefined ? [] : [place]));
  }

  at(place: number): T | undefined {
    return this.#requests[place];
  }

  postpone(place: number, dueMs: number): void {
    this.#dueMs[place] = dueMs;
  }

  dueMs(place: number): number {
    return this.#dueMs[place] as number;
  }

  #newPlace(): number {
    const place = this.#requests.length;
    this.#requests.push(undefined);
    if (place === this.#turns.length) this.#grow();
    return place;
  }

  #grow(): void {
    const capacity = 2 * this.#turns.length;
    this.#turns = copied(this.#turns, new Uint32Array(capacity));
    this.#dueMs = copied(this.#dueMs, new Float64Array(capacity));
    this.#joined = copied(this.#joined, new Uint32Array(capacity));
    this.#frames = copied(this.#frames, new Float64Array(capacity));
  }
}

function copied<A extends Uint32Array | Float64Array>(from: A, to: A): A {
  to.set(from);
  return to;
}
