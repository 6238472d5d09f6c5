/**
 * Receives the end of an operation in place of a promise. A call passes through many layers, and a promise in each would
 * cost more than most functions take to run.
 *
 * Exactly one of the two methods is called, once, and possibly before the operation has returned. Neither may throw.
 */
export interface Completion<T> {
  resolve(value: T): void;
  reject(error: unknown): void;
}

/** Starts an operation, and returns its end as a promise. The promise also rejects if `start` throws. */
export function promised<T>(start: (done: Completion<T>) => void): Promise<T> {
  return new Promise((resolve, reject) => start({ resolve, reject }));
}

/** Passes the end of a promise on to `done`. */
export function completeWith<T>(promise: Promise<T>, done: Completion<T>): void {
  promise.then(
    (value) => done.resolve(value),
    (error: unknown) => done.reject(error),
  );
}

/** Passes an end on to `done`, and replaces an error with the result of `restate`. */
export class Restating<T> implements Completion<T> {
  readonly #done: Completion<T>;
  readonly #restate: (error: unknown) => unknown;

  constructor(done: Completion<T>, restate: (error: unknown) => unknown) {
    this.#done = done;
    this.#restate = restate;
  }

  resolve(value: T): void {
    this.#done.resolve(value);
  }

  reject(error: unknown): void {
    this.#done.reject(this.#restate(error));
  }
}

/** Passes an end on to `done`, and replaces a value with the result of `map`, which must not throw. */
export class Mapping<From, To> implements Completion<From> {
  readonly #done: Completion<To>;
  readonly #map: (value: From) => To;

  constructor(done: Completion<To>, map: (value: From) => To) {
    this.#done = done;
    this.#map = map;
  }

  resolve(value: From): void {
    this.#done.resolve(this.#map(value));
  }

  reject(error: unknown): void {
    this.#done.reject(error);
  }
}
